package web

import (
	"net/http"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

func exerciseFeeds(f fleetSite, ok func(string, any)) {
	_, public, err := bundle.EncodeKeys(f.signer)
	must(f.t, err)
	req := api.AddFeedRequest{Name: "main", Source: f.t.TempDir(), Key: string(public)}
	failing := feed.Contents{Failing: []feed.Failure{{What: "fleet", Since: time.Now(), Error: "unreachable"}}}
	must(f.t, feedtest.Write(req.Source, f.signer, feed.Index{Counter: 1, Contents: failing}))
	ok("POST /v1/feeds", req)
	for _, who := range []caller{f.withKey("feed-operator", "operator", ""), f.withKey("feed-team", "admin", "team=web")} {
		who.fails("POST /v1/feeds", req, http.StatusForbidden, "")
		who.fails("POST /v1/feeds/main/refresh", nil, http.StatusForbidden, "")
		who.fails("POST /v1/feeds/main/remove", nil, http.StatusForbidden, "")
	}
	f.fails("POST /v1/feeds/other/remove", nil, http.StatusNotFound, `feed "other" not found`)
	for _, call := range []string{"GET /v1/feeds", "GET /v1/feeds/main", "GET /v1/vitals", "POST /v1/feeds/main/refresh", "POST /v1/feeds/main/remove"} {
		ok(call, nil)
	}
}
