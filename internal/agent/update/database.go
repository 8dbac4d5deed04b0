package update

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/host/pkgdb"
)

// Database returns the host's package database, and a text that changes when it does. The text is "" if there is none.
func (u *Updater) Database() (d pkgdb.Database, stamp string) {
	if u == nil || u.Ask == nil {
		return d, ""
	}
	if d = (pkgdb.Database{Root: u.Root, Format: pkgdb.FormatOf(u.Root), Ask: u.Ask}); d.Format == "" {
		return d, ""
	}
	// SQLite keeps a transaction in its write-ahead log while another program reads the database.
	return d, u.stamp(databases) + fmt.Sprint(u.changes.Load())
}
