package cli

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// hostArguments describes a command that takes the names of hosts after its own arguments, in place of --select.
type hostArguments struct {
	// own is the number of its own arguments.
	own     int
	example string
	// isOwn is set if it may have more of its own. It reports whether a name has that meaning, which wins over a host.
	isOwn func(cmd *cobra.Command, name string) bool
}

var takesHosts = map[string]hostArguments{
	"afloat cve explain":  {own: 1, example: "CVE-2026-46333 web-1"},
	"afloat cve export":   {example: "web-1"},
	"afloat cve exposure": {own: 1, example: "CVE-2026-46333 web-1"},
	"afloat cve fix":      {example: "CVE-2026-46333 web-1 --key publisher -o fix.afloat", isOwn: isAdvisory},
	"afloat cve list":     {example: "web-1"},
	"afloat cve shield":   {example: "web-1"},
	"afloat fix":          {own: 1, example: "openssl web-1 web-2"},
	"afloat host list":    {example: "web-1 web-2"},
	"afloat host mode":    {own: 1, example: "act web-1"},
	"afloat installed":    {own: 1, example: "openssl web-1"},
	"afloat need accept":  {own: 1, example: `openssl web-1 --reason "not reachable" --until 30d`},
	"afloat need list":    {own: 1, example: "openssl web-1"},
	"afloat report":       {example: "web-1"},
	"afloat unblock":      {own: 1, example: "sudo web-1", isOwn: mayBeBlocked},
	"afloat undo":         {own: 1, example: "sudo web-1"},
	"afloat updates":      {example: "web-1"},
}

// acceptHostArguments applies takesHosts to the commands below parent, also under their older names.
func acceptHostArguments(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if h, ok := takesHosts[current(cmd).CommandPath()]; ok {
			h.addTo(cmd)
		}
		acceptHostArguments(cmd)
	}
}

func (h hostArguments) addTo(cmd *cobra.Command) {
	words, _, _ := strings.Cut(cmd.Use, " -")
	cmd.Use = words + " [HOST...]" + cmd.Use[len(words):]
	cmd.Example += "\n  " + current(cmd).CommandPath() + " " + h.example
	if validate := cmd.Args; validate != nil && h.isOwn == nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && resemblesSubcommand(cmd, args[0]) {
				return validate(cmd, args)
			}
			return validate(cmd, args[:min(len(args), h.own)])
		}
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		own := h.countOwn(cmd, args)
		if err := selectHosts(cmd, args[own:]); err != nil {
			return err
		}
		return run(cmd, args[:own])
	}
}

func (h hostArguments) countOwn(cmd *cobra.Command, args []string) int {
	n := len(args)
	if h.isOwn == nil {
		return min(n, h.own)
	}
	for n > h.own && !h.isOwn(cmd, args[n-1]) && mayBeHost(cmd, args[n-1]) {
		n--
	}
	return n
}

// selectHosts puts the named hosts into the command's --host or --select.
func selectHosts(cmd *cobra.Command, names []string) error {
	if len(names) == 0 {
		return nil
	}
	flags := cmd.Flags()
	f := flags.Lookup("select")
	selector, err := cmdutil.WithHosts(cmd.Context(), clientOf(cmd), f.Value.String(), names)
	if err != nil {
		return err
	}
	if flags.Lookup("host") != nil && len(names) == 1 && !f.Changed {
		err = flags.Set("host", names[0])
	} else {
		f.Changed, err = true, f.Value.(singleSelector).Value.Set(selector) // it includes the earlier value
	}
	return cmp.Or(err, cmd.ValidateFlagGroups())
}

func clientOf(cmd *cobra.Command) *api.Client { return cmdutil.Dial(cmd.Flag("socket").Value.String()) }

func resemblesSubcommand(cmd *cobra.Command, word string) bool {
	return slices.ContainsFunc(cmd.Commands(), func(sub *cobra.Command) bool { return nearest.DidYouMean(word, []string{sub.Name()}) != "" })
}

// mayBeHost reports whether the server does not deny that a host has the name. After any other
// error, such as an ambiguous name, selectHosts reports it.
func mayBeHost(cmd *cobra.Command, name string) bool {
	if name == "" {
		return false
	}
	_, err := clientOf(cmd).Host(cmd.Context(), name)
	refusal, refused := errors.AsType[*api.StatusError](err)
	return err == nil || refused && refusal.Status != http.StatusNotFound
}

func isAdvisory(_ *cobra.Command, name string) bool { return packages.IsAdvisoryID(name) }

// mayBeBlocked reports whether a name is that of a block, or of a package that a block may cover.
func mayBeBlocked(cmd *cobra.Command, name string) bool {
	c := clientOf(cmd)
	blocks, err := c.Blocks(cmd.Context())
	if err != nil || slices.ContainsFunc(blocks, func(b api.Block) bool { return name == b.Name || name == b.Package || name == b.Rollout }) {
		return true
	}
	pending, err := c.Updates(cmd.Context(), api.UpdateQuery{By: api.ByPackage, Match: name})
	return err != nil || slices.ContainsFunc(pending.Packages, func(p api.PendingPackage) bool { return p.Name == name })
}
