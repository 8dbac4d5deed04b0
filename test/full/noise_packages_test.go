package full

import (
	"fmt"
	"os"
	"path/filepath"
)

// storePort is the port of the Redis in the package store.
const storePort = 6380

// libcipher builds a library that services preload. It is a copy of one of glibc's empty libraries.
func (f *fleet) libcipher(version string) string {
	f.Helper()
	paths, _ := filepath.Glob("/usr/lib/*-linux-gnu/libutil.so.1") // the pattern is valid
	if len(paths) == 0 {
		f.Fatal("this machine has no libutil.so.1")
	}
	code, err := os.ReadFile(paths[0])
	f.must(err)
	return f.deb("libcipher", version, "", map[string]string{
		"DEBIAN/preinst":       "#!/bin/sh -e\nmoment " + string(unpacking) + "\n",
		"DEBIAN/postinst":      "#!/bin/sh -e\nmoment " + string(configuring) + "\n",
		"usr/lib/libcipher.so": string(code) + version,
	})
}

// pager builds a package whose script uses debconf.
func (f *fleet) pager(version string) string {
	f.Helper()
	return f.deb("pager", version, "", map[string]string{
		"DEBIAN/postinst":         "#!/bin/sh -e\n[ -n \"$DEBIAN_HAS_FRONTEND\" ] || moment " + string(inDebconf) + "\n. /usr/share/debconf/confmodule\n",
		"usr/share/pager/version": version,
	})
}

// store builds a Redis service that is stopped while its package is unpacked, as MariaDB is.
// In protected mode, Redis refuses every client that does not use a loopback address.
func (f *fleet) store(version, protectedMode string) string {
	f.Helper()
	return f.deb("store", version, "", map[string]string{
		"DEBIAN/preinst":             "#!/bin/sh -e\n[ -z \"$2\" ] || systemctl stop store\nmoment " + string(storeDown) + "\n",
		"DEBIAN/postinst":            "#!/bin/sh -e\n[ -n \"$2\" ] || systemctl enable --quiet store\nsystemctl start store\n",
		"usr/share/store/redis.conf": fmt.Sprintf("# %s\nport %d\nprotected-mode %s\nsupervised systemd\nsave \"\"\nhz 1\n", version, storePort, protectedMode),
		"usr/lib/systemd/system/store.service": "[Service]\nType=notify\nExecStart=/usr/bin/redis-server /usr/share/store/redis.conf\n" +
			"[Install]\nWantedBy=multi-user.target\n",
	})
}

// webPackages returns what the web servers have before a run, and their updates.
func (f *fleet) webPackages(p noisePlan) (installed, updates []string) {
	f.Helper()
	installedApp := harmlessApp
	if p.bad != nil {
		installedApp = p.bad.good
	}
	installed = []string{f.libcipher(oldApp), f.pager(oldApp), f.tool(oldApp), f.store(oldApp, "no"), f.app(oldApp, installedApp)}
	builders := map[string]func(version string) string{
		"libcipher": f.libcipher, "pager": f.pager, "tool": f.tool,
		"store": func(version string) string { return f.store(version, "no") },
		"app":   func(version string) string { return f.app(version, harmlessApp) },
	}
	for _, name := range p.goodUpdates() {
		updates = append(updates, builders[name](newApp))
	}
	switch {
	case p.bad == nil, p.updatesDatabase():
	case p.bad.shared:
		updates = append(updates, f.store(newApp, "yes"))
	default:
		updates = append(updates, f.app(newApp, p.bad.bad))
	}
	return installed, updates
}
