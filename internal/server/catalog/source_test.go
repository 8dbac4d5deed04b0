package catalog

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/outbound"
)

// Apache's mod_mime_magic and some upload tools label every gzip file with a content encoding.
func TestCompressedFileIsReadAsItIsStored(t *testing.T) {
	var file bytes.Buffer
	if err := (&cve.Data{}).Write(&file); err != nil {
		t.Fatal(err)
	}
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(file.Bytes())
	}))
	defer web.Close()
	read, err := openSource(web.URL, outbound.Settings{})
	if err == nil {
		_, err = read.file(t.Context(), feed.FileOf(file.Bytes()))
	}
	if err != nil {
		t.Error(err)
	}
}
