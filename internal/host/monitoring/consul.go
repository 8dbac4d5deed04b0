package monitoring

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// consulChecks returns the commands of a Consul that does not run as root, and the plain HTTP and TCP checks of any.
func (h Host) consulChecks(ctx context.Context) (checks []Check) {
	files := h.filesIn("/etc/consul.d", ".json", ".hcl")
	if len(files) == 0 {
		return nil
	}
	units, _ := unit.Describe(ctx, h.Ask, []string{"consul.service"}) // without its user, no command is offered
	var owner account
	mayRun := false
	if len(units) == 1 {
		owner, mayRun = unprivileged(units[0].User)
	}
	for _, file := range files {
		for i, b := range checkBlocks(h.read(file, owner.uid)) {
			unnamed := strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)) + "-" + strconv.Itoa(i+1)
			c := Check{Name: "consul-" + cmp.Or(b.text("id"), b.text("name"), unnamed), Builtin: b.builtin()}
			if args := b["args"]; mayRun && len(args) > 0 && b["docker_container_id"] == nil {
				c.args, c.account, c.Builtin = append([]string{"/bin/sh", "-c", `exec "$@"`, "sh"}, args...), owner, "" // env would take a=b for a variable
			}
			if c.args != nil || c.Builtin != "" {
				checks = append(checks, c)
			}
		}
	}
	return checks
}

// block has the values of an object's keys. A key that has only nested objects has an empty list.
type block map[string][]string

func (b block) text(key string) string { return strings.Join(b[key], "") }

var plainTarget = lazy.Regexp(`^[\w:/.\[\]~-]+$`) // a query string may have a secret

// builtin returns the entry of a policy's checks that does the same, or "".
func (b block) builtin() string {
	plainGET := b["header"] == nil && b["body"] == nil && cmp.Or(b.text("method"), "GET") == "GET"
	for _, c := range []wire.HealthCheck{{Kind: wire.HTTPCheck, Target: b.text("http")}, {Kind: wire.TCPCheck, Target: b.text("tcp")}} {
		host, err := c.Host()
		onThisHost := err == nil && slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, host)
		if onThisHost && plainGET && plainTarget().MatchString(c.Target) {
			return string(c.Kind) + ": " + c.Target
		}
	}
	return ""
}

// token matches a comment, a string, a word or a sign of JSON and HCL.
var token = lazy.Regexp(`(?s)(?:#|//)[^\n]*|/\*.*?\*/|"(?:[^"\\]|\\.)*"|[\w.-]+|[][{}=:]`)

// checkBlocks returns the objects under the keys check and checks. It reads JSON and HCL alike,
// because for strings, lists and objects they differ only in quotes and separators.
func checkBlocks(text string) (found []block) {
	type scope struct {
		values block
		key    string // the last one
		inList bool
	}
	open := []scope{{values: block{}}}
	tokens := slices.DeleteFunc(token().FindAllString(text, -1), func(t string) bool { return t[0] == '#' || t[0] == '/' })
	for i, t := range tokens {
		current := &open[len(open)-1]
		switch t {
		case "=", ":":
		case "[", "]":
			current.inList = t == "["
		case "{":
			open = append(open, scope{values: block{}})
		case "}":
			if len(open) == 1 {
				return nil
			}
			open = open[:len(open)-1]
			if key := open[len(open)-1].key; key == "check" || key == "checks" {
				found = append(found, current.values)
			}
		default:
			word, err := strconv.Unquote(t)
			if err != nil && t[0] == '"' {
				return nil // a command must not be misread
			} else if err != nil {
				word = t
			}
			assigned := i > 0 && strings.Contains("=:", tokens[i-1])
			if current.inList || assigned {
				current.values[current.key] = append(current.values[current.key], word)
			} else {
				current.key = strings.ToLower(word)
				current.values[current.key] = []string{}
			}
		}
	}
	return found
}
