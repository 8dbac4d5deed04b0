package logs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// Limits of one call of journalctl.
const (
	maxOutput  = 512 << 10 // bytes
	maxRecords = 1000
	runLimit   = 20 * time.Second
)

func run(ctx context.Context, args ...string) (string, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	out, err := subprocess.Command{Args: args, Limit: maxOutput, Grace: time.Second}.Run(ctx)
	if cut := errors.Is(err, subprocess.ErrOutputLimit); cut || err == nil {
		return out.Stdout, cut, nil
	}
	return "", false, fmt.Errorf("%s: %w: %s", args[0], err, humanize.FirstLine(out.Stderr))
}

// record has the fields of the journal that are used here. Only systemd's own records are asked for the last five.
type record struct {
	At         text `json:"__REALTIME_TIMESTAMP"`
	Message    text `json:"MESSAGE"`
	ID         text `json:"MESSAGE_ID"`
	Unit       text `json:"UNIT"`
	Invocation text `json:"INVOCATION_ID"`
	Result     text `json:"UNIT_RESULT"`
	Status     text `json:"EXIT_STATUS"`
}

type text string

func (t *text) UnmarshalJSON(data []byte) error {
	_ = json.Unmarshal(data, (*string)(t)) // the journal gives binary and repeated values as arrays
	return nil
}

func (r record) time() time.Time {
	micros, _ := strconv.ParseInt(string(r.At), 10, 64) // every record has one
	return time.UnixMicro(micros)
}

// records returns those of a query that are later than a time, in the order of the output.
func (r Reader) records(ctx context.Context, after time.Time, query ...string) (all []record, cut bool, err error) {
	command := []string{"journalctl", "--quiet", "--no-pager", "--output=json", fmt.Sprintf("--since=@%d", after.Unix()),
		"--output-fields=MESSAGE,MESSAGE_ID,UNIT,INVOCATION_ID,UNIT_RESULT,EXIT_STATUS"}
	output, cut, err := r.Run(ctx, append(command, query...)...)
	for line := range strings.Lines(output) {
		var rec record
		if json.Unmarshal([]byte(line), &rec) == nil && rec.time().After(after) {
			all = append(all, rec)
		}
	}
	return all, cut, err
}

// lastRecords returns the last ones of a query, oldest first. Without --reverse, older versions would give the first.
func (r Reader) lastRecords(ctx context.Context, after time.Time, query ...string) (all []record, more bool, err error) {
	all, cut, err := r.records(ctx, after, append([]string{"--reverse", fmt.Sprint("--lines=", maxRecords)}, query...)...)
	slices.Reverse(all)
	return all, cut || len(all) == maxRecords, err
}

// matches selects the records of a source. Anybody can choose an identifier, but the kernel vouches for the user and the unit.
func (s Source) matches() []string {
	if len(s.Identifiers) == 0 {
		return []string{"_SYSTEMD_UNIT=" + s.Unit}
	}
	return append(prefixed("SYSLOG_IDENTIFIER=", s.Identifiers), "_UID=0")
}

func prefixed(prefix string, values []string) (all []string) {
	for _, value := range values {
		all = append(all, prefix+value)
	}
	return all
}

func (r Reader) journalTail(ctx context.Context, s *Source, since time.Time, take func([]byte, time.Time)) error {
	all, _, err := r.lastRecords(ctx, since, s.matches()...)
	for _, rec := range all {
		take([]byte(rec.Message), rec.time())
	}
	return err
}

// followJournal takes the records after a position, and moves it. Of a flood, it takes the first and the last.
func (r Reader) followJournal(ctx context.Context, p *Position, query []string, take func(record)) error {
	takeAll := func(all []record) {
		for _, rec := range all {
			take(rec)
			p.Time = rec.time()
		}
	}
	first, cut, err := r.records(ctx, p.Time, query...)
	if takeAll(first); !cut {
		return err
	}
	last, _, err := r.lastRecords(ctx, p.Time, query...)
	takeAll(last)
	return err
}
