package query

import (
	"bytes"
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// redactedNote starts the text of a policy from which something was removed.
const redactedNote = "# Incomplete: checks, queries and hosts from outside your limit apply, but are not shown.\n"

// policyRedactor returns a function that hides what a policy's text has from outside the context's scope.
// Its results are for display, and must never be started.
func (s *Service) policyRedactor(ctx context.Context) (func(string) (string, error), error) {
	stored, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (texts []string, _ error) {
		for _, p := range f.State.Standing {
			texts = append(texts, p.Text)
		}
		return texts, nil
	})
	readable := scope.Readable{}
	for _, text := range stored {
		if doc, err := syntax.YAML([]byte(text)); err == nil && PolicyInScope(ctx, text) {
			readable.Add(doc)
		}
	}
	return func(text string) (string, error) { return s.redactPolicy(ctx, text, readable) }, err
}

// redactPolicy returns "" for a text that is empty, or that only an earlier release's parser can read.
func (s *Service) redactPolicy(ctx context.Context, text string, readable scope.Readable) (string, error) {
	doc, err := syntax.YAML([]byte(text))
	if err != nil || text == "" {
		return "", nil
	}
	whole := doc.Format()
	readable.Strip(doc)
	nodes := scope.SelectorsIn(doc)
	selectors := make([]scope.Selector, len(nodes))
	for i, n := range nodes {
		selectors[i].Select = n.Text
	}
	selectors, err = Redact(ctx, s, selectors)
	if err != nil {
		return "", err
	}
	for i, n := range nodes {
		n.Text = selectors[i].Select
	}
	shown := doc.Format()
	if bytes.Equal(shown, whole) {
		return string(shown), nil
	}
	return redactedNote + string(shown), nil
}

// RedactFix hides what the steps of a plan have taken over from outside the context's scope. It follows StartFix.
func (s *Service) RedactFix(ctx context.Context, p *api.FixPlan) error {
	if !scope.Of(ctx).Limited() {
		return nil
	}
	redact, err := s.policyRedactor(ctx)
	for i := 0; i < len(p.Steps) && err == nil; i++ {
		p.Steps[i].Policy, err = redact(p.Steps[i].Policy)
	}
	return err
}

// redactFixRecord is RedactFix for a started rollout.
func (s *Service) redactFixRecord(ctx context.Context, r *view.Record) error {
	if !scope.Of(ctx).Limited() {
		return nil
	}
	redact, err := s.policyRedactor(ctx)
	if err == nil {
		r.Source, err = redact(r.Source)
	}
	if err != nil {
		return err
	}
	hosts, err := Redact(ctx, s, scope.Selector{Select: r.Policy.Select.String()})
	if err != nil {
		return err
	}
	r.Policy = new(*r.Policy) // the engine uses the original
	r.Policy.Select, err = fleet.ParseSelector(hosts.Select)
	return err
}

// RedactLimits is RedactFix for the stored policies whose limits bind a plan.
func (s *Service) RedactLimits(ctx context.Context, texts map[string]string) (err error) {
	for name, text := range texts {
		if PolicyInScope(ctx, text) {
			continue
		}
		texts[name], err = s.redactPolicy(ctx, text, nil)
		if err != nil {
			return err
		}
		if texts[name] == "" {
			delete(texts, name)
		}
	}
	return nil
}
