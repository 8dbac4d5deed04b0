package boot

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// bootctlDefault asks the real bootctl which kernel a copy of the host's EFI partition boots. bootctl wants
// the root of a file system, so the copy is a tmpfs in a private mount namespace.
func bootctlDefault(t *testing.T, k *Kernels) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	const script = `mount -t tmpfs esp "$2" && cp -r "$1/." "$2" &&
SYSTEMD_RELAX_ESP_CHECKS=1 LD_LIBRARY_PATH=$(echo "$3"/usr/lib/*/systemd) "$3/usr/bin/bootctl" --esp-path="$2" --boot-path="$2" --no-variables --json=short list`
	out, err := Here(t.Context(), "unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh",
		filepath.Join(k.Root, "boot/efi"), t.TempDir(), filepath.Join(cache, "afloat/bootctl"))
	if err != nil {
		t.Fatalf("%v; make setup unpacks bootctl", err)
	}
	// Depending on its version, bootctl prints an array or one object a line.
	type listed struct {
		Version   string
		IsDefault *bool
	}
	var all []listed
	if !strings.HasPrefix(out, "[") {
		out = "[" + strings.ReplaceAll(strings.TrimSpace(out), "\n", ",") + "]"
	}
	must(t, json.Unmarshal([]byte(out), &all))
	for _, e := range all {
		if e.IsDefault == nil || *e.IsDefault { // without the field, the first is the default
			return e.Version
		}
	}
	t.Fatalf("bootctl lists no default: %s", out)
	return ""
}

func TestConfirmedKernelStaysWithRealBootctl(t *testing.T) {
	if testing.Short() {
		t.Skip("needs bootctl and root")
	}
	for name, tc := range map[string]struct {
		oldID, oldKeys, newID, newKeys string
		pinned                         bool
	}{
		"same token":          {"a", "", "a", "", false},
		"same sort-key":       {"a", "sort-key debian", "a", "sort-key debian", false},
		"only the old has it": {"a", "sort-key debian", "a", "", true},
		"only the new has it": {"a", "", "a", "sort-key debian", false},
		"two sort-keys":       {"a", "sort-key alma", "a", "sort-key rocky", true},
		"two tokens":          {"f0", "", "a0", "", true},
		"two machine ids":     {"a", "sort-key d\nmachine-id " + strings.Repeat("1", 32), "a", "sort-key d\nmachine-id " + strings.Repeat("2", 32), true},
		"old loaders differ":  {"f0", "", "a0", "sort-key debian", true},
	} {
		t.Run(name, func(t *testing.T) {
			k := efiHost(t)
			for release, e := range map[string][2]string{running: {tc.oldID, tc.oldKeys}, newer: {tc.newID, tc.newKeys}} {
				change(t, k, entryOf(release), "title Debian", "title Debian\n"+e[1])
				must(t, os.Rename(filepath.Join(k.Root, entryOf(release)), filepath.Join(k.Root, "boot/efi/loader/entries", e[0]+"-"+release+".conf")))
			}
			unaided := bootctlDefault(t, k)
			if got, err := k.Default(); got != unaided || err != nil {
				t.Errorf("the default is %s, %v; bootctl says %s", got, err, unaided)
			}
			must(t, k.Once(t.Context(), newer, running))
			must(t, k.Keep(t.Context(), newer))
			pin := k.Loader.(SystemdBoot).variable("LoaderEntryDefault")
			if pin == "" && unaided != newer || strings.Contains(pin, newer) != tc.pinned {
				t.Errorf("the firmware's default is %q, and without one %s boots", pin, unaided)
			}
		})
	}
}

func TestSystemdBootOtherEntries(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"unified image": {"boot/efi/EFI/Linux/debian-" + running + ".efi": "x"},
		"no kernel":     {"boot/efi/loader/entries/memtest.conf": "title Memtest\nefi /memtest.efi\n"},
		"XBOOTLDR":      {"efi/loader/loader.conf": "default debian-" + running + ".conf\n"},
		"@saved":        {"boot/efi/loader/loader.conf": "default @saved\n"},
	} {
		k := efiHost(t)
		for file, text := range files {
			put(t, k, file, text)
		}
		must(t, k.Once(t.Context(), newer, running))
		must(t, k.Keep(t.Context(), newer))
		if pin := k.Loader.(SystemdBoot).variable("LoaderEntryDefault"); !strings.Contains(pin, newer) {
			t.Errorf("%s: the firmware's default is %q", name, pin)
		}
	}
}

func TestSystemdBootNamesTheCause(t *testing.T) {
	k := efiHost(t)
	put(t, k, "boot/efi/loader/loader.conf", "timeout menu-force\n")
	wantPrepare(t, k, newer, running, "wait for a key")
	must(t, os.RemoveAll(filepath.Join(k.Root, "boot/efi/loader")))
	put(t, k, "boot/efi/EFI/Linux/debian-"+running+".efi", "x")
	wantPrepare(t, k, newer, running, "only unified kernel images")
}
