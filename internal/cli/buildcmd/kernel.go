package buildcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/output"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

// exitAbsent: the archive does not have the kernel, or is out of reach.
const exitAbsent = 5

func NewKernel() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "kernel",
		Short:   "Fetch, add and list the kits that building for a kernel needs",
		GroupID: "build",
	}
	cmd.AddCommand(newKernelFetch(), newKernelAdd(), newKernelList(), newKernelPrune(), newKernelRemove())
	return cmd
}

func newKernelFetch() *cobra.Command {
	var packages string
	cmd := &cobra.Command{
		Use:   "fetch KERNEL...",
		Short: "Get a kernel's packages from the archive and prepare its source tree, once",
		Long: `Get image, headers and source of exactly one kernel from its distribution's archive,
unpack them in the cache ($XDG_CACHE_HOME/afloat, else ~/.cache/afloat) and prepare the
source tree. Nothing is installed, and root is not needed. A kernel is named by its
distribution and its release, which uname -r prints: debian:RELEASE, ubuntu:RELEASE or
rhel:RELEASE, the last also of what is built from RHEL's packages. Where an archive has
several builds of one release, =VERSION tells them apart.

Packages come from the archives that this machine's apt knows, those of RHEL from dnf's
repositories. The sources of Ubuntu's kernels and the patch series of Debian's rt kernels are
in the source package only: that is found by the archive's signed index of sources, with
apt's own repositories, keys and proxies, but without changing apt's lists.

AFLOAT_PACKAGES, or --packages, names a folder of packages (binary ones, and the files of
source packages) to take before asking the archive. AFLOAT_KITS names cache folders of others, separated by colons, whose
kits are used as well and never written to.

Exit codes: 0 ready, 5 the archive does not have the kernel or is out of reach, 1
any other error.`,
		Example: "  afloat kernel fetch debian:6.1.0-47-amd64\n" +
			"  afloat kernel fetch ubuntu:5.15.0-91-generic\n" +
			"  afloat kernel fetch rhel:5.14.0-362.8.1.el9_3.x86_64",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cache, err := KitCache(cmd.ErrOrStderr(), packages)
			if err != nil {
				return err
			}
			var ready []kit.Entry
			for _, arg := range args {
				k, err := FetchKit(cmd, cache, arg)
				if kit.Absent(err) {
					return cmdutil.WithExitCode(exitAbsent, err)
				}
				if err != nil {
					return err
				}
				if err := readyKit(cmd, k); err != nil {
					return err
				}
				ready = append(ready, entryOf(k))
			}
			return output.Document(cmd, ready)
		},
	}
	packagesFlag(cmd.Flags(), &packages)
	return output.AddFlags(cmd)
}

// packagesFlag is --packages, which was --debs before there were others.
func packagesFlag(flags *pflag.FlagSet, dir *string) {
	const usage = "folder of packages to take before asking the archive"
	flags.StringVar(dir, "packages", kit.UserPackages(), usage)
	flags.StringVar(dir, "debs", kit.UserPackages(), usage)
	flags.Lookup("debs").Hidden = true
}

// KitCache is the user's cache of kits, with progress written to w.
func KitCache(w io.Writer, packages string) (*kit.Cache, error) {
	cache, err := kit.UserCache()
	if err != nil {
		return nil, err
	}
	cache.PackageDir, cache.Progress = packages, func(s kit.Step) { fmt.Fprintln(w, s) }
	return cache, nil
}

// FetchKit makes the kit of the kernel that arg names, and explains what can go wrong.
func FetchKit(cmd *cobra.Command, cache *kit.Cache, arg string) (*kit.Kit, error) {
	ref, err := kit.ParseRef(arg)
	if err != nil {
		return nil, cmdutil.WithHint(err, "`afloat kernel list --archive` lists the kernels that the archive has")
	}
	k, err := cache.Fetch(cmd.Context(), ref)
	if err == nil {
		for _, note := range k.Notes {
			fmt.Fprintf(cmd.ErrOrStderr(), "note: %s\n", note)
		}
		return k, nil
	}
	return nil, ExplainKit(err)
}

// ExplainKit adds to an error of making a kit what the person can do.
func ExplainKit(err error) error {
	if e, ok := errors.AsType[*kit.MismatchError](err); ok {
		return cmdutil.WithHint(err, "%s", e.Hint)
	}
	if n, ok := errors.AsType[*kit.NotInArchiveError](err); ok {
		refresh := "`apt-get update`"
		if n.Ref.Distro == kit.RHEL {
			refresh = "`dnf makecache --refresh`"
		}
		if len(n.Have) > 0 {
			return cmdutil.WithHint(err, "the newest is %s; %s first if that is old; --packages takes the packages of an older one from a folder", n.Have[len(n.Have)-1], refresh)
		}
		return cmdutil.WithHint(err, "run %s; is an archive of the distribution configured? --packages takes the packages from a folder", refresh)
	}
	if errors.Is(err, kit.ErrNoArchive) {
		return cmdutil.WithHint(err, "run `apt-get update`")
	}
	if _, ok := errors.AsType[*kit.UnreachableError](err); ok {
		return cmdutil.WithHint(err, "--packages names a folder to take the packages from; what was fetched already is kept")
	}
	if hint := explainSeries(err); hint != "" {
		return cmdutil.WithHint(err, "%s", hint)
	}
	return err
}

// explainSeries says what to do where a real-time kernel's patch series cannot
// be had or applied; "" for other errors.
func explainSeries(err error) string {
	const other = "put the file into a folder and name that with --packages"
	if e, ok := errors.AsType[*kit.NoSourceIndexError](err); ok {
		return "has another archive the source package? " + other + ": " + e.File
	}
	if _, ok := errors.AsType[*kit.SourceGoneError](err); ok {
		return "where you have it from elsewhere, " + other
	}
	if _, ok := errors.AsType[*kit.HashError](err); ok {
		return "a mirror or proxy on the way changed it or is behind the archive: fetch again, or ask whoever runs it"
	}
	if _, ok := errors.AsType[*kit.SeriesError](err); ok {
		return "with a source tree that has the series applied, `afloat kernel add --from DIR...` makes a kit"
	}
	return ""
}

func newKernelAdd() *cobra.Command {
	var parts kit.Parts
	var from []string
	var tag string
	cmd := &cobra.Command{
		Use:   "add --from DIR...",
		Short: "Make a kit of a kernel that no archive has, from its image, configuration, modules and source",
		Long: `Make a kit of a kernel that no archive has, such as one of your own. The folders
must hold, at any depth: the image (vmlinuz, bzImage or vmlinux), the configuration
(.config or config-*), Module.symvers, the modules, and the source tree that it was
built from. A build tree with the installed modules is enough. Where a part is not
found, or several are, name it by its own flag.

The parts are copied, after it was made sure that they are those of one kernel:
versions, vermagic, exports against the image's symbols, and each module's CRCs
against Module.symvers. The kernel is then called local:RELEASE, and with --tag
local:RELEASE=TAG, where two builds have one release.`,
		Example: "  afloat kernel add --from ~/linux --from /lib/modules/6.1.192-mine\n" +
			"  afloat build --kernel local:6.1.192-mine --key publisher --name 2026-11-ext4 -o ext4.afloat ext4.patch",
		RunE: func(cmd *cobra.Command, args []string) error {
			return addKernel(cmd, parts, append(from, args...), tag)
		},
	}
	cmd.Flags().StringArrayVar(&from, "from", nil, "folder to look for the parts in; may be repeated")
	cmd.Flags().StringVar(&parts.Image, "image", "", "the kernel's image")
	cmd.Flags().StringVar(&parts.Config, "config", "", "its configuration")
	cmd.Flags().StringVar(&parts.Symvers, "symvers", "", "its Module.symvers")
	cmd.Flags().StringVar(&parts.Modules, "modules", "", "folder of its modules")
	cmd.Flags().StringVar(&parts.Source, "source", "", "its source tree")
	cmd.Flags().StringVar(&tag, "tag", "", "name among several builds of one release; begins with a digit")
	return output.AddFlags(cmd)
}

func addKernel(cmd *cobra.Command, parts kit.Parts, folders []string, tag string) error {
	cache, err := KitCache(cmd.ErrOrStderr(), "")
	if err != nil {
		return err
	}
	found, err := kit.FindParts(parts, folders)
	if err != nil {
		return explainAdd(err)
	}
	for _, p := range [][2]string{{"image", found.Image}, {"configuration", found.Config}, {"exports", found.Symvers}, {"modules", found.Modules}, {"source", found.Source}} {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", p[0], p[1])
	}
	k, err := cache.Add(cmd.Context(), found, tag)
	if err != nil {
		return explainAdd(err)
	}
	err = readyKit(cmd, k)
	if foreign, ok := errors.AsType[*kbuild.ForeignError](err); ok {
		err = cmdutil.WithHint(fmt.Errorf("cannot make a kit: %s: %w", found.Config, foreign), "give the configuration and the source that the modules were built from")
		return errors.Join(err, cache.Remove(cmd.Context(), k.Ref))
	}
	if err != nil {
		return err
	}
	return output.Document(cmd, entryOf(k))
}

// entryOf describes a kit that is ready, with the field names of kernel list.
func entryOf(k *kit.Kit) kit.Entry {
	return kit.Entry{Kernel: k.Ref.String(), State: "ready", Package: k.Package, Version: k.ID.Version, BuildID: k.ID.BuildID, Dir: k.Dir, Notes: k.Notes}
}

// explainAdd adds to an error what the person can do.
func explainAdd(err error) error {
	if e, ok := errors.AsType[*kit.PartError](err); ok {
		return cmdutil.WithHint(err, "name it with --%s", e.Part)
	}
	return ExplainKit(err)
}

// readyKit lists the kit's objects and what includes what, which every build needs,
// and says that it is there.
func readyKit(cmd *cobra.Command, k *kit.Kit) error {
	say := func(step string) { fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s ...\n", k.Ref, step) }
	index, err := kbuild.LoadIndex(cmd.Context(), k, say)
	if err != nil {
		return err
	}
	if _, err := (&kbuild.Builder{Kit: k}).LoadIncludes(cmd.Context(), index, say); err != nil {
		return err
	}
	fmt.Fprintf(output.Messages(cmd), "%s is ready: %s, %s\n", k.Ref, k.ID, k.Dir)
	return nil
}

func newKernelRemove() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:   "remove KERNEL...",
		Short: "Delete kits from the cache",
		Args:  cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cache, err := KitCache(cmd.ErrOrStderr(), "")
			if err != nil {
				return err
			}
			var removed []output.Change
			for _, arg := range args {
				ref, err := kit.ParseRef(arg)
				if err == nil {
					err = cache.Remove(cmd.Context(), ref)
				}
				if err != nil {
					return cmdutil.WithHint(err, "`afloat kernel list` names the kits that are there")
				}
				removed = append(removed, output.Change{Kind: "kernel", Name: arg, Result: "removed"})
			}
			return output.Document(cmd, removed)
		},
	})
}

func newKernelList() *cobra.Command {
	var archive bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the kits in the cache, or with --archive what the archive offers",
		Args:  cobra.NoArgs,
	}
	output.AddFlags(cmd)
	cmd.Flags().BoolVar(&archive, "archive", false, "list the kernels that the archive offers instead")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if archive {
			return listArchive(cmd)
		}
		cache, err := KitCache(cmd.ErrOrStderr(), "")
		if err != nil {
			return err
		}
		entries, err := cache.List()
		if err != nil {
			return err
		}
		list, err := sizeKits(cache, entries)
		if err != nil {
			return err
		}
		t := cmdutil.Table{Head: []string{"KERNEL", "STATE", "PACKAGE", "BUILD ID", "OBJECTS", "FOLDER", "WHY"}}
		for _, e := range list {
			if e.Shared {
				e.Why = strings.TrimPrefix(e.Why+"; shared", "; ")
			}
			t.Add(e.Kernel, e.State, e.Package, fmt.Sprintf("%.12s", e.BuildID), fmt.Sprintf("%d MB", e.Cached.Bytes>>20), e.Dir, e.Why)
		}
		return cmdutil.Write(cmd, list, t)
	}
	return cmd
}

func listArchive(cmd *cobra.Command) error {
	offers, err := kit.Available(cmd.Context())
	if err != nil {
		return cmdutil.WithHint(err, "run `apt-get update`")
	}
	type offered struct {
		Kernel  string `json:"kernel"`
		Series  string `json:"series"`
		Flavour string `json:"flavour"`
		Package string `json:"package"`
		Source  bool   `json:"source"`
	}
	list, t := []offered{}, cmdutil.Table{Head: []string{"KERNEL", "SERIES", "FLAVOUR", "PACKAGE", "SOURCE"}}
	for _, o := range offers {
		list = append(list, offered{o.Ref.String(), o.Ref.Series(), o.Ref.Flavour(), o.Package, o.Source})
		source := "missing: cannot be built for"
		if o.Source {
			source = "yes"
		}
		t.Add(o.Ref.String(), o.Ref.Series(), o.Ref.Flavour(), o.Package, source)
	}
	return cmdutil.Write(cmd, list, t)
}
