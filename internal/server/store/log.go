package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"
)

// Log is an append-only stream. Sequences run from 1 without gaps; Trim, which
// must not run beside Append, drops the oldest.
type Log struct {
	js      jetstream.JetStream
	stream  jetstream.Stream
	subject string
	// limited: the stream drops an old entry for each new one, see Trim.
	limited bool
	copy    *logCopy // nil for none
	shared  bool     // on a cluster, where unanswered requests are repeated
	// wrote gets the result of each append. It may be nil.
	wrote func(error)
}

// dedupWindow is how long the stream remembers message ids.
const dedupWindow = 2 * time.Minute

func openLog(ctx context.Context, m maker, name, subject string) (*Log, error) {
	stream, err := m.stream(ctx, jetstream.StreamConfig{
		Name: name, Subjects: []string{subject},
		Retention: jetstream.LimitsPolicy, Duplicates: dedupWindow,
		DenyDelete: true, DenyPurge: true,
	})
	if m.o.Shared {
		stream = resentStream{stream}
	}
	return &Log{js: m.js, stream: stream, subject: subject, shared: m.o.Shared}, err
}

// Last is the sequence of the newest entry, 0 for an empty log.
func (l *Log) Last(ctx context.Context) (uint64, error) {
	info, err := l.stream.Info(ctx)
	if err != nil {
		return 0, fmt.Errorf("read log state: %w", err)
	}
	return info.State.LastSeq, nil
}

// ErrLost says that the disk no longer has what was once stored.
var ErrLost = errors.New("data is damaged on disk or was deleted")

// publishTries bounds how often an append whose answer is missing is repeated.
const publishTries = 3

// Append writes data right behind entry last and returns its sequence. It
// returns ErrConflict when somebody else wrote there. A missing answer is not
// a failure: it reads back what stands at last+1, and repeats the write under
// the same message id and condition, which cannot store it twice. ErrUnknown
// remains when the store stays silent.
func (l *Log) Append(ctx context.Context, last uint64, data []byte) (uint64, error) {
	seq, err := l.append(ctx, last, data)
	if l.wrote != nil {
		l.wrote(err)
	}
	if err == nil && l.copy != nil {
		l.copy.add(seq, data)
	}
	return seq, err
}

func (l *Log) append(ctx context.Context, last uint64, data []byte) (uint64, error) {
	if err := l.unlimit(ctx); err != nil {
		return 0, fmt.Errorf("append to log: %w: %w", ErrUnknown, err)
	}
	id := nuid.Next()
	var failure error
	for try := range publishTries {
		if err := ctx.Err(); err != nil {
			return 0, fmt.Errorf("append to log: %w: %w", ErrUnknown, err)
		}
		ack, err := l.publish(ctx, last, id, data)
		if err == nil {
			return ack, nil
		}
		failure = err
		// Both a conflict and silence may hide one's own earlier write.
		switch mine, readErr := l.holds(ctx, last+1, id); {
		case readErr == nil && mine:
			return last + 1, nil
		case readErr == nil:
			return 0, fmt.Errorf("append to log after %d: %w", last, ErrConflict)
		case errors.Is(readErr, ErrNotFound) && isConflict(err) && try == 0: // else an earlier try may still be stored
			return 0, fmt.Errorf("append to log after %d: %w", last, ErrConflict)
		}
	}
	return 0, fmt.Errorf("append to log after %d: %w: %w", last, ErrUnknown, failure)
}

func (l *Log) publish(ctx context.Context, last uint64, id string, data []byte) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	write := func(ctx context.Context) (uint64, error) {
		ack, err := l.js.PublishMsg(ctx, &nats.Msg{Subject: l.subject, Data: data, Header: nats.Header{}},
			jetstream.WithMsgID(id), jetstream.WithExpectLastSequence(last), jetstream.WithRetryAttempts(0))
		if err != nil {
			return 0, err
		}
		return ack.Sequence, nil
	}
	if l.shared {
		return resendWrite(ctx, write)
	}
	return write(ctx)
}

// holds reports whether entry seq was written under the message id.
func (l *Log) holds(ctx context.Context, seq uint64, id string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, opLimit)
	defer cancel()
	msg, err := l.stream.GetMsg(ctx, seq)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return false, ErrNotFound
	}
	if err != nil {
		return false, fmt.Errorf("read back entry %d: %w", seq, err)
	}
	return msg.Header.Get(nats.MsgIdHdr) == id, nil
}

// Trim drops the entries up to a sequence, which must not be the last. The stream
// lets nobody delete, so that no slip can; but it keeps to a limit that is set for
// a moment. Until that is lifted, nothing is appended.
func (l *Log) Trim(ctx context.Context, upTo uint64) error {
	info, err := l.stream.Info(ctx)
	if err != nil {
		return fmt.Errorf("trim log: %w", err)
	}
	if upTo < max(1, info.State.FirstSeq) {
		return nil
	}
	if upTo >= info.State.LastSeq {
		return fmt.Errorf("trim log up to %d: it ends at %d", upTo, info.State.LastSeq)
	}
	l.limited = true
	if err := l.limit(ctx, int64(info.State.LastSeq-upTo)); err != nil {
		return fmt.Errorf("trim log: %w", err)
	}
	if l.copy != nil {
		if err := l.copy.turn(); err != nil {
			l.copy.failed.Store(true)
			return fmt.Errorf("trim the copy of the log: %w", err)
		}
	}
	return l.unlimit(ctx)
}

func (l *Log) unlimit(ctx context.Context) error {
	if !l.limited {
		return nil
	}
	if err := l.limit(ctx, -1); err != nil {
		return fmt.Errorf("remove the log's size limit: %w", err)
	}
	l.limited = false
	return nil
}

func (l *Log) limit(ctx context.Context, entries int64) error {
	config := l.stream.CachedInfo().Config
	config.MaxMsgs = entries
	_, err := l.js.UpdateStream(ctx, config)
	return err
}
