package server

import (
	"errors"
	"log/slog"

	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

// front is what lasts as long as the process, whoever leads.
type front struct {
	*edge.Edge
	cfg      Config
	log      *slog.Logger
	dir      *statedir.Dir
	identity *enrol.Identity
}

func openFront(cfg Config) (f *front, err error) {
	f = &front{cfg: cfg, log: cfg.Log}
	if f.dir, err = statedir.Load(cfg.Dir); err != nil {
		return nil, err
	}
	f.identity = f.dir.Identity
	if err = errors.Join(f.dropForeign(), f.placed()); err == nil {
		f.Edge, err = edge.Open(edge.Config{NATSListen: cfg.NATSListen, Advertise: cfg.Advertise, Public: cfg.Public, Log: cfg.Log,
			Stores: cfg.Cluster == nil, Strangers: cfg.strangers}, f.dir)
	}
	if err != nil {
		f.dir.Close()
		return nil, err
	}
	return f, nil
}

func (f *front) close() {
	f.NATS.Close()
	f.dir.Close()
}
