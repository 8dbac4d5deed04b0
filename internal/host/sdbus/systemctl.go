package sdbus

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// query is a command line of systemctl.
type query struct {
	verb                             string
	properties, states, types, names []string
	// switches are the options without a value.
	switches []string
}

// errUnsupported means that only systemctl can answer a query.
var errUnsupported = errors.New("unsupported query")

var (
	// unitName matches the names that systemctl passes on as they are. It takes others for a path, or adds a type.
	unitName = lazy.Regexp(`^[\w:@.\\-]+\.(service|socket|target|timer|path|mount|automount)$`)
	glob     = lazy.Regexp(`^[\w:@.-]*\*[\w:@.*-]*$`)
	// plainPath matches the paths whose mount unit has an obvious name. systemctl takes those in /dev and /sys for devices.
	plainPath, devicePath = lazy.Regexp(`^(/\w[\w.-]*)+$`), lazy.Regexp(`^/(dev|sys)(/|$)`)
)

// Systemctl returns what systemctl would print for a query that succeeds. It reports false for any other command line,
// and if systemd does not answer.
func (m Manager) Systemctl(ctx context.Context, args []string) (output string, answered bool) {
	q, understood := parseQuery(args)
	answer := q.answerer()
	if !understood || answer == nil {
		return "", false
	}
	err := m.request(ctx, func(c *conn) (err error) {
		output, err = answer(c, q)
		return err
	})
	return output, err == nil
}

func parseQuery(args []string) (q query, understood bool) {
	if len(args) == 0 {
		return q, false
	}
	q.verb = args[0]
	lists := map[string]*[]string{"--property": &q.properties, "--state": &q.states, "--type": &q.types}
	for i, arg := range args[1:] {
		if arg == "--" {
			q.names = append(q.names, args[i+2:]...)
			break
		}
		switch option, value, _ := strings.Cut(arg, "="); {
		case lists[option] != nil:
			*lists[option] = append(*lists[option], strings.Split(value, ",")...)
		case strings.HasPrefix(arg, "-"):
			q.switches = append(q.switches, arg)
		default:
			q.names = append(q.names, arg)
		}
	}
	for i, name := range q.names {
		if q.verb == "show" && plainPath().MatchString(name) && !devicePath().MatchString(name) {
			q.names[i] = strings.NewReplacer("/", "-", "-", `\x2d`).Replace(name[1:]) + ".mount"
		}
	}
	return q, !slices.ContainsFunc(q.names, func(name string) bool { return !unitName().MatchString(name) && !glob().MatchString(name) })
}

// hasOnly reports whether the query has no switches but some.
func (q query) hasOnly(switches ...string) bool {
	return !slices.ContainsFunc(q.switches, func(s string) bool { return !slices.Contains(switches, s) })
}

// answerer returns the function that answers the query, or nil.
func (q query) answerer() func(*conn, query) (string, error) {
	switch q.verb {
	case "show":
		selects := len(q.names) > 0 && len(q.types) == 0
		if selects && q.hasOnly("--all", "--no-pager") && printable(q.properties) {
			return (*conn).show
		}
	case "list-units":
		if slices.Contains(q.switches, "--no-legend") && q.hasOnly("--plain", "--no-legend", "--full") {
			return (*conn).listUnits
		}
	case "is-system-running":
		if q.hasOnly("--wait") {
			return (*conn).isRunning
		}
	}
	return nil
}

// isRunning answers only for the state in which systemctl succeeds.
func (c *conn) isRunning(query) (string, error) {
	values, err := c.get([]property{{managerPath, managerInterface, "SystemState"}})
	if err == nil && !slices.Equal(values[0], value{"running"}) {
		err = errUnsupported
	}
	return "running\n", err
}
