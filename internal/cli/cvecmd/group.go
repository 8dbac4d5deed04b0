package cvecmd

import (
	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/export"
)

// NewCVE returns the group "afloat cve".
func NewCVE() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cve", Short: "Find, export, fix and mitigate CVEs", GroupID: "fleet", Args: cobra.NoArgs,
		Long: `Find and export the CVEs of your hosts' kernels and packages, and fix or mitigate those of the kernel.

Start with "afloat cve update", which downloads the kernel's CVE data. The CVEs of packages come
from advisories: see "afloat updates import".`,
		Example: "  afloat cve update --git\n  afloat cve list --select env=prod\n  afloat cve fix --key publisher -o cves-%k.afloat",
	}
	for _, sub := range []*cobra.Command{newCVEUpdate(), newList(), newExplain(), newFix(), NewShield(), NewExposure(), newExport()} {
		sub.GroupID = ""
		cmd.AddCommand(sub)
	}
	return cmd
}

func newList() *cobra.Command {
	var f cvesFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List the CVEs that affect your hosts", Args: cobra.NoArgs,
		Long: `List the CVEs that affect your hosts: first those of the kernel, then those of packages.

A host is exposed to a package CVE from the time that a fixed version is known until the host runs
that version. JSON and YAML have these CVEs under "packages". --gate, CSV and the formats for
scanners have only kernel CVEs; "afloat cve export" writes both kinds as CSV.

Kernel CVEs are judged by the running kernel and its loaded modules. On each host, a kernel CVE has
one of these states:

  reachable               the vulnerable code is loaded, or afloat cannot rule that out
  not loaded              the code is in a module that is not loaded; the table shows
                          who can load the module
  not compiled            the kernel was built without the code
  fixed by a live patch   an applied live patch has the fix
  fixed by the kernel     the running kernel has the fix

Without --all, the list has the CVEs that are reachable, or whose module an unprivileged user can
load. It has those that are known to be exploited even if only root can load the module.

STATE is that of the worst host. EXPOSED counts the hosts whose kernel has the
vulnerable code, loaded or not, without a live patch or shield. REACHABLE counts those that
have it loaded. SEVERITY follows the CVSS score, but a CVE that is known to be exploited is critical.

The CVE data comes from the last "afloat cve update". To check a kernel without a server,
pass --kernel, and the output of lsmod with --modules.

--gate is for CI jobs and timers. It exits with 2 if one of those CVEs has the given
severity or worse: exploited, critical, high, medium or any. A CVE without a score counts as
high. It also exits with 2 if the CVE data is more than 7 days old, or if the list of exploited
CVEs is missing or more than 30 days old.

Package scanners keep reporting CVEs that a live patch has fixed. To suppress these findings,
use -o openvex with the --vex flag of trivy or grype, or -o ids for a list of CVEs to ignore.

The OpenVEX document names the binary packages of the running kernel's version, such as the
headers and linux-libc-dev. Packages that several flavours share are assessed across all of the
selected hosts. User-space tools such as linux-perf are omitted for CVEs in tools/, and bpftool,
usbip and linux-support are never named.`,
		Example: "  afloat cve list --select env=prod\n  afloat cve list --gate high\n" +
			"  afloat cve list --kernel debian:6.1.0-47-amd64 --modules lsmod.txt\n" +
			"  afloat cve list --host web-1 -o openvex > web-1.vex.json",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.bindHosts(cmd)
	f.bindList(cmd.Flags())
	return withCVEFormats(cmd, output.Table, output.Wide, output.JSON, output.YAML, string(export.CSV), "openvex", "ids")
}

func newExplain() *cobra.Command {
	var f cvesFlags
	cmd := &cobra.Command{
		Use: "explain CVE", Short: "Show which hosts a CVE affects, and why", Args: cobra.ExactArgs(1),
		Long: `Show which hosts a CVE affects, and why. For each group of similar hosts, the output names the
modules that contain the vulnerable code and the first kernel version that has the fix.
For a CVE outside the kernel, it lists the pending package updates that fix it, or says that
hosts have the fix.`,
		Example: "  afloat cve explain CVE-2026-46333\n  afloat cve explain CVE-2026-46333 --host web-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := cve.ParseID(args[0]); err != nil { // run would treat an empty argument as "list"
				return err
			}
			f.explain = args[0]
			return f.run(cmd)
		},
	}
	f.bindHosts(cmd)
	return withCVEFormats(cmd, output.Table, output.JSON, output.YAML)
}

func newFix() *cobra.Command {
	f := cvesFlags{fix: fixFlags{do: true}}
	cmd := &cobra.Command{
		Use: "fix [CVE...] --key KEY -o FILE", Short: "Build a live patch that fixes the CVEs of your hosts",
		Long: `Build one signed live patch for each kernel that the selected hosts run, from the stable
commits that fix their CVEs. Run "afloat cve update --git" first to fetch the commits.

By default, the patch fixes the reachable or user-loadable CVEs that score 7.0 or more or have no
score, and all that are known to be exploited. --all includes those with a lower score. If you
name CVEs, it fixes only those. It always keeps the fixes that the hosts run already.

To roll the patch out, run "afloat bundle add" and then "afloat fix CVE".

A fix consists of all the backports that its CVE record names, or else the commits that name the
upstream fix or have its title. Prerequisites are added: commits marked Stable-dep-of, and earlier
commits without which the fix does not apply or compile.

Each commit must be present in the distribution's source of a newer kernel (--signed). The CVE
record must also name the commit's hash, or the hash of a later commit in the same clone. To
use commits that fail the hash check, pass --trust-commits.

A fix that cannot be live patched is skipped, and is recorded in the bundle as needing a reboot.
The command exits with 2 if a kernel has CVEs to fix and none of them could be live patched.`,
		Example: "  afloat cve fix --key publisher -o cves-%k.afloat\n" +
			"  afloat cve fix --key publisher --on cves-%k.afloat -o cves2-%k.afloat --all\n" +
			"  afloat cve fix CVE-2026-46243 --key publisher -o fix-%k.afloat",
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				id, err := cve.ParseID(arg)
				if err != nil {
					return err
				}
				f.fix.only = append(f.fix.only, id)
			}
			return f.run(cmd)
		},
	}
	f.bindHosts(cmd)
	f.fix.bind(cmd.Flags(), "")
	cmd.Flags().BoolVar(&f.all, "all", false, "also fix CVEs that score below 7.0")
	cmd.Flags().StringVarP(&f.fix.build.Out, "output", "o", "", "bundle file to write (required); %k is replaced by the kernel release")
	return withCVEFormats(cmd, output.Table, output.JSON, output.YAML)
}

// withCVEFormats adds the output flags, with the same YAML as "afloat cves".
func withCVEFormats(cmd *cobra.Command, formats ...string) *cobra.Command {
	output.KeepYAML(output.AddFlags(cmd, formats...), output.Released{})
	return cmd
}
