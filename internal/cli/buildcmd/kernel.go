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
		Use:   "kernel",
		Short: "Manage the kernel kits that builds need",
		Long: `Manage kernel kits. A kit holds everything needed to build live patches for one exact kernel:
its image, modules, configuration and prepared source tree.`,
		Example: "  afloat kernel list --archive\n  afloat kernel fetch debian:6.1.0-47-amd64",
		GroupID: "build",
	}
	cmd.AddCommand(newKernelFetch(), newKernelAdd(), newKernelList(), newKernelPrune(), newKernelRemove())
	return cmd
}

func newKernelFetch() *cobra.Command {
	var packages string
	cmd := &cobra.Command{
		Use:   "fetch KERNEL...",
		Short: "Download a kernel's packages and prepare its kit",
		Long: `Download the image, headers and source of a kernel, and prepare its kit in the cache
($XDG_CACHE_HOME/afloat or ~/.cache/afloat). This installs nothing and does not need root.

Name the kernel as debian:RELEASE, ubuntu:RELEASE or rhel:RELEASE, where RELEASE is the output
of uname -r. Use rhel: for RHEL rebuilds too. If the archive has several builds of one release,
append =VERSION.

Packages come from this machine's apt or dnf repositories. Ubuntu kernels and Debian's rt kernels
also need the source package. afloat finds it in the archive's signed source index, using apt's
repositories, keys and proxies. No deb-src line is needed, and apt's lists are not changed.

Debian packages that the archive has dropped come from snapshot.debian.org. Each must match an
index that Debian's archive keys have signed.

Packages used:
  Debian  linux-image-RELEASE, linux-headers-RELEASE and linux-source-SERIES, all of one version.
          Where they exist, linux-binary, linux-base and linux-modules replace linux-image.
  Ubuntu  linux-image-unsigned, linux-modules, linux-headers and, if it exists,
          linux-modules-extra; the source package (.dsc and its files). Needs dpkg-dev.
  RHEL    kernel-core, kernel-modules, kernel-devel and, if they exist, kernel-modules-core and
          kernel-modules-extra; the source RPM. Needs "dnf download", rpm2cpio, cpio, rpmbuild
          and the packages from "dnf builddep kernel".

Environment:
  AFLOAT_PACKAGES         default for --packages
  AFLOAT_KITS             colon-separated list of shared caches, such as /srv/cache/afloat, used read-only
  AFLOAT_DEBIAN_SNAPSHOT  URL of the snapshot archive, or off (default: https://snapshot.debian.org)
  AFLOAT_DEBIAN_KEYRING   keys that sign its indexes (default: /usr/share/keyrings/debian-archive-keyring.gpg)
  AFLOAT_UBUNTU_SOURCES   https:// URL for Ubuntu sources that the archive has dropped (default: Launchpad; empty: none)

Exit codes:
  0  the kit is ready
  1  error
  5  the kernel is not in the archive, or the archive is unreachable`,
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
	const usage = "directory of package files to use before downloading from the archive"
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
	cache.Snapshot = kit.UserSnapshot()
	return cache, nil
}

// FetchKit makes the kit of the kernel that arg names, and explains what can go wrong.
func FetchKit(cmd *cobra.Command, cache *kit.Cache, arg string) (*kit.Kit, error) {
	ref, err := kit.ParseRef(arg)
	if err != nil {
		return nil, cmdutil.WithHint(err, `run "afloat kernel list --archive" to see the available kernels`)
	}
	k, err := cache.Fetch(cmd.Context(), ref)
	if err == nil {
		for _, note := range k.Notes {
			fmt.Fprintf(cmd.ErrOrStderr(), "note: %s\n", Describe(note))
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
		refresh := "apt-get update"
		if n.Ref.Distro == kit.RHEL {
			refresh = "dnf makecache --refresh"
		}
		if len(n.Have) > 0 {
			return cmdutil.WithHint(err, "the newest available kernel is %s; run %q to refresh the package lists, or pass local package files with --packages DIR", n.Have[len(n.Have)-1], refresh)
		}
		return cmdutil.WithHint(err, "run %q and check that the distribution's repository is configured, or pass local package files with --packages DIR", refresh)
	}
	if errors.Is(err, kit.ErrNoArchive) {
		return cmdutil.WithHint(err, `run "apt-get update"`)
	}
	if _, ok := errors.AsType[*kit.UnreachableError](err); ok {
		return cmdutil.WithHint(err, "try again (completed downloads are kept), or pass local package files with --packages DIR")
	}
	if _, ok := errors.AsType[*kit.UnverifiedError](err); ok {
		return cmdutil.WithHint(err, "check the address of the snapshot archive, and install or update the package debian-archive-keyring")
	}
	if hint := explainSeries(err); hint != "" {
		return cmdutil.WithHint(err, "%s", hint)
	}
	return err
}

// explainSeries says what to do where a real-time kernel's patch series cannot
// be had or applied; "" for other errors.
func explainSeries(err error) string {
	const other = " from another mirror, and pass its directory with --packages"
	if e, ok := errors.AsType[*kit.NoSourceIndexError](err); ok {
		return "download " + e.File + other
	}
	if _, ok := errors.AsType[*kit.SourceGoneError](err); ok {
		return "download the file" + other
	}
	if _, ok := errors.AsType[*kit.HashError](err); ok {
		return "a mirror or proxy is out of date or changed the file; try again, or contact its administrator"
	}
	if _, ok := errors.AsType[*kit.SeriesError](err); ok {
		return `run "afloat kernel add --from DIR" with a source tree that already has the series applied`
	}
	return ""
}

func newKernelAdd() *cobra.Command {
	var parts kit.Parts
	var from []string
	var tag string
	cmd := &cobra.Command{
		Use:   "add --from DIR...",
		Short: "Create a kit for a custom kernel from local files",
		Long: `Create a kit for a kernel that is not in a package archive, such as one that you built.

The --from directories are searched recursively for the image (vmlinuz, bzImage or vmlinux), the
configuration (.config or config-*), Module.symvers, the modules and the source tree. A build
tree plus the installed modules is enough. If a file is missing or ambiguous, pass its own flag.

afloat checks that the files belong to one kernel before it copies them. It compares versions,
vermagic, exported symbols and each module's CRCs.

The kit is named local:RELEASE. If two builds have the same release, use --tag to name the kit
local:RELEASE=TAG.`,
		Example: "  afloat kernel add --from ~/linux --from /lib/modules/6.1.192-mine\n" +
			"  afloat bundle build --kernel local:6.1.192-mine --key publisher --name 2026-11-ext4 -o ext4.afloat ext4.patch",
		RunE: func(cmd *cobra.Command, args []string) error {
			return addKernel(cmd, parts, append(from, args...), tag)
		},
	}
	cmd.Flags().StringArrayVar(&from, "from", nil, "directory to search for the kernel's files; may be repeated")
	cmd.Flags().StringVar(&parts.Image, "image", "", "kernel image file")
	cmd.Flags().StringVar(&parts.Config, "config", "", "kernel configuration file")
	cmd.Flags().StringVar(&parts.Symvers, "symvers", "", "Module.symvers file")
	cmd.Flags().StringVar(&parts.Modules, "modules", "", "directory of the kernel's modules")
	cmd.Flags().StringVar(&parts.Source, "source", "", "directory of the kernel source")
	cmd.Flags().StringVar(&tag, "tag", "", "tag that distinguishes builds of the same release; must start with a digit")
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
		err = cmdutil.WithHint(fmt.Errorf("cannot create a kit: %s: %w", found.Config, foreign), "pass the configuration and the source that the modules were built from")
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
		return cmdutil.WithHint(err, "pass the path with --%s", e.Part)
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
	fmt.Fprintf(output.Messages(cmd), "%s is ready: %s in %s\n", k.Ref, k.ID, k.Dir)
	return nil
}

func newKernelRemove() *cobra.Command {
	return output.AddFlags(&cobra.Command{
		Use:     "remove KERNEL...",
		Short:   "Delete kits from the cache",
		Example: "  afloat kernel remove debian:6.1.0-47-amd64",
		Args:    cobra.MinimumNArgs(1),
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
					return cmdutil.WithHint(err, `run "afloat kernel list" to see the cached kits`)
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
		Use:     "list",
		Short:   "List the cached kits, or the kernels in the package archive",
		Example: "  afloat kernel list\n  afloat kernel list --archive",
		Args:    cobra.NoArgs,
	}
	output.AddFlags(cmd)
	cmd.Flags().BoolVar(&archive, "archive", false, "list the kernels in the package archive instead of the cache")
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
		t := cmdutil.Table{Head: []string{"KERNEL", "STATE", "PACKAGE", "BUILD ID", "OBJECT CACHE", "DIRECTORY", "NOTE"}}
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
		return cmdutil.WithHint(err, `run "apt-get update"`)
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
		source := "not in the archive"
		if o.Source {
			source = "yes"
		}
		t.Add(o.Ref.String(), o.Ref.Series(), o.Ref.Flavour(), o.Package, source)
	}
	return cmdutil.Write(cmd, list, t)
}
