package boot

import (
	"cmp"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

func TestNewestOfSameFlavour(t *testing.T) {
	for _, tc := range []struct{ running, installed, want string }{
		{"4.18.0-553.el8_10.x86_64", "4.18.0-553.58.1.el8_10.x86_64 4.18.0-553.64.1.el8_10.x86_64", "4.18.0-553.64.1.el8_10.x86_64"},
		{"4.18.0-553.64.1.el8_10.x86_64", "4.18.0-553.el8_10.x86_64", ""},
		{"5.14.0-427.13.1.el9_4.x86_64", "5.15.0-207.156.6.el9uek.x86_64", ""},
		{"5.15.0-207.156.6.el9uek.x86_64", "5.15.0-207.156.6.1.el9uek.x86_64", "5.15.0-207.156.6.1.el9uek.x86_64"},
		{"5.14.0-427.el9.x86_64", "5.14.0-503.el9.x86_64+debug 5.14.0-503.el9.x86_64+rt 6.9.1-1.el9.elrepo.x86_64", ""},
		{"5.14.0-427.el9.aarch64+64k", "5.14.0-570.el9.aarch64 5.14.0-570.el9.aarch64+64k-debug 5.14.0-503.el9_5.aarch64+64k", "5.14.0-503.el9_5.aarch64+64k"},
		{"4.18.0-513.el8.x86_64", "4.18.0-553.rt7.342.el8_10.x86_64", ""},
		{"3.10.0-1160.el7.x86_64", "3.10.0-1160.2.1.el7.x86_64.debug", ""},
		{"5.14.0-427.13.1.el9_4.x86_64", "5.14.0-427.13.1.el9_4.0.1.x86_64", "5.14.0-427.13.1.el9_4.0.1.x86_64"},
		{"6.9.0-0.rc7.20240510git448b3fe5a0ea.62.fc41.x86_64", "6.9.0-64.fc41.x86_64", "6.9.0-64.fc41.x86_64"},
		{"5.10.0-28-amd64", "6.1.0-0.deb11.17-amd64 6.1.0-0.deb11.21-cloud-amd64", "6.1.0-0.deb11.17-amd64"},
		{"6.1.0-0.deb11.17-amd64", "6.1.0-0.deb11.9-amd64 6.1.0-9-amd64", "6.1.0-9-amd64"},
		{"6.12.12+bpo-amd64", "6.1.0-55-amd64 6.12.9+bpo-amd64", ""},
		{"6.13-rc7-amd64", "6.13-amd64", "6.13-amd64"},
		{"6.8.0-49-generic", "6.8.0-100-generic 6.8.0-101-generic-64k 6.8.0-1020-aws", "6.8.0-100-generic"},
		{"5.14.21-150500.55.7-default", "5.14.21-150500.55.65-default", "5.14.21-150500.55.65-default"},
	} {
		k := &Kernels{Root: t.TempDir()}
		for release := range strings.FieldsSeq(tc.running + " " + tc.installed) {
			put(t, k, "boot/vmlinuz-"+release, "x")
			put(t, k, "lib/modules/"+release+"/modules.dep", "x")
		}
		if got, err := Newest(k.Root, tc.running); got != tc.want || err != nil {
			t.Errorf("running %s with %s: got %q, %v, want %q", tc.running, tc.installed, got, err, tc.want)
		}
	}
}

// agree checks every ordered pair of versions against a shell command that prints -1, 0 or 1 for "$a" and "$b".
func agree(t *testing.T, versions []string, oracle string, ours func(a, b string) int) {
	t.Helper()
	script := "for a; do for b; do " + oracle + "; done; done"
	out, err := exec.CommandContext(t.Context(), "sh", append([]string{"-c", script, "sh"}, versions...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	compareAll(t, versions, strings.Fields(string(out)), ours)
}

func compareAll(t *testing.T, versions, answers []string, ours func(a, b string) int) {
	t.Helper()
	if len(answers) != len(versions)*len(versions) {
		t.Fatalf("%d answers for %d versions: run make setup", len(answers), len(versions))
	}
	for i, want := range answers {
		a, b := versions[i/len(versions)], versions[i%len(versions)]
		if got := strconv.Itoa(cmp.Compare(ours(a, b), 0)); got != want {
			t.Errorf("%s against %s: got %s, the real tool says %s", a, b, got, want)
		}
	}
}

// withSuffix compares two versions as the releases that they form with a flavour.
func withSuffix(suffix string) func(a, b string) int {
	return func(a, b string) int {
		switch {
		case later(a+suffix, b+suffix):
			return 1
		case later(b+suffix, a+suffix):
			return -1
		}
		return 0
	}
}

func TestOrderAgreesWithDpkg(t *testing.T) {
	versions := strings.Fields(`5.10.0-28 6.1.0-9 6.1.0-09 6.1.0-10 6.1.0-0.deb11.9 6.1.0-0.deb11.17 6.1.0-0.bpo.9 6.12.9+bpo 6.12.9+deb13
		6.12.9+deb13.1 6.12.9+deb13+1 6.12.9 6.12.9~rc1 6.12.9a 6.14.0-061400`)
	agree(t, versions, `if dpkg --compare-versions "$a" lt "$b"; then echo -1; elif [ $? != 1 ]; then exit 1; elif dpkg --compare-versions "$a" eq "$b"; then echo 0; else echo 1; fi`,
		withSuffix("-amd64"))
}

func TestOrderAgreesWithRPM(t *testing.T) {
	if testing.Short() {
		t.Skip("needs rpm")
	}
	var versions []string
	for _, version := range []string{"4.18.0", "5.14.0", "5.14.0~rc1", "5.14.0^1", "5.14"} {
		for release := range strings.FieldsSeq("553.el8_10 553.el8_9 553.el8 553.58.1.el8_10 553.058.1.el8_10 553.el8_10.0.1 553.rt7.342.el8 70.el9 70~1.el9 0.rc7.62.fc41") {
			versions = append(versions, version+"-"+release)
		}
	}
	lua := fmt.Sprintf(`%%{lua: v = {"%s"} for _, a in ipairs(v) do for _, b in ipairs(v) do print(rpm.vercmp(a, b) .. " ") end end}`, strings.Join(versions, `","`))
	out, err := Here(t.Context(), "rpm", "--eval", lua)
	if err != nil {
		t.Fatal(err)
	}
	compareAll(t, versions, strings.Fields(out), withSuffix(".x86_64"))
}

func TestOrderAgreesWithSystemd(t *testing.T) {
	if testing.Short() {
		t.Skip("needs systemd")
	}
	versions := strings.Fields("6.1 6.1~rc1 6.1-9 6.1-10 6.1-010 6.1^1 6.1.0 6.1a 6.1+b 6.1-a 0f-6.1 a0-6.1")
	agree(t, versions, `systemd-analyze compare-versions "$a" "$b" >/dev/null; case $? in 0) echo 0;; 11) echo 1;; 12) echo -1;; esac`, compareUAPI)
}
