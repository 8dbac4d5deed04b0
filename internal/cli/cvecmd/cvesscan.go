package cvecmd

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/afloat-project/afloat/internal/base/version"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// scannerList writes what scanners of packages are to leave out, in a form that they read.
func scannerList(w io.Writer, format string, d *cve.Data, groups []cve.Group, now time.Time) error {
	if format == "openvex" {
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		return enc.Encode(d.NewVEX(groups, version.String(), now))
	}
	for _, r := range d.Judge(groups) {
		if !r.Settled() {
			continue
		}
		if _, err := fmt.Fprintln(w, r.ID); err != nil {
			return err
		}
	}
	return nil
}
