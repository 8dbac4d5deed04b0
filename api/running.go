package api

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Running is what some hosts run alike, as far as CVEs are judged by it.
type Running struct {
	Kernel  kernel.ID    `json:"kernel"`
	Modules wire.Modules `json:"modules"` // Loaded is null where it is not known
	// Live are the CVEs that the live patches in effect fix.
	Live  []string `json:"live,omitempty"`
	Hosts []string `json:"hosts"` // by their names
}

// Groups are the same, as package cve judges them.
func Groups(all []Running) []cve.Group {
	var out []cve.Group
	for _, r := range all {
		live := map[cve.ID]bool{}
		for _, id := range r.Live {
			live[cve.ID(id)] = true
		}
		out = append(out, cve.Group{Kernel: r.Kernel, Names: r.Hosts, Host: cve.Host{
			Modules: r.Modules.Set(), NoNamespaces: r.Modules.Namespaces == wire.NamespacesOff, Blocked: r.Modules.Blocked, Live: live,
		}})
	}
	return out
}

// CVEData answers whoever has sent CVE data to the server.
type CVEData struct {
	Date    time.Time `json:"date"`
	CVEs    int       `json:"cves"`
	Kernels int       `json:"kernels"`
}
