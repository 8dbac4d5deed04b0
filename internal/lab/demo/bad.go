package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// goodPolicy: one canary, then everybody. Soaks are short because this is a demo.
func goodPolicy() string {
	return policyFor(goodName, "10s")
}

// badPolicy soaks the canary long enough for its first user to come by.
func badPolicy() string {
	return policyFor(badName, "10m")
}

func policyFor(name, soak string) string {
	return fmt.Sprintf(`name: %s
target: {live: %s}
waves:
  - {name: canary, size: 1, soak: %s}
  - {name: others, size: 100%%, soak: 5s}
budgets:
  - {name: service, unavailable: 1}   # change one host at a time
`, name, name, soak)
}

// rollout writes the policy to a file, starts it and returns its id.
func (p *play) rollout(ctx context.Context, text string) (string, error) {
	name, _, _ := strings.Cut(strings.TrimPrefix(text, "name: "), "\n")
	file := p.file(name + ".yaml")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return "", fmt.Errorf("write policy: %w", err)
	}
	if err := p.run(ctx, "rollout", "start", name+".yaml"); err != nil {
		return "", err
	}
	all, err := p.client().Rollouts(ctx)
	if err != nil {
		return "", err
	}
	for _, r := range slices.Backward(all) {
		if r.Name == name {
			return r.ID, nil
		}
	}
	return "", fmt.Errorf("rollout %s not found", name)
}

// badFix rolls out a patch that oopses when somebody uses it, uses it on the
// canary, and watches the rollout stop and take it off again by itself.
func (p *play) badFix(ctx context.Context) error {
	p.step("Roll out the faulty patch", "This rollout has the same waves and a longer soak. The patch loads cleanly, so its bug is hidden at first.")
	digest, module, err := p.inspect(ctx, p.file(badName+".afloat"))
	if err != nil {
		return err
	}
	id, err := p.rollout(ctx, badPolicy())
	if err != nil {
		return err
	}
	canary, err := p.waitRunning(ctx, digest)
	if err != nil {
		return err
	}
	if p.Break == BreakRevert {
		p.say("(--break revert: stopping the agent on %s, so that it cannot revert)", canary.Name)
		if _, err := canary.Run(ctx, "touch", "/etc/afloat/stop"); err != nil {
			return err
		}
	}
	p.say("The canary, %s, now has the patch. Trigger the bug there: the kernel kills the process that opens the file.", canary.Name)
	if err := p.fails(ctx, "lab", "exec", "--dir", labDir, canary.Name, "--", "head", "-c1", "/proc/kmsg"); err != nil {
		return err
	}
	watch, cancel := context.WithTimeout(ctx, p.Patience)
	defer cancel()
	// The exit code of watch tells of a rollout that did not end well; so it must here.
	if err := p.fails(watch, "rollout", "watch", id); err != nil {
		p.say("%v", err)
	}
	return p.judgeBad(ctx, id, module)
}

// inspect asks what a bundle holds.
func (p *play) inspect(ctx context.Context, file string) (bundle.Digest, string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return "", "", fmt.Errorf("read bundle: %w", err)
	}
	b, err := bundle.Decode(data)
	if err != nil {
		return "", "", err
	}
	return bundle.DigestOf(data), b.Manifest.Module, nil
}

// waitRunning waits until a host says that it runs the bundle.
func (p *play) waitRunning(ctx context.Context, digest bundle.Digest) (*lab.Host, error) {
	var name string
	err := until(ctx, p.slow.stretch(2*time.Minute), "the canary to apply the patch", func() (bool, error) {
		if err := p.refreshHosts(ctx); err != nil {
			return false, err
		}
		var reasons error // shown after a timeout
		for _, h := range p.hosts {
			if runs(h, digest) && h.Report.Phase == "applied" {
				name = h.Name
			} else if h.Report != nil && h.Report.Reason != "" {
				reasons = errors.Join(reasons, fmt.Errorf("%s: %s", h.Name, h.Report.Reason))
			}
		}
		return name != "", reasons
	})
	if err != nil {
		return nil, err
	}
	return p.lab.Host(name)
}

func runs(h api.Host, digest bundle.Digest) bool {
	if h.Report == nil {
		return false
	}
	for _, l := range h.Report.Live {
		if l.Bundle == api.Digest(digest) && l.Enabled {
			return true
		}
	}
	return false
}

// judgeBad asks the kernels, not the server: their own logs say who ever
// enabled the module, their sysfs who still has it, /proc/version whether the
// earlier fix is back.
func (p *play) judgeBad(ctx context.Context, id, module string) error {
	var still, lost []string
	p.result.Exposed = 0
	for _, h := range p.lab.Hosts() {
		log, err := h.ConsoleLog()
		if err != nil {
			return err
		}
		if strings.Contains(log, "enabling patch '"+module+"'") {
			p.result.Exposed++
		}
		has, err := h.Exec(ctx, "test", "-e", "/sys/kernel/livepatch/"+module) // its module stays until the next boot
		if err != nil {
			return err
		}
		if has.Code == 0 {
			still = append(still, h.Name)
		}
		version, err := h.Run(ctx, "cat", "/proc/version")
		if err != nil {
			return err
		}
		if !strings.Contains(version, proofLine) {
			lost = append(lost, h.Name)
		}
	}
	r, err := p.client().Rollout(ctx, id)
	if err != nil {
		return err
	}
	switch {
	case len(still) > 0:
		p.result.BadPatch = "loaded-on-" + strings.Join(still, "+")
	case len(lost) > 0:
		p.result.BadPatch = "fix-lost-on-" + strings.Join(lost, "+")
	case r.State != "reverted":
		p.result.BadPatch = "rollout-" + string(r.State)
	default:
		p.result.BadPatch = "reverted"
		p.shown("afloat detected the oops and reverted the faulty patch by itself.\n   It reached %d of %d hosts, and every host runs the good patch again.", p.result.Exposed, p.Hosts)
	}
	return nil
}

// applyP50 is the median time that the hosts took to load and switch over.
func applyP50(hosts []api.Host) time.Duration {
	var took []int64
	for _, h := range hosts {
		if h.Report != nil && h.Report.ApplyMS > 0 {
			took = append(took, h.Report.ApplyMS)
		}
	}
	if len(took) == 0 {
		return 0
	}
	slices.Sort(took)
	return time.Duration(took[(len(took)-1)/2]) * time.Millisecond
}

func (p *play) file(name string) string { return filepath.Join(p.Dir, name) }
