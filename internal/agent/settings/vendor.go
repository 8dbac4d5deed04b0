package settings

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/flags"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// Vendor holds the settings for a vendor's live patches.
type Vendor struct {
	Name    string
	Refresh time.Duration
}

func (v *Vendor) declare(f *pflag.FlagSet) {
	f.StringVar(&v.Name, "vendor", "", "allow rollouts to apply and revert this vendor's live patches: kpatch, suse, canonical, ksplice or kernelcare")
	flags.DurationVar(f, &v.Refresh, "vendor-refresh", time.Hour, "how often to ask that vendor for new live patches, with 10% jitter")
}

func (v *Vendor) check() error {
	v.Name = strings.ToLower(v.Name)
	if err := vendors.CheckName(v.Name); v.Name != "" && err != nil {
		return fmt.Errorf("invalid vendor %q: %w", v.Name, err)
	}
	if v.Refresh < time.Second || v.Refresh > 365*24*time.Hour {
		return errors.New("invalid vendor-refresh: expected 1s to 365d")
	}
	return nil
}
