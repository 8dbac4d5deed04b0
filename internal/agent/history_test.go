package agent_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// withDpkg lets the agent list the host's packages.
func (p *packageHost) withDpkg() *packageHost {
	must(p.t, errors.Join(p.writeStatus(), os.MkdirAll(filepath.Join(p.root, "usr/bin"), 0o755), os.WriteFile(filepath.Join(p.root, "usr/bin/apt-get"), []byte("#"), 0o644)))
	adjust := p.adjust
	p.adjust = func(o *agent.Options) {
		adjust(o)
		o.Packages.Ask = func(_ context.Context, program string, args ...string) (text string, _ error) {
			if program != "dpkg-query" || args[0] != "--show" {
				return "", errors.ErrUnsupported
			}
			p.with(func() {
				for name, version := range p.installed {
					text += fmt.Sprintf("%s\tamd64\t%s\t%s\tinstalled\n", name, version, name)
				}
			})
			return text + "removed\tall\t1\tremoved\tconfig-files\n", nil
		}
	}
	return p
}

func (p *packageHost) hasHistory(want ...string) {
	p.t.Helper()
	h, err := agent.ReadHistory(p.folder.State)
	must(p.t, err)
	var got []string
	for _, c := range h.Log.Changes {
		words := []string{fmt.Sprint(c.Generation), string(c.Outcome)}
		for _, x := range c.Items {
			if words = append(words, fmt.Sprintf("%s:%s>%s", x.Name, x.From, x.To)); x.Undo {
				words = append(words, "(undo)")
			}
		}
		got = append(got, strings.Join(slices.Concat(words, c.Restarted, slices.Repeat([]string{"reboot"}, c.Reboots)), " "))
	}
	if !slices.Equal(got, want) {
		p.t.Errorf("the history is %q, want %q", got, want)
	}
}

func TestHistoryHasAttemptsRevertsAndChangesByHand(t *testing.T) {
	p := newPackageHost(t).withDpkg()
	p.start()
	p.order(1, false, packages.ThenRestart, pkg("web", failsToStart))
	p.wait(wire.PhaseFailed, 1, "has failed")
	p.with(func() {
		p.installed["vim"] = "9"
		must(t, p.writeStatus())
	})
	p.order(2, false, packages.ThenRestart, web2)
	p.done(2)
	p.order(3, true, packages.ThenRestart, web2)
	p.done(3)
	p.hasHistory("1 failed web:1>2-fails web:2-fails>1 (undo) web.service", "0 observed vim:>9", "2 applied web:1>2 web.service", "3 reverted web:2>1 (undo) web.service")
}

// recordedOnce checks that the first order has installed a version of web, and has left one.
func (p *packageHost) recordedOnce(installed, left string) {
	p.t.Helper()
	h, err := agent.ReadHistory(p.folder.State)
	must(p.t, err)
	var got []string
	for _, c := range h.Log.Changes {
		for _, x := range c.Items {
			if x.Name == "web" && c.Generation == 1 {
				got = append(got, x.To)
			}
		}
	}
	if want := slices.Compact([]string{installed, left}); !slices.Equal(got, want) {
		p.t.Errorf("the history has the versions %q, want %q: %+v", got, want, h.Log.Changes)
	}
}
