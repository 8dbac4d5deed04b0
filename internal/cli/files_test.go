package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/afloat-project/afloat/internal/cli/buildcmd"
	"github.com/afloat-project/afloat/internal/cli/cvecmd"
	"github.com/afloat-project/afloat/internal/cli/servercmd"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// Each reader accepts its file as Notepad and PowerShell save it.
func TestFilesSavedOnWindows(t *testing.T) {
	der, err := x509.MarshalPKIXPublicKey(make(ed25519.PublicKey, ed25519.PublicKeySize))
	if err != nil {
		t.Fatal(err)
	}
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	for text, read := range map[string]func(path string) (ok bool, err error){
		key: func(path string) (bool, error) {
			keys, err := servercmd.ReadPublishers(filepath.Dir(path))
			return len(keys) == 1, err
		},
		"name: fix\ncves: [CVE-2026-1234]\n": func(path string) (bool, error) {
			set, err := buildcmd.ReadPatchSet(path)
			return set.Name == "fix" && len(set.CVEs) == 1, err
		},
		"1234 viewer\n": func(path string) (bool, error) {
			data, _ := os.ReadFile(path)
			roles, err := httpapi.ReadRoles(strings.NewReader(string(data)))
			_, ok := roles[1234]
			return ok, err
		},
		`{"dateReleased": "2026-01-02T00:00:00Z", "vulnerabilities": [{"cveID": "CVE-2026-1234", "dateAdded": "2026-01-01"}]}`: func(path string) (bool, error) {
			list, err := cvecmd.ReadBounded(path)
			if err != nil {
				return false, err
			}
			d := cve.Data{Records: []cve.Record{{ID: "CVE-2026-1234"}}}
			err = d.AddExploited(list)
			return d.Records[0].Exploited == "2026-01-01", err
		},
	} {
		saved := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
		var wide []byte
		for _, unit := range utf16.Encode([]rune(saved)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for encoding, data := range map[string][]byte{"UTF-8 with BOM": []byte(saved), "UTF-16": wide} {
			path := filepath.Join(t.TempDir(), "file.pub")
			if err := os.WriteFile(path, data, 0o600); err != nil {
				t.Fatal(err)
			}
			if ok, err := read(path); !ok || err != nil {
				t.Errorf("%.20q as %s is not read: %v", text, encoding, err)
			}
		}
	}
}
