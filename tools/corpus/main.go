// Command corpus builds a live patch from each file that differs between two
// versions of a kernel's source, loads what was built into that kernel in QEMU,
// and counts. It measures how much of what really changes in a kernel can be
// live patched, and finds what the builder gets wrong.
//
// Each patch is loaded with its target module where the guest can, makes its
// transition, is disabled and unloaded; any warning of the kernel counts as an
// error. The last lines hold the figures; the exit code is 0 only without
// errors. A run that was interrupted goes on with the same build of this
// program; another build begins anew.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := count(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "corpus:", err)
		os.Exit(1)
	}
}

func count(ctx context.Context) error {
	o := Options{Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }}
	kernel := flag.String("kernel", "debian:6.1.0-47-amd64", "kernel to patch, debian:RELEASE")
	work := flag.String("work", filepath.Join("out", "corpus"), "directory for the results")
	out := flag.String("o", "", "file to write the table to, as Markdown")
	flag.StringVar(&o.After, "after", "6.1.176-1", "source package version to take the changes from")
	flag.IntVar(&o.Sample, "sample", 200, "number of files to sample; 0 for all")
	flag.Uint64Var(&o.Seed, "seed", 1, "random seed of the sample")
	flag.IntVar(&o.Jobs, "j", 1, "number of files to build in parallel")
	flag.IntVar(&o.Batch, "batch", 40, "number of files to build and then load in one guest")
	flag.BoolVar(&o.Again, "again", false, "retry the files that were refused or failed")
	flag.BoolVar(&o.NoLoad, "no-load", false, "only build, and start no guest")
	flag.StringVar(&o.Guest, "guest", filepath.Join("bin", "lab-guest"), "static lab-guest binary")
	flag.Func("file", "build this changed source file instead of a sample; may be repeated", func(file string) error {
		o.Files = append(o.Files, file)
		return nil
	})
	flag.Parse()
	if err := o.open(ctx, *kernel, *work); err != nil {
		return err
	}
	report, err := Run(ctx, o)
	if err != nil {
		return err
	}
	if *out != "" {
		if err := write(*out, report.Markdown()); err != nil {
			return err
		}
	}
	figures := report.Figures()
	fmt.Print(figures.Text())
	if figures.Errors > 0 {
		return errors.New("found errors")
	}
	return nil
}

// byHand begins what people wrote into the file of the table.
const byHand = "<!-- Not generated below this line: make corpus keeps it. -->\n"

func write(file, table string) error {
	old, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if _, notes, ok := strings.Cut(string(old), byHand); ok {
		table += "\n" + byHand + notes
	}
	return os.WriteFile(file, []byte(table), 0o644)
}

// open finds the kernel's kit and the folder of this run's results.
func (o *Options) open(ctx context.Context, kernel, work string) error {
	ref, err := kit.ParseRef(kernel)
	if err != nil {
		return err
	}
	if o.Cache, err = kit.UserCache(); err != nil {
		return err
	}
	o.Cache.Progress = func(s kit.Step) { o.Progress(s.String()) }
	if o.Kit, err = o.Cache.Fetch(ctx, ref); err != nil {
		return err
	}
	program, err := programDigest()
	if err != nil {
		return err
	}
	o.Dir, err = filepath.Abs(filepath.Join(work, o.Kit.Release()+"_"+o.After+"_"+program))
	return err
}

// programDigest tells builds of this program apart: 12 hex digits.
func programDigest() (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this program: %w", err)
	}
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("read this program: %w", err)
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", fmt.Errorf("read this program: %w", err)
	}
	return hex.EncodeToString(sum.Sum(nil))[:12], nil
}
