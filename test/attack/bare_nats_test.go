package attack

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// bareNATSMain is `bare-nats STATE`: a NATS server with the certificate and the accounts of an afloat
// server, and nothing behind it. It prints its URL, and ends with its input.
func bareNATSMain() {
	ns, err := newBareNATS(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	ns.Start()
	if !ns.ReadyForConnections(time.Minute) {
		log.Fatal("NATS did not start")
	}
	fmt.Println(ns.ClientURL())
	_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
}

func newBareNATS(state string) (*server.Server, error) {
	root, err := os.OpenRoot(state)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	identity, err := enrol.Load(root)
	if err != nil {
		return nil, err
	}
	claims, err := identity.Claims(nil)
	if err != nil {
		return nil, err
	}
	accounts := &server.MemAccResolver{}
	if err := errors.Join(accounts.Store(claims.System, claims.SystemJWT), accounts.Store(claims.Account, claims.AccountJWT)); err != nil {
		return nil, err
	}
	return server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true,
		TLS: true, TLSConfig: identity.TLS([]string{"127.0.0.1"}), TLSTimeout: 60, AuthTimeout: 60,
		NoSublistCache: true, DisableShortFirstPing: true, // as in the embedded server
		TrustedOperators: []*jwt.OperatorClaims{claims.Operator}, SystemAccount: claims.System, AccountResolver: accounts,
	})
}

// bareReconnect returns the CPU time that a bare NATS server needs to start and to admit the hosts,
// which connect at random times within spread.
func (w *World) bareReconnect(hosts []agenttest.PackageHost, spread time.Duration) time.Duration {
	bare := &World{t: w.t, process: exec.Command("bare-nats", filepath.Join(w.Dir, "st"))}
	bare.process.Stderr = os.Stderr
	_, err := bare.process.StdinPipe()
	w.check(err)
	out, err := bare.process.StdoutPipe()
	w.check(err)
	w.check(bare.process.Start())
	defer bare.Kill()
	w.t.Logf("measuring reconnect_bare in process %d", bare.process.Process.Pid)
	url, err := bufio.NewReader(out).ReadString('\n')
	w.check(err)
	var clients sync.WaitGroup
	for _, h := range hosts {
		clients.Go(func() {
			time.Sleep(rand.N(spread))
			if err := connectBare(strings.TrimSpace(url), filepath.Join(string(h), "state")); err != nil {
				w.t.Error(err)
			}
		})
	}
	clients.Wait()
	return bare.processor()
}

// connectBare connects with a host's credentials and subscribes to its subject. The connection ends with the server.
func connectBare(url, state string) error {
	id, err := client.LoadIdentity(state)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(id.CA))
	nc, err := nats.Connect(url, nats.Secure(&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots}),
		nats.UserJWTAndSeed(id.JWT, id.Seed), nats.NoReconnect(), nats.Timeout(time.Minute))
	if err != nil {
		return err
	}
	_, err = nc.Subscribe(wire.NudgeSubject(id.Host), func(*nats.Msg) {})
	return err
}
