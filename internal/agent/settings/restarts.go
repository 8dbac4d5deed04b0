package settings

import (
	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Restarts reads the host's restart rules again, so that a change applies without a restart of the agent.
func (s *Settings) Restarts() (restart.Rules, error) {
	now, err := s.reread()
	if err != nil {
		return restart.Rules{}, err
	}
	rules := now.restarts
	rules.Excluded = now.Standalone.Exclude.Strings()
	return rules, nil
}

// Revision returns a value that is another one once a change of agent.yaml has been read. It reads nothing itself.
func (s *Settings) Revision() *Settings { return s.latest.Load() }

func (s *Settings) readRestarts(n *syntax.Node) error {
	r := &s.restarts
	err := n.EachField(map[string]func(*syntax.Node) error{
		"never":  func(v *syntax.Node) error { return readPatterns(v, &r.Never, restart.CheckUnit) },
		"always": func(v *syntax.Node) error { return v.EachItem(s.readTrigger) },
	})
	if err != nil {
		return err
	}
	return errorAt(n, r.Validate())
}

func (s *Settings) readTrigger(n *syntax.Node) error {
	var t restart.Trigger
	if n.Kind == syntax.Scalar {
		return n.Errorf("expected an entry such as {unit: %s}, with an optional list of packages", n.Text)
	}
	err := n.EachField(map[string]func(*syntax.Node) error{
		"unit":     func(v *syntax.Node) (err error) { t.Unit, err = readPattern(v, restart.CheckUnit); return err },
		"packages": func(v *syntax.Node) error { return readPatterns(v, &t.Packages, restart.CheckPackage) },
	})
	if err == nil && t.Unit == "" {
		return n.Errorf("an entry of restarts.always needs a unit")
	}
	for _, entry := range t.Packages {
		s.doubt(n, pattern.Warning(pattern.TriggerKey, entry))
	}
	s.restarts.Always = append(s.restarts.Always, t)
	return err
}

func readPattern(n *syntax.Node, check func(string) error) (string, error) {
	if err := n.Want(syntax.Scalar); err != nil {
		return "", err
	}
	if err := check(n.Text); err != nil {
		return "", n.Errorf("%.80q: %v", n.Text, err)
	}
	return n.Text, nil
}

func readPatterns(n *syntax.Node, into *[]string, check func(string) error) error {
	return n.EachItem(func(item *syntax.Node) error {
		entry, err := readPattern(item, check)
		*into = append(*into, entry)
		return err
	})
}
