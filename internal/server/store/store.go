package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/server/enrol"
)

// Sentinels that callers branch on.
var (
	// ErrConflict: what was to be changed has moved since it was read, by another writer.
	ErrConflict = errors.New("changed by another writer")
	// ErrNotFound: there is no such thing.
	ErrNotFound = enrol.ErrNotFound
	// ErrUnknown: the store did not answer, and reading back did not settle
	// whether the write happened. Hold, and read again.
	ErrUnknown = errors.New("the write may or may not have succeeded")
)

// opLimit bounds one store operation.
const opLimit = 10 * time.Second

// startLimit bounds the transfer of an object, and how long a listing may make no progress.
const startLimit = time.Minute

// Store is afloat's durable state over one NATS connection.
type Store struct {
	js      jetstream.JetStream
	bundles *os.Root
	files   jetstream.ObjectStore // bundles for the other servers, nil where there are none
	// fetching is held while a bundle's file is written.
	fetching sync.Mutex

	// Events is the rollout log, Audit the audit chain: both only grow.
	Events *Log
	Audit  *Log
	// Retired are rollouts of which nothing follows any more.
	Retired *Archive

	catalog, hosts, tokens, reports, access, withdrawals, jobs, feeds jetstream.KeyValue

	lead      jetstream.Stream
	snapshots jetstream.ObjectStore
	cves      jetstream.ObjectStore
	copy      *registryCopy
	lease     atomic.Pointer[Lease] // the last one that was taken here: see fenced

	// Failures has the results of all writes. The server adds those to its own files.
	Failures *Failures

	// Mended is how many entries of each bucket the disk had lost when the
	// store was opened, and the second copy gave back.
	Mended map[string]int
	// Short: Events lacks entries that its second copy has. Mend it before it is read.
	Short bool
}

// Options of Open.
type Options struct {
	// Shared: the streams are on a cluster, where other servers use them too.
	Shared bool
	// Replicas of every stream that is made.
	Replicas int
	// Bundles is the folder that keeps bundle files by digest.
	Bundles *os.Root
	// Copy is the folder for a second copy of hosts, tokens, catalog and
	// withdrawals; nil for none, as on a cluster, whose replicas are that.
	Copy *os.Root
	// Owner is the server's name: the copy of another one is no copy.
	Owner string
}

// Open creates what is missing and returns the Store. The caller keeps the connection.
func Open(ctx context.Context, nc *nats.Conn, o Options) (*Store, error) {
	failures := new(Failures)
	js, err := jetstream.New(nc, failures.reportOptions()...)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	s := &Store{js: js, bundles: o.Bundles, Failures: failures}
	if o.Shared {
		s.js = resentLookups{js}
	}
	m := newMaker(ctx, s.js, o)
	if err := s.open(ctx, m); err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	if o.Copy != nil {
		if err := s.mirror(ctx, o.Copy, o.Owner, m.unwritten); err != nil {
			return nil, fmt.Errorf("open store: %w", err)
		}
	}
	// Last, because restoring from the second copy may replace a bucket.
	for _, kv := range []*jetstream.KeyValue{&s.catalog, &s.hosts, &s.tokens, &s.reports, &s.access, &s.withdrawals, &s.jobs, &s.feeds} {
		*kv = currentBucket{watchedBucket{*kv, failures}, js}
	}
	s.watchWrites()
	return s, nil
}

func (s *Store) open(ctx context.Context, m maker) (err error) {
	if s.Events, err = openLog(ctx, m, "AFLOAT_EVENTS", "afloat.log.events"); err != nil {
		return err
	}
	if s.Audit, err = openLog(ctx, m, "AFLOAT_AUDIT", "afloat.log.audit"); err != nil {
		return err
	}
	if s.Retired, err = openArchive(ctx, m); err != nil {
		return err
	}
	for _, b := range []struct {
		name string
		kv   *jetstream.KeyValue
	}{
		{"AFLOAT_CATALOG", &s.catalog}, {"AFLOAT_HOSTS", &s.hosts}, {"AFLOAT_TOKENS", &s.tokens},
		{"AFLOAT_REPORTS", &s.reports}, {"AFLOAT_ACCESS", &s.access},
		{"AFLOAT_WITHDRAWALS", &s.withdrawals}, {jobsBucket, &s.jobs}, {"AFLOAT_FEEDS", &s.feeds},
	} {
		if *b.kv, err = m.bucket(ctx, b.name); err != nil {
			return err
		}
	}
	if m.o.Shared {
		for _, kv := range []*jetstream.KeyValue{&s.catalog, &s.hosts, &s.tokens, &s.access, &s.withdrawals, &s.feeds} {
			*kv = resentBucket{fenced{*kv, s}} // in this order, so that each copy of a write is fenced
		}
	}
	if s.lead, err = openLead(ctx, m); err != nil {
		return err
	}
	if m.o.Shared {
		s.lead = resentStream{s.lead}
	}
	if s.cves, err = m.objects(ctx, "AFLOAT_CVES"); err != nil {
		return err
	}
	if s.snapshots, err = m.objects(ctx, "AFLOAT_SNAPSHOTS"); err != nil || !m.o.Shared {
		return err
	}
	s.files, err = m.objects(ctx, "AFLOAT_BUNDLES")
	return err
}

// mirror mends the registry from its second copy, and keeps one from then on.
func (s *Store) mirror(ctx context.Context, dir *os.Root, owner string, unwritten map[string]bool) (err error) {
	if s.Short, err = s.Events.keepCopy(ctx, dir, owner); err != nil {
		return err
	}
	s.copy = &registryCopy{copyFile: copyFile{dir: dir, owner: owner}}
	if s.Mended, err = s.copy.mend(ctx, s.js, unwritten, &s.hosts, &s.tokens, &s.catalog, &s.withdrawals, &s.feeds); err != nil {
		return err
	}
	for _, kv := range []*jetstream.KeyValue{&s.hosts, &s.tokens, &s.catalog, &s.withdrawals, &s.feeds} {
		*kv = mirrored{*kv, s.copy}
	}
	return nil
}

// Close ends the second copy, if there is one. The connection is the caller's.
func (s *Store) Close() error {
	if s.copy == nil {
		return nil
	}
	return errors.Join(s.copy.close(), s.Events.copy.close())
}

func isConflict(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	if !ok {
		var js jetstream.JetStreamError
		if !errors.As(err, &js) || js.APIError() == nil {
			return errors.Is(err, jetstream.ErrKeyExists)
		}
		api = js.APIError()
	}
	return api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence ||
		api.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequenceConstant
}
