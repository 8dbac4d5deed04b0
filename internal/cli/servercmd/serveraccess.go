package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/web/ui"
)

// accessOptions are the server's flags for how people reach the web UI and sign in.
type accessOptions struct {
	publicURL, cert, key string
	proxies              []string
	secretFile           string
	openID               ui.OpenIDSettings
}

func (o *accessOptions) flags(f *pflag.FlagSet) {
	f.StringVar(&o.publicURL, "public-url", "", "URL at which browsers reach the server, such as that of a reverse proxy; used in links and the OpenID redirect (default: the first advertised name, with the HTTPS port)")
	f.StringSliceVar(&o.proxies, "trusted-proxies", nil, "addresses or networks of the reverse proxies whose X-Forwarded-For header names the client, such as 10.0.0.0/24")
	f.StringVar(&o.cert, "tls-cert", "", "PEM file with your own certificate chain for browsers, reloaded when it changes; agents keep using the server's CA")
	f.StringVar(&o.key, "tls-key", "", "PEM file with the key of --tls-cert (default: the same file)")
	f.StringVar(&o.openID.Issuer, "openid", "", "URL of the OpenID provider by which people sign in to the pages")
	f.StringVar(&o.openID.Client, "openid-client", "", "this server's client id there")
	f.StringVar(&o.secretFile, "openid-secret", "", "file with the client's secret")
	f.StringToStringVar(&o.openID.Groups, "openid-groups", nil, "GROUP=ROLE: what people of a group may do, viewer, operator or admin, or on some hosts alone, such as dba=operator:service=db; may be given again")
	f.StringToStringVar(&o.openID.Users, "openid-users", nil, "USER=ROLE: the role of one user, such as ann@example.org=admin; may be given again")
	f.StringSliceVar(&o.openID.Scopes, "openid-scopes", nil, "scopes to request besides openid (default: profile, email, and groups if the provider has that scope)")
	f.StringVar(&o.openID.GroupsClaim, "openid-groups-claim", "", "claim that holds a user's groups, such as roles or realm_access.roles (default: groups)")
	f.StringVar(&o.openID.UserClaim, "openid-user-claim", "", "claim that identifies a user; users must not be able to edit it (default: email if verified, else sub)")
}

// public reads the flags for a reverse proxy and the operator's certificate.
func (o *accessOptions) public() (p edge.Public, err error) {
	if o.publicURL != "" {
		if p.URL, err = edge.ParsePublicURL(o.publicURL); err != nil {
			return p, cmdutil.WithHint(fmt.Errorf("cannot use --public-url: %w", err), "give for example --public-url https://afloat.example.org")
		}
	}
	if p.Proxies, err = edge.ParseProxies(o.proxies); err != nil {
		return p, fmt.Errorf("cannot use --trusted-proxies: %w", err)
	}
	if o.cert == "" {
		if o.key != "" {
			return p, errors.New("cannot use --tls-key without --tls-cert")
		}
		return p, nil
	}
	if p.Certificate, err = enrol.LoadCertFiles(o.cert, cmp.Or(o.key, o.cert)); err != nil {
		return p, cmdutil.WithHint(fmt.Errorf("cannot use --tls-cert: %w", err), "give PEM files that the server's user can read: the chain as --tls-cert and its unencrypted key as --tls-key")
	}
	return p, nil
}

// checkCertificate refuses a certificate that no browser would get, because it is for other names.
func checkCertificate(c server.Config) error {
	if c.Public.Certificate == nil {
		return nil
	}
	names := c.Advertise
	if u, err := url.Parse(c.Public.URL); err == nil && u.Host != "" {
		names = append([]string{u.Hostname()}, names...)
	}
	leaf := c.Public.Certificate.Current(c.Log).Leaf
	for _, name := range names {
		if leaf.VerifyHostname(name) == nil {
			return nil
		}
	}
	return cmdutil.WithHint(fmt.Errorf("cannot use --tls-cert: %w", leaf.VerifyHostname(names[0])), "give one of the certificate's names in --public-url or --advertise")
}

// signIn returns the OpenID settings, or nil if people sign in by links alone.
func (o *accessOptions) signIn() (*ui.OpenID, error) {
	s := o.openID
	if s.Issuer == "" {
		if len(s.Users) > 0 || len(s.Scopes) > 0 || s.GroupsClaim != "" || s.UserClaim != "" {
			return nil, cmdutil.WithHint(errors.New("cannot use OpenID settings without a provider"), "give --openid https://id.example.org")
		}
		return nil, nil
	}
	if o.secretFile != "" {
		secret, err := input.Secret(o.secretFile)
		if err != nil {
			return nil, fmt.Errorf("read --openid-secret: %w", err)
		}
		s.Secret = secret
	}
	id, err := ui.ParseOpenID(s)
	if err != nil {
		return nil, cmdutil.WithHint(err, "give --openid https://id.example.org --openid-client afloat --openid-groups sre=operator")
	}
	return id, nil
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*\.?$`)

// checkAdvertised refuses a name that cannot be part of a URL and of a certificate.
func checkAdvertised(name string) error {
	switch {
	case net.ParseIP(name) != nil || hostName.MatchString(name):
		return nil
	case len(strings.Fields(name)) > 1:
		return cmdutil.WithHint(fmt.Errorf("cannot advertise %q", name), "separate names with commas: %s", strings.Join(strings.Fields(name), ","))
	}
	return cmdutil.WithHint(fmt.Errorf("cannot advertise %q", name), "give a name or an address, without a port")
}
