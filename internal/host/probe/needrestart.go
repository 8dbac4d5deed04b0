package probe

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/restart"
)

var needrestartFiles = []string{"etc/needrestart/needrestart.conf", "etc/needrestart/conf.d/*.conf"}

// readOverrides prints the units that needrestart's configuration, which is Perl code, exempts. It
// evaluates the main file, which includes conf.d, and then conf.d alone.
const readOverrides = `my ($dir, @units) = @ARGV;
for my $from (["main", grep { -e } "$dir/needrestart.conf"], ["local", sort glob "$dir/conf.d/*.conf"]) {
	my ($name, @files) = @$from;
	our %nrconf = (blacklist_rc => [], override_rc => {});
	for my $file (@files) { eval do { local (@ARGV, $/) = $file; <> }; die "$file: $@" if $@ }
	my @never = (@{$nrconf{blacklist_rc}}, grep { !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}});
	for my $unit (@units) { print "$name $unit\n" if grep { $unit =~ /$_/ } @never }
}`

// shippedOverride matches what needrestart exempts as distributions ship it, beyond afloat's own defaults.
var shippedOverride = lazy.Regexp(`^(network|bluetooth|dbus|docker|libvirt|lxc|bird|frr|tinc|[a-z]+swan|zfs-fuse|mythtv-|cron-|google-|cloud-|nodm|slim|wdm|[gklx]dm|openvpn|wpa_supplicant|NetworkManager)`)

// needrestartCache has needrestart's verdict on each unit that it was asked about, until its files change.
type needrestartCache struct {
	stamp    string
	verdicts map[string]reason.Code
}

// of returns why needrestart exempts each of some units, or "".
func (c *needrestartCache) of(ctx context.Context, h *Host, units []string) (map[string]reason.Code, error) {
	stamp := Stamp(h.Root, needrestartFiles)
	if stamp == "" || !h.has("usr/bin/perl") {
		return nil, nil
	}
	unknown := func(unit string) bool { _, known := c.verdicts[unit]; return !known }
	if stamp == c.stamp && !slices.ContainsFunc(units, unknown) {
		return c.verdicts, nil
	}
	text, err := h.Ask(ctx, "/usr/bin/perl", append([]string{"-e", readOverrides, "--", filepath.Join(h.Root, "etc/needrestart")}, units...)...)
	if err != nil {
		return nil, fmt.Errorf("read needrestart's overrides: %w", err)
	}
	c.stamp, c.verdicts = stamp, map[string]reason.Code{}
	for _, unit := range units {
		c.verdicts[unit] = ""
	}
	for line := range strings.Lines(text) {
		switch from, unit, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case from == "main" && (restart.Default(unit) != "" || shippedOverride().MatchString(unit)):
			c.verdicts[unit] = reason.RestartUnsafe
		case from == "main", from == "local":
			c.verdicts[unit] = reason.RestartNeedrestart
		}
	}
	return c.verdicts, nil
}
