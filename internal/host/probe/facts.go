package probe

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// secureBootVariable holds four bytes of attributes, then 1 if Secure Boot is on.
const secureBootVariable = "sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"

// Facts returns the distribution, architecture and Secure Boot state of the system at root.
func Facts(root string) (wire.Facts, error) {
	text, err := safefile.Bytes(filepath.Join(root, "etc/os-release"), input.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		text, err = safefile.Bytes(filepath.Join(root, "usr/lib/os-release"), input.MaxSettings)
	}
	if err != nil {
		return wire.Facts{}, fmt.Errorf("identify the distribution: %w", err)
	}
	values := map[string]string{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = strings.Trim(value, `"'`)
	}
	// Rolling releases, such as Debian testing, have no VERSION_ID.
	f := wire.Facts{OS: cmp.Or(values["ID"], "linux"), Release: cmp.Or(values["VERSION_ID"], values["VERSION_CODENAME"], "rolling"),
		Arch: runtime.GOARCH, SecureBoot: secureBoot(root)}
	if err := f.Validate(); err != nil {
		return wire.Facts{}, fmt.Errorf("read os-release: %w", err)
	}
	return f, nil
}

func secureBoot(root string) string {
	value, err := safefile.Bytes(filepath.Join(root, secureBootVariable), input.MaxSettings)
	if err == nil && len(value) == 5 {
		return strconv.FormatBool(value[4] == 1)
	}
	// Without the variable it is off, unless UEFI's variables are not mounted.
	firmware, _ := filepath.Glob(filepath.Join(root, "sys/firmware/efi"))
	variables, _ := filepath.Glob(filepath.Join(root, "sys/firmware/efi/efivars/*"))
	if errors.Is(err, fs.ErrNotExist) && (firmware == nil || variables != nil) {
		return "false"
	}
	return ""
}
