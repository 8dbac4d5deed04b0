package policy

import (
	"regexp"
	"strings"
)

// These patterns accept the names that agents do.
var (
	unitName   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,200}\.(service|socket|timer|path)$`)
	buildName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.+~-]{0,200}$`)
	kernelName = regexp.MustCompile(`^[0-9][A-Za-z0-9_.+~:^-]*$`)
)

// runnable refuses a target that no host could carry out. Stored policies are not checked.
func (p *Policy) runnable(d *document) error {
	t := d.Target
	for _, kernel := range []text{t.Kernel, d.FallbackKernel, d.Debt.Kernel} {
		if kernel.s != "" && !kernelName.MatchString(kernel.s) {
			return kernel.errorf("kernel %q: want one release or package version, such as 6.1.0-56-amd64 or 6.1.192-2", kernel.s)
		}
	}
	switch p.Target.Action {
	case Restart:
		return checkUnit(t.Restart)
	case Module:
		for _, build := range []text{t.Module, t.From} {
			if build.s != "" && !buildName.MatchString(build.s) {
				return build.errorf("module %q: want the name of one build, without a directory: letters, digits and _ . + ~ -", build.s)
			}
		}
	}
	return nil
}

func checkUnit(unit text) error {
	switch stem := unit.s[:max(0, strings.LastIndexByte(unit.s, '.'))]; {
	case strings.Contains(unit.s, ","):
		return unit.errorf("restart %q: a rollout restarts one unit; write a policy for each", unit.s)
	case !unitName.MatchString(unit.s):
		return unit.errorf("restart %q: want the name of one systemd unit, without a directory or wildcard, such as app.service", unit.s)
	case strings.Index(stem, "@") == len(stem)-1:
		return unit.errorf("restart %q: a template cannot be restarted; name an instance after the @", unit.s)
	}
	return nil
}
