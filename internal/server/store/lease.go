package store

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/task"
)

const (
	leadStream   = "AFLOAT_LEAD"
	leaseSubject = "afloat.lead.lease"
	epochSubject = "afloat.lead.epoch"
	keptPrefix   = "afloat.lead.kept."
	nameSubject  = "afloat.lead.identity"
)

// Lease says that one server leads. It is for liveness only: what keeps a
// deposed leader from doing harm is the epoch in every append and every order.
type Lease struct {
	store *Store
	owner string
	ttl   time.Duration

	mu  sync.Mutex // guards seq and url; held while the store writes, which may hang
	seq uint64
	url string // "" until Announce
	// term is the epoch that the lease began with.
	term uint64

	epoch atomic.Uint64 // read by all who answer hosts: they never wait for the store
}

// Epoch grows with each leadership and never repeats.
func (l *Lease) Epoch() uint64 { return l.epoch.Load() }

// Leader is who leads, as the others see it.
type Leader struct {
	Owner string `json:"owner"`
	// URL is that of its HTTPS listener, and Term the epoch that it began with, which tells
	// this leadership from all others. Both are missing until it answers.
	URL  string `json:"url,omitempty"`
	Term uint64 `json:"term,omitempty"`
}

// holder is who has the lease, the zero value for nobody.
func (s *Store) holder(ctx context.Context) (seq uint64, held Leader, err error) {
	seq, data, err := s.leadState(ctx, leaseSubject)
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &held)
	}
	return seq, held, err
}

// Leader is who leads now, the zero value for nobody.
func (s *Store) Leader(ctx context.Context) (Leader, error) {
	_, held, err := s.holder(ctx)
	return held, err
}

// HeldError says who leads now.
type HeldError struct{ Leader }

func (e *HeldError) Error() string {
	return fmt.Sprintf("the leader lease is held by server %s", e.Owner)
}

func openLead(ctx context.Context, m maker) (jetstream.Stream, error) {
	return m.stream(ctx, jetstream.StreamConfig{
		Name: leadStream, Subjects: []string{leaseSubject, epochSubject, nameSubject, keptPrefix + "*"},
		MaxMsgsPerSubject: 1, AllowMsgTTL: true, SubjectDeleteMarkerTTL: time.Hour,
	})
}

// Lead takes the lease for owner and begins a new epoch. While another owner
// holds it the error is a *HeldError. The same owner takes it over at once: a
// server that was killed must not wait for its own ghost. ttl is at least one second.
func (s *Store) Lead(ctx context.Context, owner string, ttl time.Duration) (*Lease, error) {
	seq, held, err := s.holder(ctx)
	if err != nil {
		return nil, fmt.Errorf("acquire the leader lease: %w", err)
	}
	if held.Owner != "" && held.Owner != owner {
		return nil, &HeldError{held}
	}
	l := &Lease{store: s, owner: owner, ttl: ttl, seq: seq}
	if err := l.Renew(ctx); err != nil {
		return nil, fmt.Errorf("acquire the leader lease: %w", err)
	}
	epoch, err := s.nextEpoch(ctx, 0)
	if err != nil {
		return nil, fmt.Errorf("acquire the leader lease: %w", err)
	}
	l.epoch.Store(epoch)
	l.term = epoch
	s.lease.Store(l)
	return l, nil
}

// TTL is how long the lease lasts without being renewed.
func (l *Lease) TTL() time.Duration { return l.ttl }

// Term tells this leadership from all others.
func (l *Lease) Term() uint64 { return l.term }

// Announce tells the other servers that this one answers now, and where.
func (l *Lease) Announce(ctx context.Context, url string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.url = url
	return l.insist(ctx, l.renew)
}

// Release lets another server lead at once. The lease is of no use after it.
func (l *Lease) Release(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.insist(ctx, func(ctx context.Context) error {
		_, err := l.store.leadPublish(ctx, leaseSubject, l.seq, nil)
		return err
	})
	_, held := errors.AsType[*HeldError](err)
	if anotherLeads := held || errors.Is(err, ErrConflict); err != nil && !anotherLeads {
		return fmt.Errorf("release lease: %w", err)
	}
	return nil
}

// conflictPause is about as long as a NATS cluster takes to replicate a write.
const conflictPause = 10 * time.Millisecond

// insist repeats a write for up to one TTL while it conflicts with this lease's own renewals. NATS may store
// a cancelled renewal, and refuses other writes while it replicates that one. The caller holds mu.
func (l *Lease) insist(ctx context.Context, write func(context.Context) error) error {
	for began := time.Now(); ; {
		err := write(ctx)
		if !errors.Is(err, ErrConflict) || time.Since(began) > l.ttl || !task.Sleep(ctx, conflictPause) {
			return err
		}
		if err := l.catchUp(ctx); err != nil {
			return err
		}
	}
}

// Renew keeps the lease for another ttl, or returns ErrConflict: somebody else leads.
// It publishes with both the TTL and the expected sequence: a plain KV update
// would drop the TTL, and the lease would never expire.
func (l *Lease) Renew(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renew(ctx)
}

func (l *Lease) renew(ctx context.Context) error {
	held := Leader{Owner: l.owner}
	if l.url != "" {
		held.URL, held.Term = l.url, l.term
	}
	data, err := json.Marshal(held)
	if err != nil {
		return fmt.Errorf("renew lease: %w", err)
	}
	seq, err := l.store.leadPublish(ctx, leaseSubject, l.seq, data, jetstream.WithMsgTTL(l.ttl))
	if err != nil {
		return fmt.Errorf("renew lease: %w", err)
	}
	l.seq = seq
	return nil
}

// nextEpoch begins the epoch after the stored one and after floor.
func (s *Store) nextEpoch(ctx context.Context, floor uint64) (uint64, error) {
	seq, data, err := s.leadState(ctx, epochSubject)
	if err != nil {
		return 0, err
	}
	var epoch uint64
	if len(data) > 0 {
		if epoch, err = strconv.ParseUint(string(data), 10, 64); err != nil {
			return 0, fmt.Errorf("read epoch: %w", err)
		}
	}
	epoch = max(epoch, floor) + 1
	if _, err := s.leadPublish(ctx, epochSubject, seq, strconv.AppendUint(nil, epoch, 10)); err != nil {
		return 0, fmt.Errorf("begin epoch %d: %w", epoch, err)
	}
	return epoch, nil
}

// Raise begins a new epoch above floor under the same lease: a host has seen
// a higher one than the store, which then lost its tail or was restored.
func (l *Lease) Raise(ctx context.Context, floor uint64) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Check(ctx); err != nil {
		return 0, fmt.Errorf("raise epoch: %w", err)
	}
	epoch, err := l.store.nextEpoch(ctx, floor)
	if err != nil {
		return 0, fmt.Errorf("raise epoch: %w", err)
	}
	l.epoch.Store(epoch)
	return epoch, nil
}

// Check returns ErrConflict when another epoch than this lease's has begun.
func (l *Lease) Check(ctx context.Context) error {
	_, epoch, err := l.store.leadState(ctx, epochSubject)
	if err != nil {
		return err
	}
	if string(epoch) != strconv.FormatUint(l.Epoch(), 10) {
		return fmt.Errorf("another leader has started epoch %s: %w", epoch, ErrConflict)
	}
	return nil
}

// leadState returns the last sequence on subject and its data; an expired
// lease leaves a marker, which has a sequence and no data.
func (s *Store) leadState(ctx context.Context, subject string) (uint64, []byte, error) {
	msg, err := s.lead.GetLastMsgForSubject(ctx, subject)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, fmt.Errorf("read %s: %w", subject, err)
	}
	if msg.Header.Get(jetstream.MarkerReasonHeader) != "" {
		return msg.Sequence, nil, nil
	}
	return msg.Sequence, msg.Data, nil
}

func (s *Store) leadPublish(ctx context.Context, subject string, last uint64, data []byte, opts ...jetstream.PublishOpt) (uint64, error) {
	seq, err := publishAfter(ctx, s.js, subject, last, data, opts...)
	s.Failures.Note("leader lease", err)
	return seq, err
}

// publishAfter writes on a subject whose last message is at last, or returns ErrConflict.
func publishAfter(ctx context.Context, js jetstream.JetStream, subject string, last uint64, data []byte, opts ...jetstream.PublishOpt) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	opts = append(opts, jetstream.WithExpectLastSequencePerSubject(last), jetstream.WithRetryAttempts(0))
	ack, err := js.PublishMsg(ctx, &nats.Msg{Subject: subject, Data: data, Header: nats.Header{}}, opts...)
	if isConflict(err) {
		return 0, ErrConflict
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return ack.Sequence, nil
}

// leadReplace writes data whatever is on subject.
func (s *Store) leadReplace(ctx context.Context, subject string, data []byte) error {
	return s.leadChange(ctx, subject, func([]byte) ([]byte, error) { return data, nil })
}

// leadChange replaces what is on subject by compare and swap.
func (s *Store) leadChange(ctx context.Context, subject string, fn func(old []byte) ([]byte, error)) error {
	for range changeTries {
		seq, old, err := s.leadState(ctx, subject)
		if err != nil {
			return err
		}
		data, err := fn(old)
		if err != nil || bytes.Equal(old, data) {
			return err
		}
		if _, err := s.leadPublish(ctx, subject, seq, data); !errors.Is(err, ErrConflict) {
			return err
		}
	}
	return ErrConflict
}

// Recover settles a renewal whose outcome was lost: it renews again if the
// lease is still this owner's, or free, and no other epoch has begun.
// It returns ErrConflict or a *HeldError only if another server has taken over.
func (l *Lease) Recover(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.catchUp(ctx); err != nil {
		return err
	}
	err := l.renew(ctx)
	if errors.Is(err, ErrConflict) { // the expiry or a late renewal may have come between; the next call can tell
		return fmt.Errorf("recover lease: %w: it changed meanwhile", ErrUnknown)
	}
	return err
}

// catchUp adopts the lease's stored sequence, unless another server has taken over. The caller holds mu.
func (l *Lease) catchUp(ctx context.Context) error {
	seq, held, err := l.store.holder(ctx)
	if err != nil {
		return fmt.Errorf("recover lease: %w", err)
	}
	// The epoch is read second, so that it shows a rival that has already released the lease.
	if err := l.Check(ctx); err != nil {
		return fmt.Errorf("recover lease: %w", err)
	}
	if held.Owner != "" && held.Owner != l.owner {
		return &HeldError{held}
	}
	l.seq = seq
	return nil
}

// Keep keeps something small for whichever server leads next, under a name of letters, digits and dashes.
func (s *Store) Keep(ctx context.Context, name string, data []byte) error {
	return s.ChangeKept(ctx, name, func([]byte) ([]byte, error) { return data, nil })
}

// ChangeKept is Keep by compare and swap.
func (s *Store) ChangeKept(ctx context.Context, name string, fn func(old []byte) ([]byte, error)) error {
	if err := s.leadChange(ctx, keptPrefix+name, fn); err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return nil
}

// Kept returns what Keep kept, nil for nothing.
func (s *Store) Kept(ctx context.Context, name string) ([]byte, error) {
	_, data, err := s.leadState(ctx, keptPrefix+name)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return data, nil
}
