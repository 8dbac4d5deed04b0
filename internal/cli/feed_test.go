package cli

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

// writefeed KEY DIR COUNTER AGE FILE... writes a feed whose index was signed AGE ago. If
// $PUBLISHER_ERROR is set, the index reports that the publisher has failed with it for two days.
func writeFeed(ts *testscript.TestScript, _ bool, args []string) {
	key, err := bundle.ParsePrivateKey([]byte(ts.ReadFile(args[0])))
	ts.Check(err)
	counter, err := strconv.ParseUint(args[2], 10, 64)
	ts.Check(err)
	age, err := time.ParseDuration(args[3])
	ts.Check(err)
	var files [][]byte
	for _, name := range args[4:] {
		files = append(files, []byte(ts.ReadFile(name)))
	}
	index := feed.Index{Counter: counter, Created: time.Now().Add(-age)}
	if text := ts.Getenv("PUBLISHER_ERROR"); text != "" {
		index.Failing = []feed.Failure{{What: "fleet", Since: time.Now().AddDate(0, 0, -2), Error: text}}
	}
	ts.Check(feedtest.Write(ts.MkAbs(args[1]), key, index, files...))
}

// webserver DIR serves a directory on loopback, at the addresses $WEB and $WEB_TLS. The first also
// acts as a proxy for any name. The second needs the CA in web-ca.pem and the bearer token "sesame".
func webServer(ts *testscript.TestScript, _ bool, args []string) {
	files := http.FileServer(http.Dir(ts.MkAbs(args[0])))
	plain := httptest.NewServer(files)
	ts.Defer(plain.Close)
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer sesame" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		files.ServeHTTP(w, r)
	}))
	ts.Defer(secure.Close)
	ts.Setenv("WEB", plain.Listener.Addr().String())
	ts.Setenv("WEB_TLS", secure.Listener.Addr().String())
	ts.Check(os.WriteFile(ts.MkAbs("web-ca.pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o644))
}

// scrape prints the metrics of the script's server.
func scrape(ts *testscript.TestScript, _ bool, _ []string) {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	res, err := client.Get("https://" + ts.Getenv("HTTPS") + "/metrics")
	ts.Check(err)
	defer res.Body.Close()
	_, err = io.Copy(ts.Stdout(), res.Body)
	ts.Check(err)
}
