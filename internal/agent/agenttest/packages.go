package agenttest

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// listing is a package manager that lists fixed updates and installs nothing.
type listing struct{ list packages.List }

var errListOnly = errors.New("this package manager only lists updates")

func (listing) Refresh(context.Context) error                                { return nil }
func (l listing) Pending(context.Context) (packages.List, error)             { return l.list, nil }
func (listing) OtherUpdaters(context.Context) []string                       { return nil }
func (listing) Install(context.Context, pkgmgr.Transaction) error            { return errListOnly }
func (listing) Undo(context.Context, pkgmgr.Transaction) error               { return errListOnly }
func (listing) Prune(...pkgmgr.Transaction) error                            { return nil }
func (listing) RemoveOldKernels(context.Context, []string) ([]string, error) { return nil, nil }
func (listing) Prepare(context.Context, *packages.Set) (pkgmgr.Transaction, error) {
	return pkgmgr.Transaction{}, errListOnly
}

// addListing makes the agent report the packages.List in dir/updates.json, if that exists. With
// "needs_reboot": true in that file, it also reports what Checks.Pending does.
func addListing(o *agent.Options, k *Kernel, dir string) error {
	data, err := os.ReadFile(filepath.Join(dir, "updates.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var file struct {
		packages.List
		NeedsReboot bool `json:"needs_reboot"`
	}
	if err := errors.Join(err, json.Unmarshal(data, &file)); err != nil {
		return err
	}
	if file.NeedsReboot {
		o.Checks = Checks{k}
	}
	o.NewUpdater = func(c update.Config) *update.Updater {
		return update.New(c, update.Host{Root: dir, Manager: listing{file.List}, Installer: listing{},
			Platform: func() (packages.Platform, error) { return file.Platform, nil }})
	}
	return nil
}
