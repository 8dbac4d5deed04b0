// Package dmlab makes builds of a small target of device-mapper, to exchange them under load.
package dmlab

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

//go:embed testdata/dm-lab.c
var source []byte

// Fails is the step at which a build does not start.
type Fails byte

// The steps.
const (
	Nowhere  Fails = '-'
	Loading  Fails = 'l'
	Table    Fails = 't' // it refuses the device's table
	Resuming Fails = 'r' // it refuses once it has the device
)

// Module is dm_lab, as built for one kernel.
type Module struct {
	file, id []byte
}

// Build makes the module in a folder of its own.
func Build(ctx context.Context, k *kit.Kit, dir string) (*Module, error) {
	err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "dm-lab.c"), source, 0o644),
		os.WriteFile(filepath.Join(dir, "Makefile"), []byte("obj-m := dm-lab.o\n"), 0o644))
	if err != nil {
		return nil, err
	}
	out, err := exec.CommandContext(ctx, "make", "-C", k.Source(), "M="+dir, "modules").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("build dm-lab: %w: %s", err, out)
	}
	m := &Module{}
	if m.file, err = os.ReadFile(filepath.Join(dir, "dm-lab.ko")); err != nil {
		return nil, err
	}
	m.id, _, err = kernel.ReadBuildIDNote(bytes.NewReader(m.file))
	return m, err
}

// Variant is the file of another build: the version is a digit.
func (m *Module) Variant(version int, fails Fails) []byte {
	mark := fmt.Sprintf("dm-lab version %d fails %c", version, fails)
	id := sha256.Sum256([]byte(mark + hex.EncodeToString(m.id)))
	file := bytes.Replace(m.file, []byte("dm-lab version 1 fails -"), []byte(mark), 1)
	return bytes.Replace(file, m.id, id[:len(m.id)], 1)
}
