package compare

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// Device is a virtual network interface. The index tells it from a later one of the same name.
type Device struct {
	Name  string `json:"name"`
	Index int    `json:"index"`
}

// links are the host's interfaces and addresses.
type links struct {
	names     map[int]string
	up        map[Device]bool
	addresses map[string]bool
	root      string
}

func readLinks(root string) (links, error) {
	l := links{map[int]string{}, map[Device]bool{}, map[string]bool{}, root}
	interfaces, err := net.Interfaces()
	if err != nil {
		return l, fmt.Errorf("list network interfaces: %w", err)
	}
	for _, i := range interfaces {
		l.names[i.Index], l.up[Device{i.Name, i.Index}] = i.Name, i.Flags&net.FlagRunning != 0
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return l, fmt.Errorf("list network addresses: %w", err)
	}
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok {
			l.addresses[n.IP.String()] = true
		}
	}
	return l, nil
}

// virtual returns the interface with an index if programs make and remove such interfaces as they
// go. It returns the zero value for one whose loss is a fault itself: a card, a bond, a VLAN or WireGuard.
func (l links) virtual(index int) Device {
	dir := filepath.Join(l.root, "sys/class/net", l.names[index])
	if _, err := os.Stat(filepath.Join(dir, "device")); err == nil || l.names[index] == "" {
		return Device{}
	}
	event, _ := safefile.ReadFile(filepath.Join(dir, "uevent")) // without it, the interface counts as virtual
	for _, kind := range []string{"bond", "vlan", "wireguard"} {
		if strings.Contains(string(event), "DEVTYPE="+kind+"\n") {
			return Device{}
		}
	}
	return Device{l.names[index], index}
}
