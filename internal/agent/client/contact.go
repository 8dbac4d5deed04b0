package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// StaleAfter is the age from which the last contact is a problem. A healthy agent gets orders every minute.
const StaleAfter = 10 * time.Minute

const contactFile = "contact.json"

// Contact is the state of a host's connection to its server.
type Contact struct {
	// Last is when the server last sent orders, or else when it issued the host's credentials.
	Last time.Time `json:"last"`
	// Route is the address of the last connection, and its proxy.
	Route string `json:"route,omitempty"`
	// Error is the latest failure since then.
	Error string `json:"error,omitempty"`
}

// Stale reports whether the last contact is too old. After the clock was set back, its age is unknown.
func (c Contact) Stale(now time.Time) bool { return now.Sub(c.Last).Abs() > StaleAfter }

// LoadContact returns what the agent of a state directory has recorded. The file is only a record, so a
// missing or damaged one is no error.
func LoadContact(state string, id Identity) Contact {
	var c Contact
	data, err := safefile.Bytes(filepath.Join(state, contactFile), input.MaxSettings)
	if err != nil || json.Unmarshal(data, &c) != nil || c.Last.IsZero() {
		return Contact{Last: id.Issued}
	}
	return c
}

// store replaces the file without syncing it, because that happens every minute.
func (c Contact) store(state string) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	path := filepath.Join(state, contactFile)
	if err := safefile.WriteFile(path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// contactLog keeps the Contact of a running agent.
type contactLog struct {
	changed chan struct{} // size 1: a signal

	mu        sync.Mutex // guards what follows
	contact   Contact
	preferred string // the route to try first among those of HTTPS
	// refusal is why the server will not renew the host's credentials. NATS itself says only "Authorization Violation".
	refusal string
}

func (c *contactLog) get() Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.contact
}

func (c *contactLog) connected(r route) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contact.Route, c.preferred = r.String(), r.String()
}

func (c *contactLog) ordered(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contact.Last, c.contact.Error = now.UTC().Truncate(time.Second), ""
	c.refusal = ""
	wait.Signal(c.changed)
}

func (c *contactLog) failed(err error) {
	const longest = 2000
	c.mu.Lock()
	defer c.mu.Unlock()
	c.contact.Error = humanize.Truncate(c.refusal+err.Error(), longest)
	wait.Signal(c.changed)
}

// proved notes the server's answer to a proof of the host's identity.
func (c *contactLog) proved(err error) {
	refusal, refused := errors.AsType[*serverError](err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusal = ""
	if refused && refusal.code != "" {
		c.refusal = refusal.Error() + "; "
	}
}

// neededWebSocket reports whether the last connection was a WebSocket.
func (c *contactLog) neededWebSocket() bool { return strings.HasPrefix(c.get().Route, "https:") }

// prefer moves the route of the last connection to the front.
func (c *contactLog) prefer(routes []route) []route {
	c.mu.Lock()
	defer c.mu.Unlock()
	return moveToFront(routes, func(r route) bool { return r.String() == c.preferred })
}

// forgetRoute ends the preference for the last route.
func (c *contactLog) forgetRoute() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.preferred = ""
}

// run records each change in the state directory until ctx ends, and logs while the last contact is stale.
func (c *contactLog) run(ctx context.Context, state string, log *slog.Logger) {
	const checkEvery, warnEvery = time.Minute, time.Hour
	started := time.Now()
	var stored Contact
	var warned time.Time // zero unless the contact was stale
	for writable := true; ctx.Err() == nil; {
		wait.For(ctx, c.changed, checkEvery)
		contact, now := c.get(), time.Now()
		if contact != stored {
			err := contact.store(state)
			if err == nil {
				stored = contact
			} else if writable {
				log.Warn("cannot record the last contact with the server", "err", err)
			}
			writable = err == nil
		}
		stale := contact.Stale(now)
		switch {
		case now.Sub(started) < checkEvery: // a host that was powered off has yet to connect
		case stale && now.Sub(warned) >= warnEvery:
			log.Warn("no contact with the server; this host gets no updates", "last_contact", contact.Last, "err", contact.Error)
			warned = now
		case !stale && !warned.IsZero():
			log.Info("contact with the server is restored")
			warned = time.Time{}
		}
	}
}

// noteOrders counts an answer as contact, unless the host will refuse its signature.
func (l *Link) noteOrders(desired wire.Signed) {
	_, err := wire.OpenDesired(l.OrderKey(), desired, l.identity().Host)
	if err != nil && len(desired.Sig) > 0 {
		l.contact.failed(fmt.Errorf("%w; was the server restored from a backup that is older than its last key rotation?", err))
		return
	}
	l.contact.ordered(time.Now())
}

// Contact returns the state of the connection.
func (l *Link) Contact() Contact { return l.contact.get() }
