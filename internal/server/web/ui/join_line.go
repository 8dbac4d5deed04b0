package ui

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
)

// joinLine is a new token with the command that an administrator pastes on each host.
type joinLine struct {
	api.CreatedToken
	Uses int
	Acts bool
	// Unadvertised is the name by which the browser reaches the server, if hosts cannot use it.
	// The browser may need it because the advertised name does not resolve.
	Unadvertised string
}

// Command returns the line to paste.
func (j joinLine) Command() string {
	server := j.Server
	if strings.Contains(server, "[") { // zsh would read an IPv6 address as a pattern
		server = "'" + server + "'"
	}
	line := "sudo afloat-agent join --server " + server + " --token " + j.Token
	if j.Acts {
		line += " --packages --reboots"
	}
	return line
}

func (p *Pages) joinLineOf(r *http.Request, token api.CreatedToken, req api.CreateTokenRequest) *joinLine {
	line := &joinLine{CreatedToken: token, Uses: req.Uses, Acts: req.Mode == api.ModeAct}
	used := (&url.URL{Host: r.Host}).Hostname()
	known, _ := p.server.Addresses()
	advertised := slices.ContainsFunc(append(known, strings.Split(token.Server, ",")...), func(address string) bool {
		u, err := url.Parse(address)
		return err == nil && strings.EqualFold(u.Hostname(), used)
	})
	indirect := used == "localhost" || net.ParseIP(used).IsLoopback() || p.server.Public().URL != ""
	if !advertised && !indirect {
		line.Unadvertised = used
	}
	return line
}
