package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// journalRecord has the fields of the journal that tell of a crash. A value that is not text is left empty.
// The sender chooses each field whose name has no leading underscore.
type journalRecord struct {
	At      journalText `json:"__REALTIME_TIMESTAMP"`
	Message journalText `json:"MESSAGE"`
	Unit    journalText `json:"_SYSTEMD_UNIT"`
	PID     journalText `json:"_PID"`
	UID     journalText `json:"_UID"`
	Name    journalText `json:"_COMM"`
	// Transport is "kernel" for the kernel's own log.
	Transport journalText `json:"_TRANSPORT"`

	DumpedUnit    journalText `json:"COREDUMP_UNIT"`
	DumpedUID     journalText `json:"COREDUMP_UID"`
	DumpedProgram journalText `json:"COREDUMP_EXE"`
}

type journalText string

func (t *journalText) UnmarshalJSON(data []byte) error {
	_ = json.Unmarshal(data, (*string)(t)) // the journal gives binary and repeated values as arrays
	return nil
}

// number returns -1 for a missing value, so that it is not taken for root.
func (t journalText) number() int64 {
	n, err := strconv.ParseInt(string(t), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

func (r journalRecord) time() time.Time { return time.UnixMicro(r.At.number()) }

// readJournal returns some fields of the records that a query selects. After a flood, it returns the first ones.
func readJournal(ctx context.Context, run boot.Runner, since time.Time, fields string, query ...string) (all []journalRecord, flooded bool, err error) {
	text, err := run(ctx, "journalctl", append([]string{"--quiet", "--no-pager", "--output=json", "--output-fields=" + fields,
		fmt.Sprintf("--since=@%d", since.Unix())}, query...)...)
	// With --grep, journalctl also fails if nothing matches, and if it was built without that option.
	complaint := boot.Complaint(err)
	nothing := text == "" && ctx.Err() == nil && (complaint == "" || strings.Contains(complaint, "pattern matching"))
	flooded = errors.Is(err, subprocess.ErrOutputLimit)
	if err != nil && !nothing && !flooded {
		return nil, false, fmt.Errorf("look for crashed processes: %w", err)
	}
	for line := range strings.Lines(text) {
		var r journalRecord
		if json.Unmarshal([]byte(line), &r) == nil && !r.time().Before(since) {
			all = append(all, r)
		}
	}
	return all, flooded, nil
}
