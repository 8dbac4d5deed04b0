package store_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/store/natstest"
)

// TestLogIsLinearizable has three writers and readers use the log while nodes are killed,
// frozen and cut off, and looks for an order in which one machine could have answered the
// same. AFLOAT_RUNS says how many runs there are, AFLOAT_SEED which comes first.
func TestLogIsLinearizable(t *testing.T) {
	clusters(t)
	runs, first := number(t, "AFLOAT_RUNS", 3), number(t, "AFLOAT_SEED", 1)
	nodes := natstest.StartNodes(t, 3)
	var logs []*store.Log
	for i := range 3 {
		logs = append(logs, shared(t, nodes.URLs(), i == 0).Events)
	}
	unknown := 0
	for seed := first; seed < first+runs; seed++ {
		ops := play(t, nodes, logs, rand.New(rand.NewPCG(uint64(seed), 0)))
		for _, op := range ops {
			if op.Output.(answer).outcome == "unknown" {
				unknown++
			}
		}
		switch porcupine.CheckOperationsTimeout(model(), observed(ops), time.Minute) {
		case porcupine.Ok:
		case porcupine.Illegal:
			t.Fatalf("seed %d: no order explains what the log answered:\n%s", seed, tell(ops))
		default:
			t.Fatalf("seed %d: the checker timed out, so the history is unverified:\n%s", seed, tell(ops))
		}
	}
	t.Logf("%d answers were missing", unknown)
}

// observed drops the unanswered operations that left no trace: reads, and appends
// whose value no read returned. The model lets those have no effect, so a history that is
// linearizable without them is linearizable with them. Each one doubles the checker's search.
func observed(ops []porcupine.Operation) []porcupine.Operation {
	read := map[string]bool{}
	for _, op := range ops {
		for _, value := range op.Output.(answer).read {
			read[value] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool {
		return op.Output.(answer).outcome == "unknown" && !read[op.Input.(asked).value]
	})
}

// TestUnansweredOperations checks histories with 60 unanswered reads, which the checker cannot search in full.
func TestUnansweredOperations(t *testing.T) {
	ops := []porcupine.Operation{{Input: asked{0, "a"}, Call: 1, Output: answer{outcome: "unknown"}, Return: math.MaxInt64}}
	for i := range 60 {
		ops = append(ops, porcupine.Operation{ClientId: i + 2, Input: asked{}, Call: 2, Output: answer{outcome: "unknown"}, Return: math.MaxInt64})
	}
	ops = append(ops, porcupine.Operation{ClientId: 1, Input: asked{}, Call: 3, Output: answer{"ok", []string{"a"}}, Return: 4})
	if got := porcupine.CheckOperationsTimeout(model(), observed(ops), 10*time.Second); got != porcupine.Ok {
		t.Errorf("an unanswered append that was read: %s", got)
	}
	ops = append(ops, porcupine.Operation{ClientId: 1, Input: asked{}, Call: 5, Output: answer{outcome: "ok"}, Return: 6})
	if got := porcupine.CheckOperationsTimeout(model(), observed(ops), 10*time.Second); got != porcupine.Illegal {
		t.Errorf("an entry that was read and then lost: %s", got)
	}
}

// TestModelFindsWrongLogs is the control: what a broken store would answer has no order.
func TestModelFindsWrongLogs(t *testing.T) {
	first := porcupine.Operation{Input: asked{0, "a"}, Call: 1, Output: answer{outcome: "ok"}, Return: 2}
	for _, tc := range []struct {
		name  string
		q     asked
		read  []string
		right bool
	}{
		{"it is read", asked{}, []string{"a"}, true},
		{"it is lost", asked{}, nil, false},
		{"it is there twice", asked{}, []string{"a", "a"}, false},
		{"another takes its place", asked{0, "b"}, nil, false},
	} {
		then := porcupine.Operation{ClientId: 1, Input: tc.q, Call: 3, Output: answer{"ok", tc.read}, Return: 4}
		if got := porcupine.CheckOperations(model(), []porcupine.Operation{first, then}); got != tc.right {
			t.Errorf("%s: linearizable %v", tc.name, got)
		}
	}
}

func number(t *testing.T, name string, usual int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// asked is one operation: an append behind an entry, or with an empty value a reading
// from there on.
type asked struct {
	after uint64
	value string
}

type answer struct {
	outcome string // "ok", "conflict" or "unknown"
	read    []string
}

// model is the log as one machine would keep it. Its state are the entries of the run.
func model() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Init: func() []any { return []any{""} },
		Step: func(state, input, output any) []any {
			return step(state.(string), input.(asked), output.(answer))
		},
	}
	return m.ToModel()
}

func step(state string, q asked, a answer) []any {
	entries := strings.Split(state, ",")[1:]
	switch fits := uint64(len(entries)) == q.after; {
	case a.outcome == "unknown" && q.value != "" && fits:
		return []any{state, state + "," + q.value}
	case a.outcome == "unknown":
		return []any{state}
	case q.value == "" && q.after <= uint64(len(entries)) && slices.Equal(entries[q.after:], a.read):
		return []any{state}
	case q.value != "" && a.outcome == "ok" && fits:
		return []any{state + "," + q.value}
	case q.value != "" && a.outcome == "conflict": // also when the entry in its place is not to be read yet, and may never be
		return []any{state}
	}
	return nil
}

// play uses the log for two seconds while something happens to a node.
func play(t *testing.T, nodes *natstest.Nodes, logs []*store.Log, r *rand.Rand) (ops []porcupine.Operation) {
	t.Helper()
	base := settled(t, logs[0])
	until := time.Now().Add(2 * time.Second)
	var mu sync.Mutex // guards ops
	var users sync.WaitGroup
	for client := range len(logs) {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		users.Go(func() {
			last := uint64(0)
			for n := 0; time.Now().Before(until); n++ {
				q := asked{after: last}
				if own.IntN(3) > 0 {
					q.value = fmt.Sprintf("%d-%d", client, n)
				}
				began := time.Now()
				a := ask(t.Context(), logs[client%len(logs)], base, q)
				op := porcupine.Operation{ClientId: client, Input: q, Call: began.UnixNano(), Output: a, Return: time.Now().UnixNano()}
				if a.outcome == "unknown" { // it may still happen
					op.Return = math.MaxInt64
					client += len(logs) // one that waits for ever asks nothing else
				}
				if last += uint64(len(a.read)); a.outcome == "ok" && q.value != "" {
					last++
				}
				mu.Lock()
				ops = append(ops, op)
				mu.Unlock()
			}
		})
	}
	hurt(nodes, r)
	users.Wait()
	nodes.Ready()
	return ops
}

// ask does one operation. The log had base entries before the run.
func ask(ctx context.Context, log *store.Log, base uint64, q asked) (a answer) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var err error
	if q.value == "" {
		err = log.Replay(ctx, base+q.after, func(_ uint64, data []byte) error { a.read = append(a.read, string(data)); return nil })
	} else {
		_, err = log.Append(ctx, base+q.after, []byte(q.value))
	}
	switch {
	case err == nil:
		a.outcome = "ok"
	case errors.Is(err, store.ErrConflict):
		a.outcome = "conflict"
	default:
		a = answer{outcome: "unknown"}
	}
	return a
}

// hurt does something to a node, and mends it.
func hurt(nodes *natstest.Nodes, r *rand.Rand) {
	i, lasts := r.IntN(len(nodes.Addrs)), time.Duration(200+r.IntN(1200))*time.Millisecond
	time.Sleep(time.Duration(r.IntN(500)) * time.Millisecond)
	switch r.IntN(4) {
	case 0:
		nodes.Kill(i)
		time.Sleep(lasts)
		nodes.Start(i)
	case 1:
		nodes.Freeze(i, true)
		time.Sleep(lasts)
		nodes.Freeze(i, false)
	case 2:
		nodes.Cut(i, true)
		time.Sleep(lasts)
		nodes.Cut(i, false)
	}
}

// settled is the log's last entry once all that was sent to it has arrived.
func settled(t *testing.T, log *store.Log) uint64 {
	t.Helper()
	for {
		before, err := log.Last(t.Context())
		if err == nil {
			if last, err := log.Append(t.Context(), before, []byte("begin")); err == nil {
				return last
			}
		}
		if t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
}

func tell(ops []porcupine.Operation) string {
	slices.SortFunc(ops, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
	var b strings.Builder
	for _, op := range ops {
		fmt.Fprintf(&b, "%d..%d client %d: %+v -> %+v\n", (op.Call-ops[0].Call)/1e6, (op.Return-ops[0].Call)/1e6, op.ClientId, op.Input, op.Output)
	}
	return b.String()
}
