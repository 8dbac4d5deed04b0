package edge

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnsComeInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := newTurns(1)
		began, order := time.Now(), []string{}
		var mu sync.Mutex // guards order
		for i := range 6 {
			go func() {
				handshake, fail := context.WithCancel(t.Context())
				defer fail()
				end, err := line.take(handshake, fmt.Sprint("host", i))
				mu.Lock()
				order = append(order, fmt.Sprint(i, " ", time.Since(began), " ", err))
				mu.Unlock()
				time.Sleep(100 * time.Millisecond)
				switch i {
				case 1: // stops in the middle
					time.Sleep(time.Second)
				case 2: // fails
				default:
					end()
					end()
				}
			}()
			synctest.Wait()
		}
		time.Sleep(time.Minute)
		mu.Lock()
		defer mu.Unlock()
		if got, want := fmt.Sprint(order), "[0 0s <nil> 1 100ms <nil> 2 350ms <nil> 3 450ms <nil> 4 550ms <nil> 5 650ms <nil>]"; got != want {
			t.Errorf("turns: %s, want %s", got, want)
		}
	})
}

// TestNobodyTakesAllTurns: one host that begins many handshakes and stops in the
// middle of each keeps the others waiting for one of them.
func TestNobodyTakesAllTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line, began := newTurns(1), time.Now()
		for range 1000 {
			go func() { _, _ = line.take(t.Context(), "thief") }()
		}
		synctest.Wait()
		if _, err := line.take(t.Context(), "host"); err != nil || time.Since(began) != turnLimit {
			t.Errorf("a turn after %s, %v", time.Since(began), err)
		}
		time.Sleep(time.Minute)
	})
}

func TestNobodyWaitsForATurnInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		line := newTurns(1)
		for i := range 100 { // each stops in the middle
			go func() { _, _ = line.take(t.Context(), fmt.Sprint(i)) }()
		}
		synctest.Wait()
		began := time.Now()
		if _, err := line.take(t.Context(), "host"); err == nil || time.Since(began) != turnWait {
			t.Errorf("sent away after %s: %v", time.Since(began), err)
		}
		time.Sleep(time.Minute)
		if len(line.taken) != 0 {
			t.Error("a turn is lost")
		}
	})
}
