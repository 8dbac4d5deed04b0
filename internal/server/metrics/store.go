package metrics

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/server/outbound"
)

// Store answers queries in PromQL.
type Store struct{ client *outbound.Client }

// Open takes the address of a store. It is not asked anything yet.
func Open(text string) (*Store, error) { return OpenWith(text, outbound.Settings{}) }

// OpenWith is Open for a store that needs headers, a token or TLS settings.
func OpenWith(text string, settings outbound.Settings) (*Store, error) {
	client, err := outbound.New(text, settings)
	if err != nil {
		return nil, fmt.Errorf("cannot use the metrics store: %w", err)
	}
	return &Store{client}, nil
}

// Values are what a query comes to. Any of them may be NaN or infinite.
type Values struct {
	ByHost map[string]float64 // by the address in the label that was asked for: see address
	Whole  float64            // the only value, if it has no such label
	IsOne  bool
	scalar bool // the query's type is scalar, which a subquery does not accept
}

// Ask asks for the values of a query at a time, by a label that names hosts.
func (s *Store) Ask(ctx context.Context, query, label string, at time.Time) (v Values, err error) {
	err = s.query(ctx, query, at, func(body []byte) (err error) {
		v, err = read(body, label)
		return err
	})
	return v, err
}

// query passes the body of a successful response to use.
func (s *Store) query(ctx context.Context, query string, at time.Time, use func([]byte) error) error {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	form := url.Values{"query": {query}, "time": {strconv.FormatFloat(float64(at.UnixMilli())/1000, 'f', 3, 64)}}
	res, err := s.client.Do(ctx, outbound.Request{Method: http.MethodPost, Path: "api/v1/query",
		ContentType: "application/x-www-form-urlencoded", Body: form.Encode(), Limit: maxAnswer})
	if err != nil {
		return err
	}
	if res.Code != http.StatusOK {
		var a answer
		if json.Unmarshal(res.Body, &a) != nil || a.Error == "" { // from a proxy
			a.Error = string(res.Body)
		}
		return fmt.Errorf("%s returned %s: %s", s.client.Host(), res.Status(), res.Safe(a.Error))
	}
	if err := use(res.Body); err != nil {
		return fmt.Errorf("%s: %s", s.client.Host(), res.Safe(err.Error()))
	}
	return nil
}

// answer is that of Prometheus.
type answer struct {
	Status, Error string
	Warnings      json.RawMessage
	IsPartial     bool // VictoriaMetrics sets it where others send a warning
	Data          struct {
		ResultType string          `json:"resultType"`
		Result     json.RawMessage `json:"result"`
	}
}

func decode(data []byte) (a answer, err error) {
	if err := json.Unmarshal(data, &a); err != nil {
		return a, fmt.Errorf("the response is not from a Prometheus API: %w", err)
	}
	if a.Status != "success" {
		return a, fmt.Errorf("the query failed with status %q: %s", a.Status, a.Error)
	}
	return a, a.checkComplete()
}

func read(data []byte, label string) (v Values, err error) {
	a, err := decode(data)
	if err != nil {
		return v, err
	}
	switch a.Data.ResultType {
	case "scalar":
		v.IsOne, v.scalar = true, true
		v.Whole, err = number(a.Data.Result)
		return v, err
	case "vector":
		return readVector(a.Data.Result, label)
	}
	return v, fmt.Errorf("the query returns a result of type %q, expected one value per host", a.Data.ResultType)
}

// checkComplete returns an error if data may be missing from the result. A store that cannot reach
// a part of its data still reports success, with a warning.
func (a answer) checkComplete() error {
	if a.IsPartial {
		return errors.New("the metrics store returned a partial result")
	}
	if len(a.Warnings) == 0 || string(a.Warnings) == "null" {
		return nil
	}
	return eachElement(a.Warnings, "warnings", maxWarnings, func(warning string) error {
		if strings.HasPrefix(warning, "PromQL info:") { // advice on the query, which newer versions list under infos
			return nil
		}
		return fmt.Errorf("the result may be partial: the metrics store warned: %s", warning)
	})
}

// series is one element of an instant vector.
type series struct {
	Metric    map[string]string `json:"metric"`
	Value     json.RawMessage   `json:"value"`
	Histogram json.RawMessage   `json:"histogram"`
}

func readVector(data json.RawMessage, label string) (Values, error) {
	values := map[string]float64{}
	err := eachElement(data, "series", maxSeries, func(s series) error {
		if s.Histogram != nil {
			return errors.New("the query returns a native histogram; convert it with histogram_quantile, histogram_avg or histogram_count")
		}
		name := address(s.Metric[label])
		_, twice := values[name]
		_, unlabelled := values[""]
		switch {
		case unlabelled || name == "" && len(values) > 0:
			return fmt.Errorf("the query returns several series, and some lack the label %s; set \"by\" to the label that names the host", label)
		case twice:
			return fmt.Errorf("the query returns more than one value for host %q; aggregate it with \"sum by (%s) (...)\"", name, label)
		}
		var err error
		values[name], err = number(s.Value)
		return err
	})
	if err != nil {
		return Values{}, err
	}
	if x, ok := values[""]; ok {
		return Values{Whole: x, IsOne: true}, nil
	}
	return Values{ByHost: values}, nil
}

// finite leaves out what nobody has measured: no rate of anything comes to so much.
func finite(x float64) bool { return math.Abs(x) < 1e100 }

// number reads [1700000000.123, "0.5"].
func number(data json.RawMessage) (float64, error) {
	var pair [2]json.RawMessage
	var text string
	if json.Unmarshal(data, &pair) != nil || json.Unmarshal(pair[1], &text) != nil {
		return 0, errors.New("a series in the result has no value")
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, fmt.Errorf("the value %.40q in the result is not a number", text)
	}
	return x, nil
}

// Lowest returns the lowest value of a query's series. It is NaN if any series is, which the min
// of PromQL would hide. An empty result is an error.
func (s *Store) Lowest(ctx context.Context, query string, at time.Time) (lowest float64, err error) {
	err = s.query(ctx, query, at, func(body []byte) error {
		a, err := decode(body)
		if err != nil {
			return err
		}
		switch a.Data.ResultType {
		case "scalar":
			lowest, err = number(a.Data.Result)
		case "vector":
			lowest, err = lowestOf(a.Data.Result)
		default:
			err = fmt.Errorf("the query returns a result of type %q, expected a number", a.Data.ResultType)
		}
		return err
	})
	return lowest, err
}

func lowestOf(vector json.RawMessage) (float64, error) {
	lowest, n := math.Inf(1), 0
	err := eachElement(vector, "series", maxSeries, func(s series) error {
		value, err := number(s.Value)
		lowest, n = min(lowest, value), n+1
		return err
	})
	if err == nil && n == 0 {
		err = errors.New("the query returns no series")
	}
	return lowest, err
}

// Limits of a response from Prometheus or Alertmanager. Exceeding one holds the rollout.
const (
	answersWithin = 10 * time.Second
	maxAnswer     = 64 << 20 // some hundred thousand hosts
	maxElement    = 1 << 20  // one series, alert or warning
	maxSeries     = 500_000
	maxAlerts     = 100_000
	maxWarnings   = 1000
)

// eachElement decodes a JSON array one element at a time, so memory use does not depend on how many
// small elements it has. data must be valid JSON; what names the elements in errors.
func eachElement[T any](data []byte, what string, limit int, visit func(T) error) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	if first, err := dec.Token(); err != nil || first != json.Delim('[') {
		return fmt.Errorf("the response has no list of %s", what)
	}
	for n := 0; dec.More(); n++ {
		if n == limit {
			return fmt.Errorf("the response has more than %d %s", limit, what)
		}
		var raw json.RawMessage
		if err := dec.Decode(&raw); err != nil {
			return fmt.Errorf("cannot read the %s in the response: %w", what, err)
		}
		if len(raw) > maxElement {
			return fmt.Errorf("one of the %s in the response is larger than %d MiB", what, maxElement>>20)
		}
		var element T
		if err := json.Unmarshal(raw, &element); err != nil {
			return fmt.Errorf("cannot read the %s in the response: %w", what, err)
		}
		if err := visit(element); err != nil {
			return err
		}
	}
	return nil
}
