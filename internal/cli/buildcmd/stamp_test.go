package buildcmd

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestNextBuildGetsALaterSecond(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ intoSecond, build, want time.Duration }{
		{0, 300 * ms, 1000 * ms},
		{600 * ms, 300 * ms, 400 * ms},
		{900 * ms, 300 * ms, 300 * ms},
		{0, time.Minute, time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(c.intoSecond)
			began := time.Now()
			time.Sleep(c.build)
			if err := outlastStamp(t.Context(), began); err != nil || time.Since(began) != c.want {
				t.Errorf("%+v: the build ended after %s (%v)", c, time.Since(began), err)
			}
		})
	}
}
