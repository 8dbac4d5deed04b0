package store_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/server/store"
)

// lossyConn loses the answer to every other lookup of one stream, by changing the reply subject.
type lossyConn struct {
	net.Conn
	request string
	stream  string
	lookups atomic.Int32
}

func (c *lossyConn) InProcessConn() (net.Conn, error) { return c, nil }

func (c *lossyConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.request+c.stream+" ")) && c.lookups.Add(1)%2 == 1 {
		p = bytes.ReplaceAll(p, []byte(c.stream+" _INBOX"), []byte(c.stream+" _NOBOX"))
	}
	return c.Conn.Write(p)
}

func TestOpenRepeatsUnansweredLookups(t *testing.T) {
	t.Parallel()
	for stream, request := range map[string]string{"KV_AFLOAT_HOSTS": "STREAM.INFO.", "OBJ_AFLOAT_CVES": "STREAM.INFO.", "AFLOAT_LEAD": "STREAM.MSG.GET."} {
		t.Run(stream, func(t *testing.T) {
			t.Parallel()
			ns, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
			if err != nil {
				t.Fatal(err)
			}
			ns.Start()
			defer ns.Shutdown()
			conn := &lossyConn{request: request, stream: stream}
			if conn.Conn, err = ns.InProcessConn(); err != nil {
				t.Fatal(err)
			}
			nc, err := nats.Connect("", nats.InProcessServer(conn), nats.Timeout(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s, err := store.Open(ctx, nc, store.Options{Shared: true, Replicas: 1})
			if err == nil {
				_, _, err = s.Owner(ctx)
			}
			if err == nil {
				_, err = s.Leader(ctx)
			}
			if err != nil || conn.lookups.Load() < 4 {
				t.Errorf("got %v after %d lookups, want success after two were repeated", err, conn.lookups.Load())
			}
		})
	}
}
