package edge

import (
	"errors"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// storeFaultFormat matches the messages with which NATS says that a stream, or all of JetStream, takes no
// more writes. A server without a cluster says so nowhere else. The pattern is anchored, because NATS also
// puts a client's own text into formats, after the client's address.
var storeFaultFormat = lazy.Regexp(`^(Filestore \[\w+\] Critical write error: %v|JetStream stream '%s > %s' critical write error: %v|` +
	`JetStream out of (%s )?resources, will be DISABLED|File system permission denied while writing, disabling JetStream)$`)

// noteStoreFault keeps the first such message of the NATS server's log.
func (w *watch) noteStoreFault(format string, args []any) {
	if !storeFaultFormat().MatchString(format) {
		return
	}
	fault := errors.New("JetStream has shut down after a failed write")
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			fault = err
		}
	}
	w.storeFault.CompareAndSwap(nil, &fault)
}

// StoreFault returns the failed write after which the embedded store takes no more, or nil.
// It lasts until the NATS server is started again, also if the disk has room by then.
func (e *Embedded) StoreFault() error {
	if fault := e.watch.storeFault.Load(); fault != nil {
		return *fault
	}
	return nil
}
