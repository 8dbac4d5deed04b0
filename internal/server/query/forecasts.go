package query

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
)

// forecastLife is how long a forecast is reused while its input stays alike.
const forecastLife = 15 * time.Second

// forecast is a result with the input that it was played ahead from.
type forecast[In, Out any] struct {
	from   In
	result Out
}

func (s *Service) eta(id string, rest explain.Rest) explain.ETA {
	type eta = forecast[explain.Rest, explain.ETA]
	f, _ := s.etas.Get(id, func(f eta) bool { return rest.Like(f.from) }, func() (eta, error) { return eta{rest, rest.ETA(s.clock.Now())}, nil })
	return f.result
}

func (s *Service) outlook(o explain.Owing) explain.Outlook {
	type outlook = forecast[explain.Owing, explain.Outlook]
	f, _ := s.outlooks.Get(o.Of, func(f outlook) bool { return o.Like(f.from) }, func() (outlook, error) { return outlook{o, o.Outlook(s.clock.Now())}, nil })
	return f.result
}
