package boot

import (
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Fingerprint tells a machine from a copy of its disk. A reboot, a new host name and a snapshot
// that is restored in place leave it unchanged. A part that cannot be read is "".
type Fingerprint struct {
	// MachineID is /etc/machine-id, which an image may or may not reset.
	MachineID string `json:"machine_id,omitempty"`
	// ProductUUID comes from the firmware. Hypervisors give each virtual machine its own.
	ProductUUID string `json:"product_uuid,omitempty"`
}

// FingerprintOf reads the fingerprint of the system at root.
func FingerprintOf(root string) Fingerprint {
	read := func(name string) string {
		data, _ := safefile.Bytes(filepath.Join(root, name), 128) // many machines lack one of the files
		id := strings.ToLower(strings.TrimSpace(string(data)))
		if strings.Trim(id, "0123456789abcdef-") != "" { // such as "uninitialized"
			return ""
		}
		return id
	}
	f := Fingerprint{MachineID: read("etc/machine-id")}
	if !InContainer(root) { // it would see that of whichever machine runs it
		f.ProductUUID = read("sys/class/dmi/id/product_uuid")
	}
	return f
}

// Differs reports whether a part that both fingerprints have is different.
func (f Fingerprint) Differs(other Fingerprint) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return differ(f.MachineID, other.MachineID) || differ(f.ProductUUID, other.ProductUUID)
}
