package unit

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSetsVariables(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "nginx")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "EnvironmentFiles=" + path + " (ignore_errors=yes)\n"
	}
	const start = "ExecStart={ path=/usr/sbin/nginx ; argv[]=/usr/sbin/nginx -c ${conffile} $OPTIONS ; ignore_errors=no }\n"
	for properties, want := range map[string]bool{
		"Environment=\n": false,
		"Environment=conffile=/etc/nginx/nginx.conf\n":               false,
		"Environment=conffile=/a LD_PRELOAD=/lib/libjemalloc.so.2\n": true,
		"EnvironmentFiles=/etc/afloat-absent (ignore_errors=yes)\n":  false,
		file("# TZ=UTC\nOPTIONS=-q\n"):                               false,
		file("OPENSSL_CONF=/etc/fips.cnf\n") + file(""):              true,
	} {
		if got := setsVariables(start + properties); got != want {
			t.Errorf("%q gives %v", properties, got)
		}
	}
}
