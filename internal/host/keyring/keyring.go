// Package keyring reads which module signatures the running kernel requires and trusts.
// It needs uid 0 and no capability.
package keyring

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const builtin = ".builtin_trusted_keys"

// roots are the keyrings that a kernel may search for a module's signer. The keyring of machine
// owner keys, .machine, counts only if the secondary one links to it.
var roots = []string{builtin, ".secondary_trusted_keys", wire.PlatformKeyring}

var (
	selected = regexp.MustCompile(`\[(\w+)\]`)
	// certificate is the description that the kernel gives an X.509 key.
	certificate = lazy.Regexp(`^(?s)(.*): ([0-9a-f]{2,128})$`)
)

// Trust returns the state of the running kernel.
func Trust() *wire.ModuleTrust { return reader{"/", keyctl}.trust() }

type reader struct {
	root   string
	keyctl func(command int, key int32) ([]byte, error)
}

func keyctl(command int, key int32) ([]byte, error) {
	buffer := make([]byte, 8<<10)
	n, err := unix.KeyctlBuffer(command, int(key), buffer, 0)
	if err != nil || n > len(buffer) {
		return nil, fmt.Errorf("read key %08x: %w", key, cmp.Or(err, error(unix.EMSGSIZE)))
	}
	return buffer[:n], nil
}

func (r reader) trust() *wire.ModuleTrust {
	// A kernel without these files is not known to enforce anything.
	enforce, _ := safefile.ReadFile(filepath.Join(r.root, "sys/module/module/parameters/sig_enforce"))
	lockdown, _ := safefile.ReadFile(filepath.Join(r.root, "sys/kernel/security/lockdown"))
	t := &wire.ModuleTrust{SigEnforce: strings.TrimSpace(string(enforce)) == "Y"}
	if mode := selected.FindSubmatch(lockdown); mode != nil {
		t.Lockdown = string(mode[1])
	}
	var err error
	t.Keys, err = r.keys()
	if err = cmp.Or(err, t.Bound()); err != nil {
		t.Keys, t.KeysError = nil, err.Error()
	}
	return t
}

// keys returns the keys below the roots, in an order that is the same on hosts with the same keys.
func (r reader) keys() (keys []wire.ModuleKey, err error) {
	queue, err := r.findRoots()
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(queue); i++ {
		ring := queue[i]
		links, err := r.keyctl(unix.KEYCTL_READ, ring.serial)
		if err != nil {
			return nil, err
		}
		for ; len(links) >= 4; links = links[4:] {
			switch k, err := r.describe(int32(binary.NativeEndian.Uint32(links))); {
			case err != nil:
				return nil, err
			case k.kind == "keyring" && !slices.Contains(queue, k):
				queue = append(queue, k)
			case k.kind == "asymmetric":
				keys = append(keys, moduleKey(k.description, ring.description))
			}
		}
	}
	ordering.Sort(keys, func(a, b wire.ModuleKey) int {
		return cmp.Or(cmp.Compare(a.Keyring, b.Keyring), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return keys, nil
}

func moduleKey(description, ring string) wire.ModuleKey {
	if parts := certificate().FindStringSubmatch(description); parts != nil {
		return wire.ModuleKey{ID: parts[2], Name: parts[1], Keyring: ring}
	}
	return wire.ModuleKey{Name: description, Keyring: ring}
}

// findRoots takes only serial numbers from /proc/keys, because any user can add lines to it through
// a key's description. Only the kernel can create a keyring whose name starts with a dot.
func (r reader) findRoots() (found []key, err error) {
	file, err := safefile.Open(filepath.Join(r.root, "proc/keys"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) < 9 || !slices.Contains(roots, strings.TrimSuffix(fields[8], ":")) {
			continue
		}
		serial, _ := strconv.ParseUint(fields[0], 16, 31) // no key has the serial number 0
		k, err := r.describe(int32(serial))
		if err == nil && k.kind == "keyring" && slices.Contains(roots, k.description) && !slices.Contains(found, k) {
			found = append(found, k)
		}
	}
	if !slices.ContainsFunc(found, func(k key) bool { return k.description == builtin }) {
		return nil, cmp.Or(lines.Err(), errors.New("the keyring "+builtin+" is not visible to the agent"))
	}
	return found, lines.Err()
}

type key struct {
	serial            int32
	kind, description string
}

func (r reader) describe(serial int32) (key, error) {
	text, err := r.keyctl(unix.KEYCTL_DESCRIBE, serial)
	if err != nil {
		return key{}, err
	}
	fields := strings.SplitN(strings.TrimSuffix(string(text), "\x00"), ";", 5) // type;uid;gid;permissions;description
	if len(fields) < 5 {
		return key{}, fmt.Errorf("key %08x has the unexpected description %.100q", serial, text)
	}
	return key{serial, fields[0], fields[4]}, nil
}
