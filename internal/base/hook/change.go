package hook

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// maxValue limits each variable that a hook gets, in bytes.
const maxValue = 8 << 10

// Change describes the action for which hooks run.
type Change struct {
	Action  string `json:"action"`
	Rollout string `json:"rollout,omitempty"`
	// Order is the same in each repetition of a hook.
	Order    string    `json:"order,omitempty"`
	Target   string    `json:"target,omitempty"`
	Revert   bool      `json:"revert,omitempty"`
	Packages []Package `json:"packages,omitempty"`
}

// Package is the change of one package. A version is "" where the package is not installed.
type Package struct {
	Name string `json:"name"`
	Arch string `json:"arch"`
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

type environmentKey struct{}

// Attach writes the list of packages to a file, and returns a context in which Command passes the change on.
// The list is not sent to standard input, which existing hooks may hand to a shell or a database client.
func (c Change) Attach(ctx context.Context, file string) (context.Context, error) {
	var list []byte
	for _, p := range c.Packages {
		list = fmt.Appendln(list, column(p.Name), column(p.Arch), column(p.From), column(p.To))
	}
	file, err := filepath.Abs(file)
	if old, missing := safefile.ReadFile(file); err == nil && (missing != nil || !bytes.Equal(old, list)) {
		err = safefile.Replace(file, list, 0o600)
	}
	if err != nil {
		return ctx, fmt.Errorf("write the list of packages for hooks: %w", err)
	}
	return context.WithValue(ctx, environmentKey{}, []string{
		"AFLOAT_ACTION=" + value(c.Action), "AFLOAT_ROLLOUT=" + value(c.Rollout), "AFLOAT_ORDER=" + value(c.Order),
		"AFLOAT_TARGET=" + value(c.Target), "AFLOAT_PACKAGES_REVERT=" + strconv.FormatBool(c.Revert), "AFLOAT_PACKAGES_FILE=" + file,
	}), nil
}

func value(text string) string { return printable([]byte(text[:min(len(text), maxValue)])) }

func column(text string) string { return cmp.Or(strings.ReplaceAll(value(text), " ", "_"), "-") }

// Command returns the command line that runs a program with the variables of the context's change, if it has one.
func Command(ctx context.Context, program string, args ...string) []string {
	argv := append([]string{program}, args...)
	variables, ok := ctx.Value(environmentKey{}).([]string)
	if !ok {
		return argv
	}
	// Without the shell, env would read a path that contains "=" as one more variable.
	return slices.Concat([]string{"/usr/bin/env", "--"}, variables, []string{"/bin/sh", "-c", `exec "$0" "$@"`}, argv)
}
