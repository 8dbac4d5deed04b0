package full

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/lab"
)

// requestRate is the load in requests per second.
const requestRate = 10

// under does something while requests come, none of which is tried twice, and returns what became of them.
func (f *fleet) under(do func()) lab.Load {
	f.Helper()
	ctx, stop := context.WithCancel(f.Context())
	defer stop()
	meter, ended := f.Meter(requestRate), make(chan error, 1)
	go func() {
		_, err := meter.Run(ctx, 0)
		ended <- err
	}()
	do()
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		f.Error(err)
	}
	return meter.Snapshot()
}
