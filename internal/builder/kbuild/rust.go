package kbuild

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

// helpers holds a function for each macro and inline function of C that Rust code
// calls. It is C, but make compiles it only with all that is Rust.
const helpers = "rust/helpers/helpers"

// hasHelpers says that the kernel has that object.
func hasHelpers(k *kit.Kit) (bool, error) {
	if _, err := os.Stat(filepath.Join(k.Source(), helpers+".c")); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	config, err := os.ReadFile(k.Config())
	return bytes.Contains(config, []byte("\nCONFIG_RUST=y\n")), err
}

// byHelpers is the first name for kernels without that object, else the second.
func byHelpers(k *kit.Kit, without, with string) (string, error) {
	has, err := hasHelpers(k)
	if has {
		return with, err
	}
	return without, err
}

// helperUnits asks make for that object alone. objtool runs on it as on the others of vmlinux.
func helperUnits(ctx context.Context, k *kit.Kit, others []Unit) ([]Unit, error) {
	if has, err := hasHelpers(k); err != nil || !has {
		return nil, err
	}
	units, err := dryRun(ctx, k, helpers+".o")
	units = slices.DeleteFunc(units, func(u Unit) bool { return u.Source != helpers+".c" })
	like := slices.IndexFunc(others, func(u Unit) bool { return u.Module == "" && u.Objtool != nil && u.Fixed() == "" })
	for i := range units {
		if units[i].Objtool == nil && like >= 0 {
			units[i].Objtool = others[like].Objtool
		}
	}
	return units, err
}
