package cvecmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/cli/fleetcmd"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// shieldFlags are what `afloat shield` takes.
type shieldFlags struct {
	cves       cvesFlags
	only, file string
	modules    string
	days       int
	all, start bool
}

func NewShield() *cobra.Command {
	var f shieldFlags
	cmd := &cobra.Command{
		Use: "shield", Short: "Block unused kernel modules that have unfixed CVEs", GroupID: "fleet", Args: cobra.NoArgs,
		Long: `Block kernel modules that have unfixed CVEs, that unprivileged users can load, and that no
selected host has used recently. Such a block is called a shield.

By default, the command changes nothing. It lists the modules that can be blocked, the modules
that depend on them, and the current blocks. --start starts a rollout, beginning with a canary.
--policy writes the rollout's policy to a file instead.

Only most modules under net/, and algif_aead, algif_rng, crypto_user, n_gsm and n_hdlc, can be
blocked. Each host also refuses to block a module that:
  - is loaded, or was loaded within --days; a host with a shorter history blocks nothing
  - is needed by a driver, or by another module that was loaded within --days
  - has soft dependencies or its own install line, because modprobe would ignore the rule

A host writes "install NAME /bin/false" to /etc/modprobe.d/00-afloat-shield.conf. If its health
checks then fail, it removes the block. A host in observe mode, or stopped, changes no blocks.

A block is removed when the host runs the fix, according to the CVE data on the server
("afloat cve update --send"). It returns if the fix is reverted and the module is still unused.
A rollout with "until: fixed" does not start if that data has no CVE in the module.
To remove the blocks of a rollout, run "afloat rollout revert". To remove all blocks from one
host, run "afloat-agent unshield" on that host.`,
		Example: "  afloat cve shield --select env=prod\n  afloat cve shield --cve CVE-2026-68320 --days 7 --start",
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.cves.socket = cmdutil.ServerFlag(cmd)
	output.AddWideFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.cves.sel, "select", "", "only hosts whose labels match, for example env=prod,service!=db")
	flags.StringVar(&f.cves.data, "data", "", dataUsage)
	flags.StringVar(&f.only, "cve", "", "block only the modules of this CVE, until it is fixed")
	flags.StringVar(&f.modules, "module", "", "block these modules, separated by commas, until --cve is fixed or else until you revert the rollout")
	flags.IntVar(&f.days, "days", shield.DefaultDays, "number of days that a module must have been unused; 0 requires only that it is not loaded now")
	flags.BoolVar(&f.all, "all", false, "also list the modules that cannot be blocked, with the reason")
	flags.BoolVar(&f.start, "start", false, "start the rollout with the default waves")
	flags.StringVar(&f.file, "policy", "", "write the rollout's policy to this file instead of starting it")
	cmd.MarkFlagsMutuallyExclusive("start", "policy")
	return cmd
}

// shieldPlan is what could be blocked, and what is.
type shieldPlan struct {
	Date    time.Time       `json:"date"`
	Block   []cve.Candidate `json:"block"`
	Kept    []cve.Candidate `json:"kept"`
	InForce map[string]int  `json:"in_force"`          // on how many hosts
	Rollout *api.Rollout    `json:"rollout,omitempty"` // that --start has started
}

func (f *shieldFlags) run(cmd *cobra.Command) error {
	if f.days < 0 || f.days > shield.MaxDays {
		return cmdutil.WithHint(fmt.Errorf("invalid --days value %d", f.days), "--days takes 0 to %d", shield.MaxDays)
	}
	named, err := f.named(cmd)
	if err != nil {
		return err
	}
	d, err := f.cves.read(cmd)
	if errors.Is(err, errNoData) && named != nil && f.only == "" {
		d = &cve.Data{} // each host checks whether it may block the modules
	} else if err != nil {
		return err
	}
	f.only = strings.ToUpper(f.only)
	if _, known := d.Find(cve.ID(f.only)); f.only != "" && !known {
		return cmdutil.WithHint(fmt.Errorf("%q not found among the kernel CVEs (%s)", f.only, d.Dated(time.Now())), `run "afloat cve update" for newer data`)
	}
	groups, err := f.cves.groups(cmd)
	if err != nil {
		return err
	}
	if len(groups) == 0 {
		return errNoHosts()
	}
	hosts, err := cmdutil.Dial(*f.cves.socket).Hosts(cmd.Context(), f.cves.sel)
	if err != nil {
		return err
	}
	candidates := d.Candidates(groups, cve.ID(f.only))
	if named != nil {
		candidates = d.NamedCandidates(groups, cve.ID(f.only), named)
	}
	p := planShield(candidates, hosts, f.days)
	p.Date = d.Date
	if f.start || f.file != "" {
		err = f.order(cmd, &p)
	}
	if err := cmp.Or(f.show(cmd, p, d), err); err != nil {
		return err
	}
	switch {
	case p.Rollout != nil:
		return fleetcmd.TellStarted(cmd.ErrOrStderr(), *p.Rollout)
	case f.file != "":
		fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s; to start the rollout, run \"afloat rollout start %s\"\n", f.file, f.file)
	}
	return nil
}

// named returns the modules of --module, or nil without that flag.
func (f *shieldFlags) named(cmd *cobra.Command) ([]string, error) {
	if !cmd.Flags().Changed("module") {
		return nil, nil
	}
	names, err := shield.ParseModules(f.modules)
	if err != nil {
		return nil, fmt.Errorf("--module: %w", err)
	}
	return names, nil
}

func planShield(all []cve.Candidate, hosts []api.Host, days int) shieldPlan {
	p := shieldPlan{Block: []cve.Candidate{}, Kept: []cve.Candidate{}, InForce: map[string]int{}}
	for _, c := range all {
		if c.Kept = cmp.Or(c.Kept, userOf(c.Module, hosts, days)); c.Kept == "" && len(p.Block) == shield.MaxModules {
			c.Kept = fmt.Sprintf("left for the next rollout (limit: %d modules per rollout)", shield.MaxModules)
		}
		if c.Kept == "" {
			p.Block = append(p.Block, c)
		} else {
			p.Kept = append(p.Kept, c)
		}
	}
	for _, h := range hosts {
		for _, m := range shieldOf(h).Blocks() {
			p.InForce[m]++
		}
	}
	return p
}

func shieldOf(h api.Host) *wire.Shield {
	if h.Report == nil {
		return nil
	}
	return (*wire.Shield)(h.Report.Shield)
}

// userOf names a host that uses a module, or may; "" for none.
func userOf(module string, hosts []api.Host, days int) string {
	for _, h := range hosts {
		if err := shieldOf(h).Unused(days, module); err != nil && h.Labels[enrol.LabelLockGroup] == "" {
			return fmt.Sprintf("%s: %v", h.Name, err)
		}
	}
	return ""
}

func (f *shieldFlags) show(cmd *cobra.Command, p shieldPlan, d *cve.Data) error {
	t, rows := cmdutil.Table{Head: []string{"MODULE", "CVES", "MAX SCORE", "ALSO BLOCKS", "ACTION"}}, p.Block
	if f.all || f.only != "" || f.modules != "" {
		rows = slices.Concat(rows, p.Kept)
	} else if len(rows) == 0 { // the worst say why
		rows = p.Kept[:min(10, len(p.Kept))]
	}
	for _, c := range rows {
		action := "block"
		if c.Kept != "" {
			action = "skip: " + c.Kept
		}
		t.Add(c.Module, fmt.Sprint(len(c.CVEs)), cve.ScoreText(c.Score), cmp.Or(humanize.List(c.Breaks, 4, len(c.Breaks)), "-"), action)
	}
	if err := cmdutil.Write(cmd, p, t); err != nil || output.Structured(cmd) {
		return err
	}
	w := cmd.OutOrStdout()
	if len(p.Block) == shield.MaxModules {
		fmt.Fprintf(w, "\na rollout can block up to %d modules; run this command again after it completes\n", shield.MaxModules)
	}
	dated := d.Dated(time.Now())
	if d.Date.IsZero() {
		dated = "no CVE data"
	}
	fmt.Fprintf(w, "\n%s to block, %d skipped (--all shows why); %s\n", humanize.Count(len(p.Block), "module"), len(p.Kept), dated)
	if f.only != "" && len(rows) == 0 {
		fmt.Fprintf(w, "blocking a module would not mitigate this CVE; run \"afloat cve explain %s\" for details\n", f.only)
	}
	var blocked []string
	for m, n := range p.InForce {
		blocked = append(blocked, m+" on "+humanize.Count(n, "host"))
	}
	slices.Sort(blocked)
	_, err := fmt.Fprintf(w, "currently blocked: %s\n", cmp.Or(strings.Join(blocked, ", "), "none"))
	return err
}

// order starts the rollout, or writes its policy.
func (f *shieldFlags) order(cmd *cobra.Command, p *shieldPlan) error {
	if len(p.Block) == 0 {
		return cmdutil.WithHint(errors.New("no modules can be blocked"), `lower --days (0 needs no history, only that the module is not loaded now), or exclude hosts with --select; "afloat cve shield --all" shows why each module is skipped`)
	}
	var names []string
	for _, c := range p.Block {
		names = append(names, c.Module)
	}
	text := fmt.Sprintf("name: shield\ntarget:\n  shield: %q\n", strings.Join(names, ","))
	if f.only != "" || f.modules == "" { // the CVE data cannot tell when an unnamed bug is fixed
		text += fmt.Sprintf("  until: %s\n", cmp.Or(f.only, shield.UntilFixed))
	}
	text += fmt.Sprintf("  unused: %dd\n", f.days)
	if strings.TrimSpace(f.cves.sel) != "" {
		text += fmt.Sprintf("select: %q\n", f.cves.sel)
	}
	if !f.start {
		if err := os.WriteFile(f.file, []byte(text), 0o644); err != nil {
			return fmt.Errorf("write policy: %w", err)
		}
		return nil
	}
	r, err := cmdutil.Dial(*f.cves.socket).StartRollout(cmd.Context(), api.StartRolloutRequest{Policy: text})
	if err != nil {
		return err
	}
	p.Rollout = &r
	return nil
}
