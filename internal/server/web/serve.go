package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/doctor"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/notify"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
	"github.com/afloat-project/afloat/internal/server/web/ui"
)

// Config of Serve.
type Config struct {
	Server *server.Server // for Serve
	State  string         // the server's state directory
	Listen []string       // HOST:PORT of the HTTPS listeners
	Socket string         // path of the operators' socket
	Roles  httpapi.Roles
	OpenID *ui.OpenID // nil: people sign in by links alone
	Log    *slog.Logger
	// Heartbeat is pinged while this server leads and is healthy. It may be nil.
	Heartbeat *notify.Heartbeat
	// Simulated marks every web page as showing a simulated fleet.
	Simulated bool
}

const (
	headerLimit  = 20 * time.Second // a host under emulation needs seconds for TLS
	idleLimit    = 2 * time.Minute
	requestLimit = 10 * time.Minute // a bundle over a thin line
	closeLimit   = 3 * time.Second
)

// Front is the part of a server that lasts, whoever leads.
type Front interface {
	Room() edge.Room
	HTTPS() *tls.Config
	Public() edge.Public
	SetHTTPS(net.Addr)
	GrantsRequest(r *http.Request, who string, until time.Time) bool
	ServeWebSocket(http.ResponseWriter, *http.Request) error
}

// Doors are the listeners of a process, and who answers there just now.
type Doors struct {
	cfg           Config
	listeners     []net.Listener // the operators' socket first
	local, remote *http.Server
	certificate   func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	now           atomic.Pointer[answers]
}

type answers struct{ local, remote http.Handler }

// Serve answers hosts and operators until ctx ends. It calls ready once every
// listener is open. The server must be running.
func Serve(ctx context.Context, cfg Config, ready func()) error {
	d, err := Open(cfg.Server, cfg)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	leads := make(chan error, 1) // whoever ends first ends the other
	go func() { defer end(); leads <- d.Lead(ctx, cfg.Server, ready) }()
	err = d.Run(ctx)
	end()
	return errors.Join(err, <-leads)
}

// Open opens the listeners. Nobody answers before Run.
func Open(f Front, cfg Config) (*Doors, error) {
	d := &Doors{cfg: cfg}
	var err error
	conf := f.HTTPS()
	conf.NextProtos = []string{"http/1.1"} // one request at a time on each connection
	d.certificate = conf.GetCertificate
	if d.listeners, err = listen(f, cfg, conf); err != nil {
		return nil, err
	}
	f.SetHTTPS(d.listeners[1].Addr())
	errs := slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug)
	d.local = &http.Server{Handler: d.handler(func(a *answers) http.Handler { return a.local }), ConnContext: d.peerContext, MaxHeaderBytes: api.MaxQuery,
		ReadHeaderTimeout: headerLimit, IdleTimeout: idleLimit, ErrorLog: errs}
	d.remote = &http.Server{Handler: behindProxies(f.Public().Proxies, withWebSocket(f, d.handler(func(a *answers) http.Handler { return a.remote }))),
		ConnContext: edge.ConnContext, ReadHeaderTimeout: headerLimit,
		ReadTimeout: requestLimit, WriteTimeout: requestLimit, IdleTimeout: idleLimit, ErrorLog: errs}
	return d, nil
}

// handler asks whoever answers just now.
func (d *Doors) handler(of func(*answers) http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer d.confess(w, r)
		if a := d.now.Load(); a != nil {
			of(a).ServeHTTP(w, r)
			return
		}
		nobody(w, r, "")
	})
}

// confess tells of a panic, which would else be logged among the failed handshakes of strangers, for nobody to see.
func (d *Doors) confess(w http.ResponseWriter, r *http.Request) {
	switch fault := recover(); fault {
	case nil:
	case http.ErrAbortHandler:
		panic(fault)
	default:
		d.cfg.Log.Error("internal error while handling a request", "path", r.URL.Path, "panic", fault, "stack", string(debug.Stack()))
		httpapi.Fail(w, http.StatusInternalServerError, reason.InternalError, "internal error: this is a bug in afloat", "the server's log has the stack trace")
	}
}

// Lead has a running server answer until ctx ends. It calls ready once it does.
func (d *Doors) Lead(ctx context.Context, s *server.Server, ready func()) error {
	o := httpapi.New(s, doctor.NewDisk(d.cfg.State), d.certificate, d.cfg.Log)
	people, err := ui.New(s, o, d.cfg.OpenID, d.cfg.Log)
	if err != nil {
		return err
	}
	people.Simulated = d.cfg.Simulated
	if err := people.LoadSessions(ctx, d.cfg.Roles); err != nil {
		d.cfg.Log.Warn("cannot load web sessions; all users must sign in again", "err", err)
	}
	local, before := o.Socket(), d.now.Load()
	d.now.Store(&answers{local: local, remote: forwarded(s, agentsAnd(s, d.cfg.Log, o, people), local)})
	defer d.now.Store(before)
	ready()
	var pinging sync.WaitGroup
	defer pinging.Wait()
	pinging.Go(func() { d.cfg.Heartbeat.Run(ctx, o.Healthy, d.cfg.Log) })
	people.Run(ctx)
	return nil
}

// Run takes requests until ctx ends.
func (d *Doors) Run(ctx context.Context) (err error) {
	failed := make(chan error, len(d.listeners)) // each says at most one thing
	var wg sync.WaitGroup
	wg.Go(func() { failed <- d.local.Serve(d.listeners[0]) })
	for _, l := range d.listeners[1:] {
		wg.Go(func() { failed <- d.remote.Serve(l) })
	}
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeLimit)
	defer cancel()
	for _, s := range []*http.Server{d.local, d.remote} {
		if s.Shutdown(grace) != nil {
			err = errors.Join(err, s.Close())
		}
	}
	wg.Wait()
	return err
}

// listen opens the socket first and then each HTTPS listener.
func listen(f Front, cfg Config, conf *tls.Config) (all []net.Listener, err error) {
	defer func() {
		if err != nil {
			for _, l := range all {
				l.Close()
			}
		}
	}()
	if len(cfg.Listen) == 0 {
		return nil, errors.New("listen for hosts: no address given")
	}
	socket, err := listenSocket(cfg.Socket)
	if err != nil {
		return nil, fmt.Errorf("listen for operators: %w", err)
	}
	all = append(all, edge.LimitSocket(socket, f.Room().Operators, peerUser))
	most := f.Room().HTTPS / len(cfg.Listen)
	for _, addr := range cfg.Listen {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return all, fmt.Errorf("listen for hosts: %w", err)
		}
		all = append(all, tls.NewListener(edge.LimitHTTPS(l, most), conf))
	}
	return all, nil
}

// listenSocket replaces a socket that a killed server left behind; the state
// directory's lock has made sure that nobody serves it. Only the owner and the
// group can enter that directory, whatever the umask gives the socket at first.
func listenSocket(path string) (net.Listener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return nil, fmt.Errorf("cannot create the socket: %s exists and is not a socket", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("remove old socket: %w", err)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o660); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// agentsAnd is the handler of the TLS listener: hosts have their paths, operators
// elsewhere the API, and people with a browser all others.
func agentsAnd(s *server.Server, log *slog.Logger, o *httpapi.API, people *ui.Pages) http.Handler {
	mux := http.NewServeMux()
	httpapi.Register(mux, s, log)
	httpapi.RegisterBundles(mux, s.OpenBundle, edge.Identified, log)
	o.RegisterMonitoring(mux)
	mux.Handle("/v1/", o.Remote())
	mux.Handle("/", people.Handler())
	return measured(known{s, o, people}.grants, speaking(mux))
}

// speaking says in each answer which protocol this server speaks.
func speaking(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderProtocol, strconv.Itoa(wire.Protocol))
		next.ServeHTTP(w, r)
	})
}
