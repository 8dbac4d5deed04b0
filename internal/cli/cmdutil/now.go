package cmdutil

import (
	"os"
	"time"
)

// EnvNow names the variable by which tools/scenario gives the CLI its server's virtual time, in RFC 3339.
const EnvNow = "AFLOAT_NOW"

// Now returns the time with which the server's times are compared for display.
func Now() time.Time {
	if now, err := time.Parse(time.RFC3339, os.Getenv(EnvNow)); err == nil {
		return now
	}
	return time.Now()
}
