package web

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// headerCaller is in what one server passes on to another: who asked, and that a server
// says so. From anybody else it counts as not there.
const headerCaller = "Afloat-Caller"

// callerOf is who asked another server of the cluster.
type callerOf struct {
	Address string `json:"address,omitempty"`
	// User and Role are those of somebody at that server's own socket.
	UID  uint32 `json:"uid,omitempty"`
	User string `json:"user,omitempty"`
	Role string `json:"role,omitempty"`
}

// Follow has the leader of the cluster answer whenever this server does not lead itself:
// all but bundles, which every server has.
func (d *Doors) Follow(m *cluster.ClusterNode) {
	on := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { d.passOn(m, r) },
		Transport: &http.Transport{TLSClientConfig: m.ToLeader(), MaxIdleConnsPerHost: 64, IdleConnTimeout: idleLimit, ResponseHeaderTimeout: requestLimit},
		ModifyResponse: func(answer *http.Response) error {
			if answer.StatusCode == http.StatusServiceUnavailable && answer.Request.URL.Path == api.PathStop {
				return errors.New("the server is no longer the leader") // so that the stop is kept here
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, _ error) { gone(w, r, m.Trouble()) },
		ErrorLog:     slog.NewLogLogger(d.cfg.Log.Handler(), slog.LevelDebug),
	}
	passed := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		leader, lasts := m.Leader()
		to, err := url.Parse(leader)
		if leader == "" || err != nil || r.Header.Get(headerCaller) != "" { // passed on twice it would lose its caller
			nobody(w, r, m.Trouble())
			return
		}
		ctx, end := context.WithCancel(context.WithValue(r.Context(), leaderKey{}, to))
		defer end()
		defer context.AfterFunc(lasts, end)() // one that leads no more may never answer
		on.ServeHTTP(w, r.WithContext(ctx))
	})
	mux := http.NewServeMux()
	httpapi.RegisterBundles(mux, m.OpenBundle, edge.Identified, d.cfg.Log)
	mux.Handle("/", passed)
	d.now.Store(&answers{local: d.keepingStops(m, passed), remote: measured(func(r *http.Request) bool {
		return m.GrantsRequest(r, "", time.Time{})
	}, speaking(mux))})
}

type (
	leaderKey struct{}
	keepKey   struct{} // of a function that keeps a stop which no leader takes
)

// keepingStops lets an operator at this server's own socket stop everything while nobody leads.
func (d *Doors) keepingStops(m *cluster.ClusterNode, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if from, ok := httpapi.PeerOf(r); ok && from.Role >= httpapi.Operator && r.Method == http.MethodPost && r.URL.Path == api.PathStop {
			var req api.StopRequest
			if !httpapi.Read(w, r, &req) {
				return
			}
			body, _ := json.Marshal(req) // plain data
			r = r.WithContext(context.WithValue(r.Context(), keepKey{}, func() error { return m.KeepStop(from.Actor(), req.Reason) }))
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
		next.ServeHTTP(w, r)
	})
}

// addressLeader points a request at the leader.
func addressLeader(r *httputil.ProxyRequest) {
	r.SetURL(r.In.Context().Value(leaderKey{}).(*url.URL))
	r.Out.Host = r.In.Host
	r.Out.URL.RawQuery = r.In.URL.RawQuery // the proxy drops malformed parameters, which the leader must reject
}

// passOn prepares a request for the leader.
func (d *Doors) passOn(m *cluster.ClusterNode, r *httputil.ProxyRequest) {
	addressLeader(r)
	who := callerOf{Address: r.In.RemoteAddr}
	if from, ok := httpapi.PeerOf(r.In); ok {
		who = callerOf{UID: from.UID, User: from.Name, Role: from.Role.String()}
	}
	data, err := json.Marshal(who)
	if err == nil {
		r.Out.Header.Set(headerCaller, m.Vouch(data, time.Now()))
	}
}

// forwarded answers what another server of the cluster passes on as if the caller were here.
func forwarded(s *server.Server, remote, local http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := r.Header.Get(headerCaller)
		if text == "" {
			remote.ServeHTTP(w, r)
			return
		}
		r.Header.Del(headerCaller)
		var who callerOf
		data, err := s.Vouched(text, time.Now())
		if err == nil {
			err = json.Unmarshal(data, &who)
		}
		if err != nil {
			httpapi.Fail(w, http.StatusForbidden, reason.Unauthenticated, "cannot verify a forwarded request: "+err.Error(), "check that the clocks of the cluster's servers agree")
			return
		}
		r = edge.Relayed(r, who.Address)
		if who.Address != "" {
			remote.ServeHTTP(w, r)
			return
		}
		role, _ := httpapi.ParseRole(who.Role) // what is none is a viewer's
		local.ServeHTTP(w, r.WithContext(httpapi.WithPeer(r.Context(), httpapi.Peer{UID: who.UID, Name: who.User, Role: role})))
	})
}

// gone answers when the leader has not. What was only asked may be asked again, and
// a stop had better come twice than never.
func gone(w http.ResponseWriter, r *http.Request, why string) {
	if r.Method == http.MethodGet || r.URL.Path == api.PathStop {
		nobody(w, r, why)
		return
	}
	httpapi.Fail(w, http.StatusBadGateway, reason.OutcomeUnknown, "the leader did not respond, so the request may or may not have been carried out", "check the result before you try again")
}

// nobody answers while no server leads; why is "" where nothing else is known to be wrong.
func nobody(w http.ResponseWriter, r *http.Request, why string) {
	if keep, ok := r.Context().Value(keepKey{}).(func() error); ok && keep() == nil {
		why = "this server saved the emergency stop and applies it when it reconnects, even after a resume elsewhere; run the command on the other servers too, in case one reconnects first"
	} else if r.URL.Path == api.PathStop {
		why = "nothing was stopped; run the command on a server's own machine, which saves the stop for the next leader"
	}
	const again = 2 * time.Second
	w.Header().Set("Retry-After", strconv.Itoa(int(again.Seconds())))
	httpapi.Fail(w, http.StatusServiceUnavailable, reason.NoLeader, "no server is currently the leader", cmp.Or(why, "try again in a few seconds, after another server takes over"))
}
