package policy

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/base/syntax"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// rawTarget holds the values below target. Its keys are those of targetKeys.
type rawTarget map[string]rawValue

// rawValue is a single value or a list. The text of a list is its sorted items, joined by commas.
type rawValue struct {
	text
	items []text
}

// maxItems limits a list below target.
const maxItems = 200

// values returns the items of a list, or else the single value.
func (v rawValue) values() []text {
	if v.items != nil {
		return v.items
	}
	return []text{v.text}
}

// UnmarshalNode implements syntax.Unmarshaler.
func (v *rawValue) UnmarshalNode(n *syntax.Node) error {
	if n.Kind != syntax.List {
		return v.text.UnmarshalNode(n)
	}
	v.at = &n.Position
	return cmp.Or(syntax.Decode(n, &v.items), v.join())
}

func (v *rawValue) join() error {
	if len(v.items) == 0 || len(v.items) > maxItems {
		return v.errorf("expected a list of 1 to %d entries", maxItems)
	}
	var all []string
	for _, item := range v.items {
		all = append(all, item.s)
	}
	slices.Sort(all)
	v.s = strings.Join(slices.Compact(all), ",")
	return nil
}

// targetKeys returns a key for each kind of action, then cve, then the options.
func targetKeys() (keys []Key) {
	for _, k := range wire.ActionKinds() {
		if k.Key != "" {
			keys = append(keys, Key{Path: "target." + k.Key, Doc: k.Doc, OrList: k.List})
		}
	}
	return append(keys,
		Key{Path: "target.cve", Doc: "CVE to fix. For one in the kernel, each host gets a live patch, or else a shield, or else the 'fallback'. For one in a package, it gets the [update](../how-to/select-updates.md#fix-a-cve)"},
		Key{Path: "target.feed", Doc: "with 'live: latest': the feed whose newest bundle for each kernel is rolled out"},
		Key{Path: "target.level", Doc: "level of a 'vendor' to apply, such as '1-3.el9_4'. Default: the newest for each kernel when the rollout starts"},
		Key{Path: "target.until", Doc: "when to remove a 'shield': a CVE ID (once that CVE is fixed) or 'fixed' (once all known CVEs in the module are fixed). Default: only on revert"},
		Key{Path: "target.unused", Doc: "how long a module must have been unused before 'shield', 'cve' or 'feed' blocks it, in whole days. Default: '30d'"},
		Key{Path: "target.uptime", Doc: "with 'reboot: always': only hosts that have been up this long when the rollout starts, such as '30d'"},
		Key{Path: "target.sample", Doc: "with 'reboot: always': only a [random sample](../how-to/reboot-hosts.md#reboot-regularly) of the hosts, as a number or a share"},
		Key{Path: "target.from", Doc: "version that a revert of '" + strings.Join(takeFrom(), "' or '") + "' returns to"})
}

// takeFrom returns the keys of the kinds that revert to target.from.
func takeFrom() (keys []string) {
	for _, k := range wire.ActionKinds() {
		if k.Revert == wire.RevertToFrom {
			keys = append(keys, k.Key)
		}
	}
	return keys
}

// targetNames returns the names of those keys, which callers must not change.
var targetNames = sync.OnceValue(func() []string { return names(targetKeys()) })

// UnmarshalNode implements syntax.Unmarshaler.
func (r *rawTarget) UnmarshalNode(n *syntax.Node) error {
	known := targetNames()
	for _, f := range n.Fields {
		if !slices.Contains(known, f.Key) {
			return f.Unknown(slices.Sorted(slices.Values(known)))
		}
	}
	return syntax.Decode(n, (*map[string]rawValue)(r))
}

func (r rawTarget) read() (t Target, err error) {
	if r == nil {
		return t, errors.New("target is missing")
	}
	known := targetNames()
	for _, key := range slices.Sorted(maps.Keys(r)) { // the decoder of stored policies takes any key
		if !slices.Contains(known, key) {
			return t, r[key].errorf("unknown field %q", key)
		}
		if r[key].items != nil && !wire.KindByKey(key).List {
			return t, r[key].errorf("expected a single value, not a list")
		}
	}
	var at rawValue
	choices, found := known[:slices.Index(known, "cve")+1], 0
	for _, key := range choices {
		if r[key].s != "" {
			t.Action, at = Action(key), r[key]
			found++
		}
	}
	if found != 1 {
		return Target{}, at.errorf("target: expected exactly one of %s", strings.Join(choices, ", "))
	}
	if t.Name, t.From, t.Feed = at.s, r["from"].s, r["feed"].s; r["cve"].s != "" {
		t.Action = Live
	}
	if err := cmp.Or(r.readShield(&t), r.readSubset(&t)); err != nil {
		return Target{}, err
	}
	if t.Level = r["level"].s; t.Level != "" && t.Action != Vendor {
		return Target{}, r["level"].errorf("target.level applies only to vendor")
	}
	return t, t.check(at, r["from"].text)
}

// check keeps to names that can travel and stand on a host's command line.
func (t Target) check(at rawValue, from text) error {
	for _, item := range at.values() {
		if t.Action != Live && t.Action != Shield && !objectPattern().MatchString(item.s) {
			if id := strings.Join(strings.Fields(item.s), "-"); t.Action == Packages && packages.IsAdvisoryID(id) {
				return item.errorf("target %q: write %s, without spaces", item.s, id)
			}
			return item.malformed("target %q: expected 1 to 256 printable ASCII characters without spaces%s", item.s, listHint(item.s))
		}
	}
	switch {
	case t.Action == Live && !namePattern().MatchString(t.Name):
		return at.errorf("target %q: expected 1 to 64 letters, digits, dots, dashes or underscores", t.Name)
	case t.From == "":
		return nil
	case t.Action == Packages:
		return from.errorf(`target.from applies only to %s; to install what another policy has proven, write "packages: {from: staging}" beside target`, strings.Join(takeFrom(), " and "))
	case t.Kind().Revert != wire.RevertToFrom:
		return from.errorf("target.from applies only to %s", strings.Join(takeFrom(), " and "))
	case !objectPattern().MatchString(t.From):
		return from.errorf("target.from %q: expected 1 to 256 printable ASCII characters without spaces", t.From)
	}
	return nil
}

// runnable refuses a target that no host could carry out. Stored policies are not checked.
func (p *Policy) runnable(d *document) error {
	kind, key := p.Target.Kind(), string(p.Target.Action)
	var whole func(string) error
	if kind.Action == wire.ActionServices {
		whole = kind.CheckPayload
	}
	debtKernel := d.Debt.Kernel
	if p.Target.Feed != "" && debtKernel.s == wire.Installed {
		debtKernel = text{}
	}
	return cmp.Or(
		p.refuseUninstallable(d),
		checkEach(key, kind.CheckName, append(d.Target[key].values(), d.Target["from"].text)...),
		checkEach("level", vendors.CheckLevel, d.Target["level"].text),
		checkEach(key, whole, d.Target[key].text),
		checkEach("kernel", wire.CheckKernelName, d.FallbackKernel, debtKernel))
}

// checkEach applies an optional check to the values that are set.
func checkEach(what string, check func(string) error, values ...text) error {
	for _, v := range values {
		if v.s == "" || check == nil {
			continue
		}
		if err := check(v.s); err != nil {
			return v.errorf("%s %q: %v", what, v.s, err)
		}
	}
	return nil
}
