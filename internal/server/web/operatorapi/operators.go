package web

import (
	"context"
	"crypto/ecdh"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/vitals"
)

// Role is what an operator may do; each holds all that the ones before it hold.
type Role int

const (
	Viewer   Role = iota // look at everything
	Operator             // run rollouts, add and withdraw bundles
	Admin                // let hosts in and out, raise their mode
)

// String is the role's name.
func (r Role) String() string { return [...]string{"viewer", "operator", "admin"}[r] }

// ParseRole reads what String wrote.
func ParseRole(s string) (Role, error) {
	for _, r := range []Role{Viewer, Operator, Admin} {
		if r.String() == s {
			return r, nil
		}
	}
	return Viewer, fmt.Errorf("role %q: viewer, operator or admin", s)
}

// Roles says which uid has which role. Root and the server's own uid are
// admins; whoever else can open the socket is a viewer unless named.
type Roles map[uint32]Role

func (r Roles) of(uid uint32) Role {
	if uid == 0 || uid == uint32(os.Getuid()) {
		return Admin
	}
	return r[uid]
}

// socket is the handler of the local socket. Serve it with ConnContext set to PeerContext.
func (o *operators) socket() http.Handler {
	mux := http.NewServeMux()
	for _, r := range o.routes() {
		mux.HandleFunc(r.pattern, func(w http.ResponseWriter, req *http.Request) { o.serve(w, req, r) })
	}
	return mux
}

type operators struct {
	server   *server.Server
	roles    Roles
	log      *slog.Logger
	asking   sync.Map // of chan struct{}, by uid, or by who has signed in
	sessions *sessions
	disk     *vitals.Disk
	// certificate is the one that hosts are shown now.
	certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	memo        memo // of what pages show
	// patience is for how long an answer waits to be read.
	patience time.Duration
}

// atOnce is how many questions of one user are answered at once. Whoever asks more
// waits, and not the hosts: their messages need the same processors.
const atOnce = 4

// asks waits until a user may ask one thing more.
func (o *operators) asks(ctx context.Context, who any) (done func(), err error) {
	v, _ := o.asking.LoadOrStore(who, make(chan struct{}, atOnce))
	room := v.(chan struct{})
	select {
	case room <- struct{}{}:
		return func() { <-room }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// route is one thing an operator can ask for, and the role that it takes.
type route struct {
	pattern string
	role    Role
	handle  func(r *http.Request, who audit.Actor) (any, error)
}

func (o *operators) routes() []route {
	return []route{
		{"GET " + api.PathStatus, Viewer, o.status},
		{"GET " + api.PathNow, Viewer, o.now},
		{"GET " + api.PathVitals, Viewer, o.vitals},
		{"GET " + api.PathHosts, Viewer, o.hosts},
		{"POST " + api.PathHostMode, Admin, with(o.hostMode)},
		{"POST " + api.PathHostRevoke, Admin, with(o.hostRevoke)},
		{"POST " + api.PathHostLabel, Admin, with(o.hostLabel)},
		{"POST " + api.PathHostRelease, Operator, with(o.hostRelease)},
		{"GET " + api.PathDebts, Viewer, o.debts},
		{"GET " + api.PathTook, Viewer, o.took},
		{"GET " + api.PathRunning, Viewer, o.running},
		{"GET " + api.PathExposure, Viewer, o.exposure},
		{"POST " + api.PathCVEs, Operator, o.addCVEs},
		{"GET " + api.PathTokens, Viewer, o.tokens},
		{"POST " + api.PathTokens, Admin, with(o.newToken)},
		{"POST " + api.PathTokenRevoke, Admin, with(o.tokenRevoke)},
		{"GET " + api.PathBundles, Viewer, o.bundles},
		{"POST " + api.PathBundles, Operator, o.addBundle},
		{"POST " + api.PathWithdraw, Operator, with(o.withdraw)},
		{"POST " + api.PathAllow, Operator, with(o.allow)},
		{"POST " + api.PathWithdrawals, Operator, o.addWithdrawals},
		{"GET " + api.PathAudit, Viewer, o.audit},
		{"GET " + api.PathAuditHead, Viewer, o.auditHead},
		{"POST " + api.PathShardForget, Admin, with(o.forgetShard)},
		{"POST " + api.PathStop, Operator, with(o.stop)},
		{"POST " + api.PathResume, Operator, with(o.resume)},
		{"GET " + api.PathExplain, Viewer, o.explain},
		{"GET " + api.PathRollouts, Viewer, o.rollouts},
		{"GET " + api.PathRollout, Viewer, o.rollout},
		{"GET " + api.PathEvidence, Viewer, o.evidence},
		{"GET " + api.PathRetired, Viewer, o.retired},
		{"POST " + api.PathRollouts, Operator, with(o.start)},
		{"POST " + api.PathCheck, Viewer, with(o.check)},
		{"POST " + api.PathRolloutDo, Operator, with(o.do)},
		{"POST " + api.PathSignIn, Viewer, o.signInLink},
		{"POST " + api.PathBackup, Admin, with(o.backup)},
		{"GET " + api.PathAccess, Admin, o.access},
		{"POST " + api.PathAccess, Admin, with(o.newAccess)},
		{"POST " + api.PathSignOut, Admin, with(o.signOutPerson)},
		{"POST " + api.PathAccessEnd, Admin, with(o.revokeAccess)},
	}
}

func (o *operators) serve(w http.ResponseWriter, req *http.Request, r route) {
	w = patient{w, o.patience}
	from, ok := req.Context().Value(peerKey{}).(peer)
	if !ok {
		writeJSON(w, http.StatusForbidden, api.Error{Error: "cannot tell who is calling"})
		return
	}
	role := o.roles.of(from.uid)
	if from.role != nil {
		role = *from.role
	}
	o.answer(w, req, r, from.as(role), role, "an admin can name your uid in the server's --roles file")
}

// as is who the audit trail has for somebody at the socket.
func (p peer) as(role Role) audit.Actor {
	return audit.Actor{Kind: audit.ActorOperator, Name: p.name, Role: role.String(), UID: &p.uid}
}

// answer does what who asks for, if the role allows it. way is how to get another one.
func (o *operators) answer(w http.ResponseWriter, req *http.Request, r route, who audit.Actor, role Role, way string) {
	if role < r.role {
		reason := fmt.Sprintf("this takes the role %s; %s is %s", r.role, asker(who), role)
		o.server.Refuse(req.Context(), who, "api.call", r.pattern, reason)
		writeJSON(w, http.StatusForbidden, api.Error{Error: reason, Hint: way})
		return
	}
	if r.role == Viewer {
		done, err := o.asks(req.Context(), who.String())
		if err != nil {
			return // nobody waits for the answer
		}
		defer done()
	}
	v, err := r.handle(req, who)
	if r.role > Viewer {
		o.memo.forget()
	}
	if bad, ok := errors.AsType[*badRequest](err); ok {
		writeJSON(w, http.StatusBadRequest, api.Error{Error: bad.Error()})
		return
	}
	if e, ok := errors.AsType[outsideError](err); ok {
		o.server.Refuse(req.Context(), who, "api.call", r.pattern, e.Reason)
	}
	if f, ok := v.(*os.File); ok && err == nil {
		defer f.Close()
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = io.Copy(w, f) // who asked misses its end, and knows
		return
	}
	respond(w, o.log, v, err)
}

// backup is everything that the server keeps, for the holder of one key.
func (o *operators) backup(r *http.Request, who audit.Actor, req api.Backup) (any, error) {
	if err := byHand(r); err != nil { // it has the server's own keys
		return nil, err
	}
	key, err := x509.ParsePKIXPublicKey(req.To)
	to, ok := key.(*ecdh.PublicKey)
	if err != nil || !ok {
		return nil, &server.RefusedError{Reason: "cannot encrypt to that key: it is no X25519 key", Hint: "afloat backup keygen -o PATH makes one"}
	}
	f, err := o.server.Backup(r.Context(), who, to)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// asker is who asks, in an answer to them.
func asker(who audit.Actor) string {
	if who.UID != nil {
		return fmt.Sprintf("uid %d", *who.UID)
	}
	return who.Name
}

// patient gives an answer that long to be read, from when it is ready.
type patient struct {
	http.ResponseWriter
	wait time.Duration
}

// WriteHeader implements http.ResponseWriter.
func (w patient) WriteHeader(status int) {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(w.wait)) // all connections here have one
	w.ResponseWriter.WriteHeader(status)
}

// badRequest is a request that cannot be read.
type badRequest struct{ err error }

func (e *badRequest) Error() string { return "cannot read request: " + e.err.Error() }

// with gives a handler the request's body as the type that it takes.
func with[T any](handle func(*http.Request, audit.Actor, T) (any, error)) func(*http.Request, audit.Actor) (any, error) {
	return func(r *http.Request, who audit.Actor) (any, error) {
		var req T
		data, err := io.ReadAll(io.LimitReader(r.Body, wire.MaxMessage+1))
		if err == nil {
			err = wire.DecodeStrict(data, &req)
		}
		if err != nil {
			return nil, &badRequest{err}
		}
		return handle(r, who, req)
	}
}

func (o *operators) status(r *http.Request, _ audit.Actor) (any, error) {
	s, err := o.server.Status(r.Context())
	if err != nil {
		return nil, err
	}
	short, err := o.server.Shortfalls(r.Context())
	for _, x := range short {
		s.Shortfalls = append(s.Shortfalls, api.Shortfall{Rollout: x.Rollout, Target: x.Target.String(), Hosts: x.Of - x.Have, Reason: x.Text})
	}
	return s, err
}

func (o *operators) stop(r *http.Request, who audit.Actor, req api.Brake) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return o.server.StopAll(r.Context(), who, req.Reason)
}

func (o *operators) resume(r *http.Request, who audit.Actor, req api.Brake) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return o.server.ResumeAll(r.Context(), who, req.Reason)
}

func (o *operators) hosts(r *http.Request, _ audit.Actor) (any, error) {
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return nil, &badRequest{err}
	}
	return o.server.Hosts(r.Context(), sel)
}

func (o *operators) hostMode(r *http.Request, who audit.Actor, req api.HostMode) (any, error) {
	sel, err := fleet.ParseSelector(req.Select)
	if err != nil {
		return nil, &badRequest{err}
	}
	if err := o.within(r, sel); err != nil {
		return nil, err
	}
	ids, err := o.server.SetMode(r.Context(), who, sel, req.Mode)
	return api.Changed{Hosts: ids}, err
}

func (o *operators) hostRevoke(r *http.Request, who audit.Actor, req api.HostRevoke) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	keepToken := req.KeepToken || !req.Stolen && !req.SameToken
	return o.server.RevokeHosts(r.Context(), who, req.ID, req.Reason, keepToken, req.SameToken)
}

func (o *operators) hostLabel(r *http.Request, who audit.Actor, req api.HostLabel) (any, error) {
	if req.Host != "" {
		id, err := o.server.FindHost(r.Context(), req.Host)
		if err != nil {
			return nil, err
		}
		req.Select = "host=" + string(id)
	}
	sel, err := fleet.ParseSelector(req.Select)
	if err != nil {
		return nil, &badRequest{err}
	}
	if err := unlimited(r); err != nil { // labels say whose a host is
		return nil, err
	}
	ids, err := o.server.LabelHosts(r.Context(), who, sel, req.Labelling)
	return api.Changed{Hosts: ids}, err
}

func (o *operators) hostRelease(r *http.Request, who audit.Actor, req api.Named) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return struct{}{}, o.server.Release(r.Context(), who, req.ID, req.Reason)
}

func (o *operators) tokens(r *http.Request, _ audit.Actor) (any, error) {
	return o.server.Tokens(r.Context())
}

func (o *operators) newToken(r *http.Request, who audit.Actor, req api.NewToken) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	token, record, err := o.server.NewToken(r.Context(), who, enrol.TokenOptions{
		TTL: time.Duration(req.TTLSeconds) * time.Second, Uses: req.Uses, Mode: req.Mode, Labels: req.Labels, Claims: req.Claims})
	if err != nil {
		return nil, err
	}
	made := api.TokenMade{ID: record.ID, Token: token.String(), Expires: record.Expires, Server: o.server.JoinAt()}
	made.Join = JoinCommand(made.Server, made.Token)
	if record.Labels[enrol.LabelLockGroup] != "" {
		made.Join = o.server.URL() + pathFleetLock + made.Token + "/"
	}
	return made, nil
}

// JoinCommand is what a person types on a host. The publisher's key is not the
// server's to give out, so its place is left to fill in.
func JoinCommand(url, token string) string {
	return fmt.Sprintf("afloat-agent join --server %s --token %s --publisher-key PUBLISHER.pub", url, token)
}

func (o *operators) tokenRevoke(r *http.Request, who audit.Actor, req api.Named) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return struct{}{}, o.server.RevokeToken(r.Context(), who, req.ID)
}

func (o *operators) bundles(r *http.Request, _ audit.Actor) (any, error) {
	return o.server.Bundles(r.Context())
}

// addBundle takes the file itself as the request's body.
func (o *operators) addBundle(r *http.Request, who audit.Actor) (any, error) {
	if err := unlimited(r); err != nil { // a rollout that is under way would give it to other hosts
		return nil, err
	}
	const limit = bundle.MaxManifest + bundle.MaxPayload + 4096
	file, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		return nil, &badRequest{err}
	}
	if len(file) > limit {
		return nil, &badRequest{fmt.Errorf("the file has more than %d bytes", limit)}
	}
	return o.server.AddBundle(r.Context(), who, file)
}

func (o *operators) allow(r *http.Request, who audit.Actor, req api.Named) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return struct{}{}, o.server.Allow(r.Context(), who, req.ID, req.Reason)
}

// addWithdrawals takes a publisher's signed file as the request's body.
func (o *operators) addWithdrawals(r *http.Request, who audit.Actor) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	file, err := io.ReadAll(io.LimitReader(r.Body, bundle.MaxWithdrawals+1))
	if err != nil {
		return nil, &badRequest{err}
	}
	l, n, err := o.server.AddWithdrawals(r.Context(), who, file)
	return api.Withdrawals{Publisher: l.Publisher, Counter: l.Counter, Digest: l.Digest, Withdrawn: n}, err
}

func (o *operators) withdraw(r *http.Request, who audit.Actor, req api.Named) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	return o.server.Withdraw(r.Context(), who, req.ID, req.Reason)
}

// auditPage is how many records one answer holds.
const auditPage = 500

func (o *operators) audit(r *http.Request, _ audit.Actor) (any, error) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		return nil, &badRequest{fmt.Errorf("after: %w", err)}
	}
	records, err := o.server.Audit(r.Context(), after, auditPage)
	return api.AuditPage{Records: records}, err
}

func (o *operators) auditHead(*http.Request, audit.Actor) (any, error) {
	return api.AuditHead{Head: o.server.AuditHead().String()}, nil
}

type peerKey struct{}

// peer is who asks at a socket: this server's, or with a role at that of another one.
type peer struct {
	uid  uint32
	name string
	role *Role
}

// PeerContext puts the peer's uid, as the kernel tells it (SO_PEERCRED,
// unix(7)), into the context of every request of a connection.
func PeerContext(ctx context.Context, c net.Conn) context.Context {
	if v, ok := c.(*visitor); ok {
		c = v.Conn
	}
	uid, err := peerUID(c)
	if err != nil {
		return ctx // serve refuses a caller without a uid
	}
	return context.WithValue(ctx, peerKey{}, peer{uid: uid, name: userName(uid)})
}

func peerUID(c net.Conn) (uint32, error) {
	uc, ok := c.(*net.UnixConn)
	if !ok {
		return 0, fmt.Errorf("%T has no peer credentials", c)
	}
	raw, err := uc.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}
	var cred *unix.Ucred
	var credErr error
	if err := raw.Control(func(fd uintptr) { cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}
	if credErr != nil {
		return 0, fmt.Errorf("read peer credentials: %w", credErr)
	}
	return cred.Uid, nil
}

// userName is the name behind a uid, or the number.
func userName(uid uint32) string {
	if u, err := user.LookupId(strconv.FormatUint(uint64(uid), 10)); err == nil {
		return u.Username
	}
	return strconv.FormatUint(uint64(uid), 10)
}
