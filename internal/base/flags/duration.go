package flags

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// DurationVar defines a duration flag that also accepts days and weeks, such as 7d.
func DurationVar(set *pflag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	*p = value
	set.Var((*duration)(p), name, usage)
}

// Duration is DurationVar with a new variable.
func Duration(set *pflag.FlagSet, name string, value time.Duration, usage string) *time.Duration {
	p := new(time.Duration)
	DurationVar(set, p, name, value, usage)
	return p
}

// NegativeDurations returns a warning for each duration flag whose value is negative. No flag gives that a meaning.
func NegativeDurations(set *pflag.FlagSet) (warnings []string) {
	set.VisitAll(func(f *pflag.Flag) {
		if d, ok := f.Value.(*duration); ok && *d < 0 {
			warnings = append(warnings, fmt.Sprintf("--%s %s is negative; did you mean %s?", f.Name, d, humanize.Duration(-time.Duration(*d))))
		}
	})
	return warnings
}

type duration time.Duration

func (d *duration) Type() string { return "duration" }

func (d *duration) String() string {
	if *d == 0 {
		return "0" // pflag leaves this default out of the help
	}
	return humanize.Duration(time.Duration(*d))
}

func (d *duration) Set(s string) error {
	v, err := humanize.ParseDuration(s)
	if err == nil {
		*d = duration(v)
	}
	return err
}
