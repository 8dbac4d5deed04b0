// Package netconsole brings the last words of a kernel to the server: a kernel that dies
// can still send its log by UDP when nothing else of the host works any more.
package netconsole

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// Target is where a host's kernel log goes.
type Target struct {
	Server netip.AddrPort
	Hello  string // by which the server tells whose log it is
}

// Sender sets up the kernel of this host. What its owner has set up there stays as it is.
type Sender struct {
	Root string // where its files are: "/"
	Run  boot.Runner
}

const (
	targets = "sys/kernel/config/netconsole"
	ours    = "afloat"
	// level is the least that a console must have, so that it gets all lines of a fault.
	level = 5
)

// Send has the kernel send its log from now on, with all lines that faults are made of.
func (s Sender) Send(ctx context.Context, to Target) error {
	if _, err := s.Run(ctx, "modprobe", "netconsole"); err != nil && !s.has(targets) {
		return fmt.Errorf("load netconsole: %w", err)
	}
	device, local, err := s.way(to.Server)
	if err != nil {
		return err
	}
	mac, err := s.neighbour(device, to.Server.Addr())
	if err != nil {
		return err
	}
	_ = os.Remove(s.path(targets, ours)) // if it is there: a target that had IPv6 addresses takes no IPv4 ones
	if err := os.Mkdir(s.path(targets, ours), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("set up netconsole: %w", err)
	}
	_ = s.set("enabled", "0") // it is off already, unless it was set up before
	for _, v := range [][2]string{
		{"dev_name", device}, {"local_ip", local.WithZone("").String()}, {"remote_ip", to.Server.Addr().WithZone("").String()},
		{"local_port", strconv.Itoa(privileged())}, {"remote_port", strconv.Itoa(int(to.Server.Port()))}, {"remote_mac", mac}, {"extended", "1"}, {"enabled", "1"},
	} {
		if err := s.set(v[0], v[1]); err != nil {
			return fmt.Errorf("set up netconsole: %w", err)
		}
	}
	if err := s.raise(); err != nil {
		return err
	}
	return s.write("<4>"+to.Hello+"\n", "dev/kmsg")
}

// privileged is a port that only root may send from, another one each time: no other user of the
// host can speak in its kernel's name.
func privileged() int { return 600 + rand.IntN(400) }

func (s Sender) path(parts ...string) string {
	return filepath.Join(append([]string{s.Root}, parts...)...)
}

func (s Sender) has(path string) bool {
	_, err := os.Stat(s.path(path))
	return err == nil
}

func (s Sender) set(name, value string) error { return s.write(value+"\n", targets, ours, name) }

func (s Sender) write(text string, path ...string) error {
	return safefile.WriteFile(s.path(path...), []byte(text), 0o200)
}

// raise lets consoles have warnings: the call trace of an oops is one. It lowers nothing.
func (s Sender) raise() error {
	text, err := safefile.ReadFile(s.path("proc/sys/kernel/printk"))
	if err != nil {
		return fmt.Errorf("read the console log level: %w", err)
	}
	now, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\t")
	if n, err := strconv.Atoi(now); err == nil && n >= level {
		return nil
	}
	return s.write(strconv.Itoa(level)+"\n", "proc/sys/kernel/printk")
}

// way is the interface that leads to the server, and its address.
func (s Sender) way(to netip.AddrPort) (device string, local netip.Addr, err error) {
	c, err := net.Dial("udp", to.String()) // which sends nothing
	if err != nil {
		return "", local, fmt.Errorf("find the route to the server: %w", err)
	}
	defer c.Close()
	local = c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	all, err := net.Interfaces()
	if err != nil {
		return "", local, fmt.Errorf("find the route to the server: %w", err)
	}
	for _, i := range all {
		addrs, _ := i.Addrs() // one that has just gone has none
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(local.AsSlice()) && (local.Zone() == "" || local.Zone() == i.Name) && i.Flags&net.FlagLoopback == 0 {
				return i.Name, local, nil
			}
		}
	}
	return "", local, fmt.Errorf("no network interface has the address %s, from which the host connects to the server", local)
}

// neighbour is the hardware address of the server, or of the gateway to it. The kernel knows it, as
// the agent is connected.
func (s Sender) neighbour(device string, server netip.Addr) (string, error) {
	if server.Is6() {
		return neighbour6(device, server)
	}
	next := server.String()
	if gateway := s.gateway(device); gateway != "" && !s.near(device, server) {
		next = gateway
	}
	text, err := safefile.ReadFile(s.path("proc/net/arp"))
	if err != nil {
		return "", fmt.Errorf("find the route to the server: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 6 && f[0] == next && f[5] == device && f[3] != "00:00:00:00:00:00" {
			return f[3], nil
		}
	}
	return "", fmt.Errorf("the MAC address of %s is not in the neighbour table, and netconsole needs it", next)
}

// near says that the server is on the interface's own network.
func (s Sender) near(device string, server netip.Addr) bool {
	i, err := net.InterfaceByName(device)
	if err != nil {
		return false
	}
	addrs, _ := i.Addrs()
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.Contains(server.AsSlice()) {
			return true
		}
	}
	return false
}

// gateway is the default one of an interface, "" for none.
func (s Sender) gateway(device string) string {
	text, _ := safefile.ReadFile(s.path("proc/net/route"))
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 8 || f[0] != device || f[1] != "00000000" {
			continue
		}
		if n, err := strconv.ParseUint(f[2], 16, 32); err == nil {
			return netip.AddrFrom4([4]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)}).String()
		}
	}
	return ""
}
