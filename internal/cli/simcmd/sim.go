// Package simcmd holds the commands that plan and simulate rollouts.
package simcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/sim"
)

type simOptions struct {
	fleet   string
	hosts   int
	seed    uint64
	faults  []string
	horizon time.Duration
	svg     string
	takes   time.Duration

	forecast bool
}

func NewSim() *cobra.Command {
	var o simOptions
	cmd := &cobra.Command{
		Use: "sim POLICY.yaml", Short: "Simulate a rollout, with optional faults", GroupID: "fleet", Args: cobra.ExactArgs(1),
		Long: `Simulate the rollout of a policy on a virtual fleet, with the same decision code as the server and the agent.
No server is needed. The exit code is 3 if the rollout does not complete on every host.
A policy with a schedule runs until --horizon, with a new package version every two days. The summary and
the exit code then describe its last rollout.

Write a fault as NAME[:SHARE][@TIME][+DURATION][?SELECTOR]. SHARE is a fraction such as 2%, 0.02 or 1/50.
For down, cut and retires it can also be a count, such as 20hosts. TIME counts from the start of the rollout.
SELECTOR limits the fault to hosts with matching labels.

Faults:
` + faultHelp(),
		Example: `  afloat rollout sim ext4.yaml --hosts 1000 --seed 7 --fault crash-on-apply:1/1000
  afloat rollout sim ext4.yaml --fleet fleet.yaml --fault 'down@40m+30m?rack=r1' --svg run.svg`,
		RunE: func(cmd *cobra.Command, args []string) error { return runSim(cmd, args[0], o) },
	}
	f := cmd.Flags()
	f.StringVar(&o.fleet, "fleet", "", "YAML file that describes the simulated fleet")
	f.IntVar(&o.hosts, "hosts", 1000, "number of hosts to generate if --fleet is not set")
	f.Uint64Var(&o.seed, "seed", 1, "random seed; the same seed repeats the same run")
	f.StringArrayVar(&o.faults, "fault", nil, "fault to inject; can be repeated")
	flags.DurationVar(f, &o.horizon, "horizon", 30*24*time.Hour, "maximum simulated time")
	output.AddJSONFlag(output.AddFlags(cmd), "print the whole result as JSON")
	f.StringVar(&o.svg, "svg", "", "write a chart of the run to this SVG file")
	f.BoolVar(&o.forecast, "forecast", false, "print only the forecast, which assumes no faults or delays")
	flags.DurationVar(f, &o.takes, "takes", 0, "time per host in the forecast (default: from the fleet)")
	return cmd
}

func faultHelp() string {
	var lines []string
	for name, what := range sim.Faults() {
		lines = append(lines, fmt.Sprintf("  %-16s %s", name, what))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (o simOptions) virtualFleet() (sim.Fleet, error) {
	if o.fleet == "" {
		if o.hosts < 1 || o.hosts > sim.MaxHosts {
			return sim.Fleet{}, fmt.Errorf("cannot simulate %d hosts: expected 1 to %d", o.hosts, sim.MaxHosts)
		}
		return sim.Generated(o.hosts), nil
	}
	data, err := input.Bytes(o.fleet, input.MaxFleet)
	if err != nil {
		return sim.Fleet{}, fmt.Errorf("read fleet: %w", err)
	}
	return sim.ParseFleet(data)
}

func runSim(cmd *cobra.Command, file string, o simOptions) error {
	source, err := cmdutil.ReadPolicy(file)
	if err != nil {
		return err
	}
	if o.takes < 0 || o.horizon < 0 {
		return errors.New("--takes and --horizon cannot be negative")
	}
	fleet, err := o.virtualFleet()
	if err != nil {
		return err
	}
	source = fleet.WithWaves(source)
	p, err := policy.Parse(source)
	if err == nil && p.Target.CVE && p.Packages.Given() { // only a CVE in a package takes these options
		source = policy.ForPackageCVE(source)
		p, err = policy.Parse(source)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for _, warning := range fleet.Warnings(p) {
		fmt.Fprintln(cmd.ErrOrStderr(), warning)
	}
	work := fleet.Work(p.Target, o.takes)
	explain.KeepSample(p, work)
	foretold := explain.Ahead(p, work, sim.Started())
	if late := explain.FrozenDebt(p, work, foretold, sim.Started()); late != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", late)
	}
	if o.forecast {
		f := view.Ahead(p, work, sim.Started())
		return output.Print(cmd, f, func(w io.Writer) error { return printForecast(w, p, f) })
	}
	options := sim.Options{Policy: string(source), Fleet: fleet, Seed: o.seed, Horizon: o.horizon, Check: fleet.Size() <= 2000, Stop: cmd.Context().Done()}
	for _, s := range o.faults {
		f, err := sim.ParseFault(s)
		if err != nil {
			return cmdutil.WithHint(err, `run "afloat rollout sim --help" to list the faults`)
		}
		options.Faults = append(options.Faults, f)
	}
	res, err := sim.Run(options)
	if err != nil {
		return err
	}
	if err := o.draw(res); err != nil {
		return err
	}
	doc := struct {
		sim.Result
		Forecast explain.Forecast `json:"forecast"`
	}{res, foretold}
	if err := output.Print(cmd, doc, func(w io.Writer) error { return printSim(w, res, foretold) }); err != nil {
		return err
	}
	if len(res.Broken) > 0 {
		return cmdutil.WithHint(fmt.Errorf("the simulation found a bug in afloat: %s", res.Broken[0]), "report it with this command, which reproduces it: %s", sim.Replay(file, o.of(), options))
	}
	if state, why := ending(res); state != string(rollout.PhaseComplete) {
		return cmdutil.WithExitCode(cmdutil.ExitShort, fmt.Errorf("the rollout is %s: %s", state, why))
	}
	return nil
}

// ending is how the server would call what a run came to, and why.
func ending(res sim.Result) (state, why string) {
	switch why = cmp.Or(res.Hold.String(), res.Reason); {
	case res.State == rollout.StateIncomplete:
		why = res.Progress
	case res.Phase == rollout.PhaseComplete && res.Short != "":
		why = "in the end, " + res.Short
	case res.Phase == rollout.PhaseComplete && res.Hold.Rule == "": // its reason names hosts that may have got it since
		why, _, _ = strings.Cut(why, ": ")
	}
	return string(res.State), cmp.Or(why, "the simulated time ran out; raise --horizon to see the end")
}

// of is the flag that gives the fleet.
func (o simOptions) of() string {
	if o.fleet != "" {
		return "--fleet " + o.fleet
	}
	return fmt.Sprint("--hosts ", o.hosts)
}

func (o simOptions) draw(res sim.Result) error {
	if o.svg == "" {
		return nil
	}
	f, err := os.Create(o.svg)
	if err != nil {
		return fmt.Errorf("write chart: %w", err)
	}
	if err := res.SVG(f); err != nil {
		return fmt.Errorf("write chart: %w", err)
	}
	return f.Close()
}

// span formats a simulated duration to the second.
func span(d time.Duration) string { return humanize.Rounded(d.Round(time.Second)) }

func printSim(w io.Writer, res sim.Result, f explain.Forecast) error {
	for _, m := range res.Moments {
		fmt.Fprintf(w, "%10s  %s\n", humanize.Duration(m.At.Round(time.Second)), m.Text)
	}
	printRuns(w, res.Runs)
	state, why := ending(res)
	after := res.Took
	if res.Phase == rollout.PhaseComplete {
		after = res.Ended
	}
	fmt.Fprintf(w, "\n%s after %s: %d/%s have the change now; it was applied %s\n", state, span(after), res.Running, humanize.Count(res.Hosts, "host"), humanize.Count(max(res.Exposed, res.Unhealthy), "time"))
	if why != res.Hold.String() {
		fmt.Fprintf(w, "reason: %s\n", why)
	}
	if res.Hold.Rule != "" {
		fmt.Fprintf(w, "held: %s\n", res.Hold)
	}
	if res.Late > 0 {
		fmt.Fprintf(w, "reverted %s after the last wave ended\n", span(res.Late))
	}
	if res.Verdict == gate.LevelGo || res.Verdict == gate.LevelInconclusive { // otherwise the state says it
		fmt.Fprintf(w, "gate: %s\n", res.Verdict.Words())
	}
	for _, text := range slices.Sorted(maps.Keys(res.Waits)) {
		short := text
		if res.Hold.Rule != "" { // its reason is printed above
			short = strings.TrimSuffix(text, ": "+res.Hold.String())
		}
		fmt.Fprintf(w, "%s waiting: %s\n", humanize.Count(res.Waits[text], "host"), short)
	}
	if res.Silences > 0 {
		fmt.Fprintf(w, "silences: %d/%s ended within silence.limit\n", res.SilencesWithinLimit, humanize.Count(res.Silences, "drain"))
	}
	if res.Peak > 0 {
		fmt.Fprintf(w, "out of service: up to %s at once\n", humanize.Count(res.Peak, "host"))
	}
	fmt.Fprintf(w, "crashes: %d caused by the change, %d unrelated, %d counted by the gate\n", res.Crashes, res.Background, res.Counted)
	curves(w, res)
	capacity(w, res.Budgets, res.Services)
	return forecastLines(w, f)
}

// printRuns prints a line for each scheduled time of a policy.
func printRuns(w io.Writer, runs []sim.ScheduledRun) {
	if len(runs) > 0 {
		fmt.Fprintln(w)
	}
	for _, run := range runs {
		what := "no rollout"
		if run.Rollout != "" {
			what = fmt.Sprintf("%s %s on %s", run.Rollout, run.Phase, humanize.Count(run.Hosts, "host"))
		}
		fmt.Fprintf(w, "%s  %s\n", sim.Started().Add(run.At).Format("Mon 2006-01-02 15:04 MST"), strings.TrimSuffix(what+": "+run.Reason, ": "))
	}
}

func printForecast(w io.Writer, p *policy.Policy, f view.Foreseen) error {
	fmt.Fprintf(w, "change %q on %s\n", p.Target, humanize.Count(f.Hosts, "host"))
	care := gate.Care(p, f.Hosts)
	statistics := care == "" && (!p.Target.Userspace() || p.Gate.OnInconclusive == policy.InconclusiveHold)
	for _, wave := range f.Waves {
		fmt.Fprintf(w, "  wave %-12s %7d %-5s  starts %7s  ends %7s", wave.Name, wave.Hosts, humanize.Plural(wave.Hosts, "host", "hosts"), span(wave.Opens), span(wave.Ends))
		if statistics {
			fmt.Fprintf(w, "  gate: %s", said(wave))
		}
		fmt.Fprintln(w)
	}
	switch {
	case care != "":
		fmt.Fprintln(w, care)
	case statistics && slices.ContainsFunc(f.Waves, func(w explain.WavePlan) bool { return w.Lacks != "" }):
		fmt.Fprintln(w, unsure(p.Gate))
	}
	if f.Canaries > 0 && len(f.Times) > f.Canaries {
		fmt.Fprintf(w, "canaries: each update runs first on one host, or one of each peer group, and the others wait for its soak (%s in all)\n", humanize.Count(f.Canaries, "host"))
	}
	capacity(w, f.Budgets, f.Services)
	return forecastLines(w, f.Forecast)
}

// said is what the gate can say at the end of a wave in which nothing crashes.
func said(w explain.WavePlan) string {
	if w.Lacks == "" {
		return "enough data"
	}
	return fmt.Sprintf("inconclusive; %s", w.DetectableHarm)
}

// unsure says what follows where a wave shows too little to be sure.
func unsure(g policy.Gate) string {
	if g.OnInconclusive == policy.InconclusiveHold {
		return "An inconclusive wave has too little data to rule out rare crashes. It is held until it has enough, or until you resume it."
	}
	return `An inconclusive wave has too little data to rule out rare crashes. The rollout continues; set "gate.onInconclusive: hold" to wait.`
}

func forecastLines(w io.Writer, f explain.Forecast) error {
	if f.Stuck != "" {
		fmt.Fprintf(w, "%s can never start: %s\n", humanize.Count(f.Left, "host"), f.Stuck)
	}
	fmt.Fprintf(w, "forecast: last host starts after %s and is done after %s, last soak ends after %s; up to %s in progress at once\n",
		span(f.Started), span(f.Done), span(f.Over), humanize.Count(f.Peak, "host"))
	if len(f.Bounds) > 0 && f.Canaries == 0 { // the bounds leave the canaries out
		b := f.Bounds[0]
		_, err := fmt.Fprintf(w, "fastest possible: last host done after %s (%s)\n", span(b.Least), b.Why)
		return err
	}
	return nil
}
