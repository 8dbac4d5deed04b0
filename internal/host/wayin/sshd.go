package wayin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// sshServer is an OpenSSH server that root runs.
type sshServer struct {
	// Service is empty if Socket starts a process for each connection. Socket is empty if sshd opens its own port.
	Service string         `json:"service,omitempty"`
	Socket  string         `json:"socket,omitempty"`
	Address netip.AddrPort `json:"address"`
	Found   time.Time      `json:"found"`
	// Mute is set if it refuses a connection over MaxStartups without a word, as OpenSSH did before 8.2.
	Mute bool `json:"mute,omitempty"`
}

// properties are those of one unit. A repeated property has its values on separate lines.
type properties map[string]string

// show returns the properties of some units by name. It ignores empty names.
func (c Checker) show(ctx context.Context, names ...string) (map[string]properties, error) {
	args := []string{"show", "--property=Id,ActiveState,SubState,MainPID,User,ExecStart,Accept,Listen,Triggers,NRefused", "--"}
	text, err := c.Ask(ctx, "systemctl", append(args, slices.DeleteFunc(names, func(name string) bool { return name == "" })...)...)
	if err != nil {
		return nil, fmt.Errorf("query sshd's units: %w", err)
	}
	units := map[string]properties{}
	for part := range strings.SplitSeq(text, "\n\n") {
		p := properties{}
		for line := range strings.Lines(part) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			p[key] = strings.TrimSpace(p[key] + "\n" + value)
		}
		if p["Id"] != "" {
			units[p["Id"]] = p
		}
	}
	return units, nil
}

var (
	sshdCommand = lazy.Regexp(`^\{ path=(\S*/sshd) ;`)
	muteVersion = lazy.Regexp(`OpenSSH_([1-7]\.|8\.[01]\D)`)
)

// sshd returns the program of a service that runs sshd as root, or "".
func (p properties) sshd() string {
	match := sshdCommand().FindStringSubmatch(p["ExecStart"])
	if asRoot := cmp.Or(p["User"], "root") == "root"; match == nil || !asRoot {
		return ""
	}
	return match[1]
}

func (p properties) active() bool { return p["ActiveState"] == "active" }

// cannotStart reports whether a service has failed, or waits to be started again.
func (p properties) cannotStart() bool {
	return p["ActiveState"] == "failed" || strings.HasPrefix(p["SubState"], "auto-restart")
}

// findSSH returns one subject for each server, at its lowest port. The comparison of listeners covers its other ports.
func (c Checker) findSSH(ctx context.Context) (found signals.Readings, err error) {
	units, err := c.show(ctx, "*ssh*.socket", "*ssh*.service")
	if err != nil {
		return nil, err
	}
	open, err := c.listeners()
	if err != nil {
		return nil, err
	}
	slices.SortFunc(open, func(a, b listener) int { return cmp.Or(cmp.Compare(a.at.Port(), b.at.Port()), a.at.Compare(b.at)) })
	names := slices.Sorted(maps.Keys(units))
	slices.Reverse(names) // ssh.socket goes before ssh.service, and stands for both
	for _, name := range names {
		s, program := c.serverOf(ctx, units[name])
		subject := signals.Subject{Kind: signals.WayIn, Unit: cmp.Or(s.Service, s.Socket)}
		known := slices.ContainsFunc(found, func(r signals.Reading) bool { return r.Unit == subject.Unit })
		if program == "" || known {
			continue
		}
		for _, l := range c.ownedBy(s, units, open) {
			if address, reachable := l.address(); reachable {
				s.Address, s.Found, subject.Name = address, time.Now(), fmt.Sprint("SSH on port ", address.Port())
				found = append(found, signals.Reading{Subject: subject, Target: target{SSH: &s}.String(), Files: []string{program}})
				break
			}
		}
	}
	return found, nil
}

// serverOf returns the server that a unit belongs to, and its program. That is empty for any other unit.
func (c Checker) serverOf(ctx context.Context, u properties) (s sshServer, program string) {
	name := u["Id"]
	forOneConnection := strings.Contains(u["ExecStart"], " -i") // its listeners are a user's forwarded ports
	if !u.active() || forOneConnection {
		return s, ""
	}
	if path.Ext(name) == ".service" {
		return sshServer{Service: name}, u.sshd()
	}
	s = sshServer{Socket: name}
	if u["Accept"] != "yes" {
		s.Service = u["Triggers"]
	}
	started := cmp.Or(s.Service, s.instance("afloat"))
	units, _ := c.show(ctx, started) // without its program, the socket is not checked
	return s, units[started].sshd()
}

// instance returns the name of a service that the socket starts for one connection.
func (s sshServer) instance(id string) string {
	return strings.TrimSuffix(s.Socket, ".socket") + "@" + id + ".service"
}

// ownedBy returns the listeners that sshd's main process holds, or that systemd holds for it.
func (c Checker) ownedBy(s sshServer, units map[string]properties, open []listener) []listener {
	var ofSSHD, ofSystemd map[string]bool
	if service := units[s.Service]; service.sshd() != "" {
		ofSSHD = c.openFiles(service["MainPID"])
	}
	socket := units[s.Socket]
	if socket.active() {
		ofSystemd = c.openFiles("1")
	}
	declared := strings.Split(socket["Listen"], "\n")
	return slices.DeleteFunc(slices.Clone(open), func(l listener) bool {
		forSSHD := ofSystemd[l.link] && slices.Contains(declared, l.at.String()+" (Stream)")
		return !ofSSHD[l.link] && !forSSHD
	})
}

// readSSH takes the reading of a server. A server that does not listen is Unknown: the checks of services
// and listeners report that, and they can tell an administrator's stop from a failure.
func (c Checker) readSSH(ctx context.Context, q signals.Query, r signals.Reading, s sshServer) signals.Reading {
	before, err := c.listening(ctx, s)
	if err != nil {
		return r.With(signals.Unknown, err.Error())
	}
	from := spareAddress()
	result, greeting := exchangeKeys(ctx, from, s.Address)
	after := before
	if result != completed {
		after, err = c.show(ctx, s.Service, s.Socket)
	}
	c.cleanUp(ctx, s, from, result)
	if err != nil {
		return r.With(signals.Unknown, err.Error())
	}

	startFails := s.Socket != "" && after[s.Service].cannotStart()
	socket := after[s.Socket]
	flooded := s.Service == "" && (socket["NRefused"] != before[s.Socket]["NRefused"] || !socket.active())
	mayBeThrottled := flooded || s.Mute && after[s.Service].active()
	// Packages' scripts also write the configuration, but what they wrote has passed the checks before the host is in rotation.
	reconfigured := q.InRotation && c.editedSince(s.Found, c.glob("/etc/ssh/*", "/etc/ssh/sshd_config.d/*")...)
	switch {
	case result == completed:
		s.Mute = muteVersion().MatchString(greeting)
		r.Target = target{SSH: &s}.String()
		return r.With(signals.Works, "")
	case result == unreachable:
		return r.With(signals.Unknown, "the connection did not reach sshd")
	case result == incompatible:
		return r.With(signals.Unknown, "sshd offers no algorithm that afloat has")
	case result == throttled, result == noGreeting && mayBeThrottled:
		return r.With(signals.Unknown, "a limit on connections refused the check")
	case reconfigured:
		return r.With(signals.Unknown, "sshd's configuration has changed")
	case startFails:
		return r.With(signals.Fails, "sshd fails when its socket starts it")
	case result == stalled:
		return r.With(signals.NotReady, fmt.Sprint("no key exchange within ", exchangeLimit))
	case result == aborted:
		return r.With(signals.Fails, "the key exchange fails")
	case c.editedSince(s.Found, "/etc/hosts.allow", "/etc/hosts.deny"):
		return r.With(signals.Unknown, "hosts.allow or hosts.deny has changed")
	}
	return withLoaderError(r.With(signals.Fails, "sshd closes the connection without a greeting"), greeting)
}

// listening returns a server's units, or an error unless a connection to its address can reach only that server.
// Any client can have closed its socket, by causing too many starts, so it opens that again first.
func (c Checker) listening(ctx context.Context, s sshServer) (map[string]properties, error) {
	units, err := c.show(ctx, s.Service, s.Socket)
	if err == nil && units[s.Socket]["ActiveState"] == "failed" {
		c.reopen(ctx, s)
		units, err = c.show(ctx, s.Service, s.Socket)
	}
	if err != nil {
		return nil, err
	}
	open, err := c.listeners()
	if err != nil {
		return nil, err
	}
	open = slices.DeleteFunc(open, func(l listener) bool { return !l.mayAccept(s.Address) })
	if len(open) == 0 || len(c.ownedBy(s, units, open)) < len(open) {
		return nil, fmt.Errorf("port %d is not sshd's", s.Address.Port())
	}
	return units, nil
}

func (c Checker) reopen(ctx context.Context, s sshServer) {
	_ = (&unit.Systemd{Ask: c.Ask}).ReviveSockets(ctx, []string{s.Socket}) // the comparison reports a socket that stays closed
}

// cleanUp removes the failed units and the start limits that a connection has caused, also if the reading's time is up.
func (c Checker) cleanUp(ctx context.Context, s sshServer, from netip.Addr, result outcome) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if s.Service == "" {
		// sshd ends with an error after a connection without a login. The source address is in the instance's name.
		own := s.instance("*-" + from.String() + ":*")
		_, _ = c.Ask(ctx, "systemctl", "stop", "--", own) // it has usually ended, and been unloaded
		_, _ = c.Ask(ctx, "systemctl", "reset-failed", "--", own)
	}
	if s.Socket != "" && result != completed {
		c.reopen(ctx, s)
	}
}
