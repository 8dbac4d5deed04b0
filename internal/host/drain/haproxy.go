package drain

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Server is this host in the configuration of one HAProxy.
type Server struct {
	// Socket is where that HAProxy takes commands: a path, or HOST:PORT, with or without a prefix such as ipv4@.
	Socket  string `json:"socket"`
	Backend string `json:"backend"`
	Name    string `json:"name"`
}

func (s Server) String() string { return s.Backend + "/" + s.Name + " at " + s.Socket }

// admin is what people and configuration say of a server, in HAProxy's own bits.
type admin int

const (
	byMaint admin = 1 << iota // put into maintenance by a command
	byTrackedMaint
	byConfig // disabled in the configuration
	byDrain  // drained by a command
	byTrackedDrain
	byLookup // its name cannot be resolved
	byRename
)

// historic are the bits that record the past and do not keep work away. A server that is disabled
// in the configuration also has byMaint, and keeps byConfig when it is made ready.
const historic = byConfig | byRename

// own is what was said of the server itself. The rest follows from the server whose checks it
// shares (track), or from its name, and goes with that.
func (a admin) own() admin { return a & (byMaint | byDrain) }

// words say why a server gets no work, "" if it may.
func (a admin) words() string {
	switch {
	case a == 0:
		return ""
	case a&(byMaint|byTrackedMaint) != 0:
		return "in maintenance"
	case a&(byDrain|byTrackedDrain) != 0:
		return "drained"
	}
	return "without an address"
}

// standing is how HAProxy sees a server.
type standing struct {
	admin  admin
	weight int
	// down is the result of HAProxy's own check if it takes the server for down.
	down string
	// sessions that it has, or that wait for it.
	sessions int
	// sticky: clients come back to it by a cookie, also while it is drained.
	sticky bool
	// service is its TCP address, if it has one, and idle the connections to it that HAProxy keeps for reuse.
	service netip.AddrPort
	idle    int
}

// off says why the server gets no new work, "" if it may.
func (s standing) off() string {
	if s.admin == 0 && s.weight == 0 {
		return "at weight 0"
	}
	return s.admin.words()
}

const (
	askLimit  = 3 * time.Second
	maxAnswer = 4 << 20
)

// errGone says that a HAProxy does not know a server any more.
var errGone = errors.New("HAProxy has no such server; check \"rotation\" in the agent's settings")

// ask sends one line to HAProxy's socket and returns the answer.
func (s Server) ask(ctx context.Context, line string) (string, error) {
	return request(ctx, s.Socket, func(conn net.Conn) (string, error) { return exchange(conn, line) })
}

// request connects to a socket and runs one exchange on it, within askLimit.
func request(ctx context.Context, socket string, exchange func(net.Conn) (string, error)) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, askLimit, fmt.Errorf("timed out after %s", humanize.Duration(askLimit)))
	defer cancel()
	conn, err := dial(ctx, socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	answer, err := exchange(conn)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return answer, err
}

func exchange(conn io.ReadWriter, line string) (string, error) {
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, maxAnswer+1))
	if err == nil && len(answer) > maxAnswer {
		err = fmt.Errorf("the response is larger than %d bytes", maxAnswer)
	}
	return strings.TrimSpace(string(answer)), err
}

// look asks HAProxy how it sees the server.
func (s Server) look(ctx context.Context) (standing, error) {
	out, err := s.standing(ctx)
	if err != nil {
		return standing{}, fmt.Errorf("query HAProxy for %s: %w", s, err)
	}
	return out, nil
}

func (s Server) standing(ctx context.Context) (standing, error) {
	row, stat, err := s.rows(ctx)
	if err != nil {
		return standing{}, err
	}
	return newStanding(row, stat)
}

// statCommands has the last statCommand of each Server, so that a look takes one connection instead of two.
var statCommands sync.Map

// rows are what HAProxy answers about the server to "show servers state" and "show stat".
func (s Server) rows(ctx context.Context) (row, stat map[string]string, err error) {
	if last, known := statCommands.Load(s); known {
		answer, err := s.ask(ctx, fmt.Sprintf("show servers state %s; %s", s.Backend, last))
		if err != nil {
			return nil, nil, err
		}
		row, stat, err = parseRows(answer, s.Name)
		if sameIDs := err == nil && stat["pxname"] == s.Backend && statCommand(row) == last; sameIDs { // a reload may change them
			return row, stat, nil
		}
	}
	if row, stat, err = s.rowsFrom(ctx, s.ask); err == nil {
		statCommands.Store(s, statCommand(row))
	}
	return row, stat, err
}

// statCommand returns the command for the statistics of the server in a row of states, or "" if that has no valid id. It
// has the backend's id, because HAProxy resolves a name to the frontend if both have it.
func statCommand(row map[string]string) string {
	backend, err := strconv.Atoi(row["be_id"])
	if err != nil {
		return ""
	}
	server, err := strconv.Atoi(row["srv_id"])
	if err != nil {
		server = -1 // all of them
	}
	return fmt.Sprintf("show stat #%d 4 %d", backend, server)
}

// rowsFrom asks one worker.
func (s Server) rowsFrom(ctx context.Context, ask func(context.Context, string) (string, error)) (row, stat map[string]string, err error) {
	states, err := ask(ctx, "show servers state "+s.Backend)
	if err != nil {
		return nil, nil, err
	}
	if row, err = stateRow(states, s.Name); err != nil {
		return nil, nil, err
	}
	command := statCommand(row)
	if command == "" {
		return nil, nil, fmt.Errorf("invalid be_id %.50q in the response", row["be_id"])
	}
	stats, err := ask(ctx, command)
	if err != nil {
		return nil, nil, err
	}
	row, stat, err = parseRows(states+"\n"+stats, s.Name)
	if errors.Is(err, errGone) || err == nil && stat["pxname"] != s.Backend {
		return nil, nil, errors.New("HAProxy's configuration changed between two commands")
	}
	return row, stat, err
}

// parseRows finds a server in both answers.
func parseRows(answer, name string) (row, stat map[string]string, err error) {
	states, stats, ok := strings.Cut(answer, "# pxname,")
	if !ok {
		return nil, nil, fmt.Errorf("unexpected response %.100q", answer)
	}
	if row, err = stateRow(states, name); err != nil {
		return nil, nil, err
	}
	stat, err = statRow("pxname,"+stats, name)
	return row, stat, err
}

// stateRow finds a server in a version, the names of the columns, and a line for each server.
func stateRow(text, name string) (map[string]string, error) {
	if strings.HasPrefix(text, "Can't find backend") {
		return nil, errGone
	}
	version, rest, _ := strings.Cut(text, "\n")
	names, rows, _ := strings.Cut(rest, "\n")
	if version != "1" || !strings.HasPrefix(names, "#") {
		return nil, fmt.Errorf("unexpected server states %.100q", text)
	}
	columns := strings.Fields(strings.TrimPrefix(names, "#"))
	var found map[string]string
	for line := range strings.Lines(rows) {
		if !strings.Contains(line, name) { // a backend may have thousands of others
			continue
		}
		if row := named(columns, strings.Fields(line)); row["srv_name"] == name {
			if found != nil { // commands would reach only the first
				return nil, errors.New("the backend has several servers with this name; give each a unique name in HAProxy's configuration")
			}
			found = row
		}
	}
	if found == nil {
		return nil, errGone
	}
	return found, nil
}

// statRow finds a server in CSV whose first line names the columns.
func statRow(text, name string) (map[string]string, error) {
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("parse statistics: %w", err)
	}
	for _, cells := range rows[1:] {
		if row := named(rows[0], cells); row["svname"] == name {
			return row, nil
		}
	}
	return nil, errGone
}

func named(columns, cells []string) map[string]string {
	row := map[string]string{}
	for i, cell := range cells[:min(len(cells), len(columns))] {
		row[columns[i]] = cell
	}
	return row
}

func newStanding(row, stat map[string]string) (standing, error) {
	var out standing
	var flags, state, queued int
	for _, n := range []struct {
		into  *int
		value string
		name  string
	}{
		{&flags, row["srv_admin_state"], "srv_admin_state"}, {&state, row["srv_op_state"], "srv_op_state"},
		{&out.weight, row["srv_uweight"], "srv_uweight"}, {&out.sessions, stat["scur"], "scur"}, {&queued, stat["qcur"], "qcur"},
	} {
		var err error
		if *n.into, err = strconv.Atoi(n.value); err != nil || *n.into < 0 || *n.into > math.MaxInt32 {
			return standing{}, fmt.Errorf("invalid %s %.50q in the response", n.name, n.value)
		}
	}
	out.admin, out.sessions, out.sticky = admin(flags)&^historic, out.sessions+queued, stat["cookie"] != ""
	out.service, _ = netip.ParseAddrPort(net.JoinHostPort(row["srv_addr"], row["srv_port"])) // a unix socket has none
	out.idle = count(stat, "srv_icur")
	if state == 0 { // stopped
		out.down = cmp.Or(strings.TrimPrefix(stat["check_status"], "* "), "no check yet")
	}
	return out, nil
}

// set gives the server one state after the other, in one go.
func (s Server) set(ctx context.Context, states ...string) error {
	var commands []string
	for _, state := range states {
		commands = append(commands, "set server "+s.Backend+"/"+s.Name+" state "+state)
	}
	if err := s.tell(ctx, strings.Join(commands, "; ")); err != nil {
		return fmt.Errorf("set HAProxy server %s to %s: %w", s, strings.Join(states, ", then "), err)
	}
	return nil
}

// cut ends the server's sessions.
func (s Server) cut(ctx context.Context) error {
	if err := s.tell(ctx, "shutdown sessions server "+s.Backend+"/"+s.Name); err != nil {
		return fmt.Errorf("close the sessions of HAProxy server %s: %w", s, err)
	}
	return nil
}

// tell sends a command that is answered only if it is not carried out.
func (s Server) tell(ctx context.Context, command string) error {
	answer, err := s.ask(ctx, command)
	if err == nil && answer != "" {
		err = fmt.Errorf("HAProxy answered %.100q", answer)
	}
	return err
}
