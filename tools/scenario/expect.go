package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/api"
)

var expectations = map[string]statement{
	"versions":  {"NAME [PREFIX:VERSION:COUNT...]", 1, many, (*runner).expectVersions},
	"hosts":     {"FACT [PREFIX:VALUE:COUNT...]", 1, many, (*runner).expectHosts},
	"silenced":  {"[HOST...]", 0, many, (*runner).expectSilenced},
	"paged":     {"[HOST...]", 0, many, (*runner).expectPaged},
	"exit":      {"CODE", 1, 1, (*runner).expectExit},
	"output":    {"REGEXP", 1, many, func(r *runner, _ context.Context, l line) error { return r.expectOutput(l, true) }},
	"no-output": {"REGEXP", 1, many, func(r *runner, _ context.Context, l line) error { return r.expectOutput(l, false) }},
	"status":    {"ok|CODE...", 1, many, (*runner).expectStatus},
	"items":     {"CODE...", 1, many, (*runner).expectItems},
	"raised":    {"KIND", 1, 1, (*runner).expectRaised},
	"ended":     {"KIND", 1, 1, (*runner).expectEnded},
	"weekly":    {"LEVEL LEAST MOST", 3, 3, (*runner).expectWeekly},
	"rollout":   {"ID STATE [CODE]", 2, 3, (*runner).expectRollout},
	"policy":    {"NAME STATE [CODE]", 2, 3, (*runner).expectPolicy},
}

// fail records an unmet expectation.
func (r *runner) fail(format string, args ...any) error {
	text := fmt.Sprintf("line %d: %s", r.line, fmt.Sprintf(format, args...))
	r.unmet = append(r.unmet, text)
	return r.say("FAILED " + text)
}

// compare fails unless two lists have the same words, in any order.
func (r *runner) compare(what string, got, want []string) error {
	words := func(all []string) string { return strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), " ") }
	if words(got) == words(want) {
		return nil
	}
	return r.fail("%s: got %q, want %q", what, words(got), words(want))
}

func (r *runner) expectVersions(_ context.Context, l line) error {
	return r.compareCounts("versions of "+l.args[0], r.countVersions(l.args[0]), l.args[1:])
}

func (r *runner) compareCounts(what string, count map[string]int, want []string) error {
	var got []string
	for key, n := range count {
		got = append(got, fmt.Sprint(key, ":", n))
	}
	return r.compare(what, got, want)
}

func (r *runner) expectExit(_ context.Context, l line) error {
	if _, err := strconv.ParseUint(l.text, 10, 8); err != nil {
		return fmt.Errorf("%q is not an exit code", l.text)
	}
	return r.compare("exit code", []string{strconv.Itoa(r.exit)}, l.args)
}

func (r *runner) expectOutput(l line, matches bool) error {
	pattern, err := regexp.Compile("(?m)" + l.text)
	switch {
	case err != nil || pattern.MatchString(r.output) == matches:
		return err
	case matches:
		return r.fail("the output does not match %s", l.text)
	}
	return r.fail("the output matches %s", l.text)
}

// status returns the attention items of "afloat status".
func (w *world) status(ctx context.Context) (items []api.Alert, err error) {
	err = w.operate(ctx, func() error {
		overview, err := w.server.client.Overview(ctx)
		items = overview.Needs
		return err
	})
	return items, err
}

func (r *runner) expectStatus(ctx context.Context, l line) error {
	items, err := r.status(ctx)
	if err != nil {
		return err
	}
	var codes []string
	for _, item := range items {
		codes = append(codes, cmp.Or(item.Code, "no-code"))
	}
	if len(items) == 0 {
		codes = []string{"ok"}
	}
	return r.compare("status", codes, l.args)
}

// expectItems checks the number of the status's items, and the codes of the alerts that lead them.
func (r *runner) expectItems(ctx context.Context, l line) error {
	return r.operate(ctx, func() error {
		overview, err := r.server.client.Overview(ctx)
		if err != nil {
			return err
		}
		codes := []string{strconv.Itoa(len(overview.Items))}
		for _, item := range overview.Items {
			codes = append(codes, item.Code)
		}
		return r.compare("items", codes, append(l.args, strconv.Itoa(len(l.args))))
	})
}

// compareState checks the state, and the code if the line has one.
func (r *runner) compareState(what, state, code string, l line) error {
	return r.compare(what+" "+l.args[0], []string{state, code}[:len(l.args)-1], l.args[1:])
}

func (r *runner) expectRollout(ctx context.Context, l line) error {
	return r.operate(ctx, func() error {
		rollout, err := r.server.client.RolloutStatus(ctx, l.args[0])
		if err != nil {
			return r.fail("rollout %s: %v", l.args[0], err)
		}
		return r.compareState("rollout", string(rollout.State), rollout.Code, l)
	})
}

func (r *runner) expectPolicy(ctx context.Context, l line) error {
	return r.operate(ctx, func() error {
		policy, err := r.server.client.Policy(ctx, l.args[0])
		if err != nil {
			return r.fail("policy %s: %v", l.args[0], err)
		}
		return r.compareState("policy", policy.State, policy.Code, l)
	})
}
