package client

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// meter takes readings of the host's resource use while the server asks for them. They travel with
// the requests for orders, so they cause no report. Only askLoop uses it.
type meter struct {
	read  func(uptime time.Duration) *wire.Usage // nil if the host cannot measure
	every time.Duration                          // 0 while the server asks for nothing
	last  time.Duration                          // the uptime of the last reading
	// baseline was read before the host got its last orders, and is kept until the server has it.
	baseline *wire.Usage
}

// reading returns what a request that leaves now carries, or nil.
func (m *meter) reading(now time.Duration) *wire.Usage {
	switch {
	case m.baseline != nil:
		return m.baseline
	case m.every == 0 || now < m.last+m.every:
		return nil
	}
	m.last = now
	return m.read(now)
}

// answered takes the server's answer to a request. The caller must not hand on the orders before it returns.
func (m *meter) answered(order wire.Measure, now time.Duration) {
	refused := m.baseline != nil // the server got one just now, so another would only make a busy loop
	m.every, m.baseline = 0, nil
	if m.read == nil || order.Every <= 0 {
		return
	}
	m.every = max(order.Every, wire.MinMeasureEvery)
	if order.Baseline && !refused {
		m.baseline, m.last = m.read(now), now
	}
}

// wait shortens the time until the next request, so that the next reading is on time.
func (m *meter) wait(usual, now time.Duration) time.Duration {
	const soon = 100 * time.Millisecond
	switch {
	case m.every == 0:
		return usual
	case m.baseline != nil:
		return min(usual, soon)
	}
	return min(usual, max(m.last+m.every-now, soon))
}
