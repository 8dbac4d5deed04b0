package drain

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// After a reload, HAProxy's old workers keep their sessions, but the stats socket leads only to
// the new worker. The master CLI (haproxy -S) leads to all of them.

// leftovers are a server's sessions in old workers.
type leftovers struct {
	master   string // the master CLI, "" if there is none to ask
	workers  []int  // old workers that have such sessions
	sessions int
	// unseen are old processes on this host that cannot be asked, because there is no master CLI.
	unseen []int
	// remote is the address of a HAProxy on another host whose old workers cannot even be listed.
	remote netip.Addr
}

// leftovers returns what old workers still do with the server. master is the configured master CLI, or "".
func (s Server) leftovers(ctx context.Context, master string) (leftovers, error) {
	old, err := s.findLeftovers(ctx, master)
	if err != nil {
		return leftovers{}, fmt.Errorf("query HAProxy's old workers for %s: %w", s, err)
	}
	return old, nil
}

func (s Server) findLeftovers(ctx context.Context, master string) (leftovers, error) {
	w, err := s.worker(ctx)
	if err != nil {
		return leftovers{}, err
	}
	if master != "" {
		pids, err := oldWorkers(ctx, master, w.pid)
		if err != nil {
			return leftovers{}, fmt.Errorf("master CLI %s: %w", master, err)
		}
		return s.sessionsIn(ctx, master, pids)
	}
	for _, master := range w.masters {
		// It may be out of reach, as in a container. Then the checks below apply.
		if pids, err := oldWorkers(ctx, master, w.pid); err == nil {
			return s.sessionsIn(ctx, master, pids)
		}
	}
	if !w.remote.IsValid() {
		unseen, err := oldProcesses(w.pid)
		return leftovers{unseen: unseen}, err
	}
	return leftovers{remote: w.remote}, nil
}

// worker is the HAProxy process that answers on a stats socket.
type worker struct {
	pid     int
	remote  netip.Addr // of its host; not valid if that is this host
	masters []string   // the addresses of its master CLI that this host may reach
}

var (
	pidLine    = lazy.Regexp(`(?m)^Pid: (\d{1,9})$`)
	masterLine = lazy.Regexp(`(?m)^HAPROXY_MASTER_CLI=(.+)$`)
)

func (s Server) worker(ctx context.Context) (worker, error) {
	var w worker
	answer, err := request(ctx, s.Socket, func(conn net.Conn) (string, error) {
		w.remote = remoteHost(conn)
		return exchange(conn, "show info; show env HAPROXY_MASTER_CLI")
	})
	if err != nil {
		return w, err
	}
	pid := pidLine().FindStringSubmatch(answer)
	if pid == nil {
		return w, fmt.Errorf("no process ID in the response %.100q", answer)
	}
	w.pid, _ = strconv.Atoi(pid[1]) // digits
	if list := masterLine().FindStringSubmatch(answer); list != nil {
		w.masters = reachable(strings.Split(list[1], ";"), w.remote)
	}
	return w, nil
}

// remoteHost returns the address of the other end, or the zero address if that is on this host.
func remoteHost(conn net.Conn) netip.Addr {
	here, _ := conn.LocalAddr().(*net.TCPAddr)
	there, _ := conn.RemoteAddr().(*net.TCPAddr)
	if here == nil || there == nil || there.IP.IsLoopback() || there.IP.Equal(here.IP) {
		return netip.Addr{}
	}
	return there.AddrPort().Addr().Unmap()
}

// reachable returns the sockets of a HAProxy that this host can connect to. Of one on another
// host, those are only TCP sockets at the address that already answers: HAProxy cannot send
// the agent anywhere else.
func reachable(sockets []string, remote netip.Addr) []string {
	var out []string
	for _, socket := range sockets[:min(len(sockets), 4)] {
		a, err := parseAddress(socket)
		if err != nil {
			continue
		}
		at, err := netip.ParseAddrPort(a.name)
		switch {
		case !remote.IsValid() && (a.network == "unix" || err == nil && (at.Addr().IsLoopback() || at.Addr().IsUnspecified())):
			out = append(out, socket)
		case remote.IsValid() && err == nil && (at.Addr() == remote || at.Addr().IsUnspecified()):
			out = append(out, netip.AddrPortFrom(remote, at.Port()).String())
		}
	}
	return out
}

// askMaster sends one line to a master CLI, which answers until its input ends.
func askMaster(ctx context.Context, master, line string) (string, error) {
	return request(ctx, master, func(conn net.Conn) (string, error) {
		return exchange(halfClosing{conn}, line)
	})
}

// halfClosing ends its output after the first write.
type halfClosing struct{ net.Conn }

func (c halfClosing) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok && err == nil {
		err = conn.CloseWrite()
	}
	return n, err
}

// oldWorkers returns the master's workers other than the current one. It fails for the master of another HAProxy.
func oldWorkers(ctx context.Context, master string, current int) ([]int, error) {
	answer, err := askMaster(ctx, master, "show proc")
	if err != nil {
		return nil, err
	}
	var old []int
	ours, leaving := false, false
	for line := range strings.Lines(answer) {
		fields := strings.Fields(line)
		if strings.HasPrefix(line, "#") {
			leaving = strings.HasPrefix(line, "# old workers")
		} else if len(fields) > 1 && fields[1] == "worker" {
			pid, err := strconv.Atoi(fields[0])
			if err != nil {
				return nil, fmt.Errorf("unexpected line in the process list: %.100q", line)
			}
			if ours = ours || pid == current; leaving {
				old = append(old, pid)
			}
		}
	}
	if !ours {
		return nil, fmt.Errorf("the master does not list worker %d, which serves the stats socket: %.100q", current, answer)
	}
	return old, nil
}

// errExited says that an old worker has ended since it was listed.
var errExited = errors.New("the worker has exited")

// inWorker returns a function that sends one command to a worker through its master.
func inWorker(master string, pid int) func(context.Context, string) (string, error) {
	return func(ctx context.Context, command string) (string, error) {
		answer, err := askMaster(ctx, master, fmt.Sprintf("@!%d %s", pid, command))
		if err == nil && strings.HasPrefix(answer, "Can't find the target PID") {
			err = errExited
		}
		return answer, err
	}
}

func (s Server) sessionsIn(ctx context.Context, master string, pids []int) (leftovers, error) {
	old := leftovers{master: master}
	for _, pid := range pids {
		row, stat, err := s.rowsFrom(ctx, inWorker(master, pid))
		if errors.Is(err, errExited) || errors.Is(err, errGone) { // gone: the server is newer than this worker
			continue
		}
		var at standing
		if err == nil {
			at, err = newStanding(row, stat)
		}
		if err != nil {
			return leftovers{}, fmt.Errorf("worker %d: %w", pid, err)
		}
		if at.sessions > 0 {
			old.workers, old.sessions = append(old.workers, pid), old.sessions+at.sessions
		}
	}
	return old, nil
}

var sessionID = lazy.Regexp(`^(0x[0-9a-f]+): `)

// cutOld ends the server's sessions in old workers. These refuse "shutdown sessions server", so each is ended by its id.
func (s Server) cutOld(ctx context.Context, old leftovers) error {
	for _, pid := range old.workers {
		ask := inWorker(old.master, pid)
		list, err := ask(ctx, "show sess")
		for line := range strings.Lines(list) {
			id, fields := sessionID().FindStringSubmatch(line), strings.Fields(line)
			if err == nil && id != nil && slices.Contains(fields, "be="+s.Backend) && slices.Contains(fields, "srv="+s.Name) {
				var answer string
				if answer, err = ask(ctx, "shutdown session "+id[1]); err == nil && answer != "" && !strings.HasPrefix(answer, "No such session") {
					err = fmt.Errorf("HAProxy answered %.100q", answer)
				}
			}
		}
		if err != nil && !errors.Is(err, errExited) {
			return fmt.Errorf("close the sessions of %[2]s in HAProxy's old worker %[1]d: %[3]w", pid, s, err)
		}
	}
	return nil
}
