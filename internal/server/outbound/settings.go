package outbound

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Settings configure the clients for one group of destinations, such as all webhooks.
//
// Each value may start with an origin and a space or "=", as in
// "https://hooks.example.org /etc/afloat/token". It then applies to that origin only.
type Settings struct {
	Headers   []string // "Name: value" or "Name=value"; the value "@/path" is read from that file
	TokenFile []string
	CA        []string
	Cert      []string
	Key       []string
}

// Check returns an error if a setting applies to none of the URLs, or if a header or token that
// names no origin would be sent to more than one.
func (s Settings) Check(urls []string) error {
	var origins []string
	for _, text := range urls {
		if u, err := ParseURL(text); err == nil && !slices.Contains(origins, origin(u)) {
			origins = append(origins, origin(u))
		}
	}
	secret := len(s.Headers) + len(s.TokenFile)
	for i, value := range slices.Concat(s.Headers, s.TokenFile, s.CA, s.Cert, s.Key) {
		scope, _, err := splitScope(value)
		switch {
		case err != nil:
			return err
		case len(origins) == 0:
			return errors.New("these settings need a destination URL, but none is configured")
		case scope != "" && !slices.Contains(origins, scope):
			return fmt.Errorf("%s is not a destination; the destinations are %s", scope, strings.Join(origins, ", "))
		case scope == "" && i < secret && len(origins) > 1:
			return fmt.Errorf("a header or token would be sent to all of %s; start its value with the destination it is for, as in %q",
				strings.Join(origins, ", "), origins[0]+" VALUE")
		}
	}
	return nil
}

// CheckScoped is Check for destinations that are added later. It returns an error unless every
// header and token names its origin.
func (s Settings) CheckScoped() error {
	for i, value := range slices.Concat(s.Headers, s.TokenFile, s.CA, s.Cert, s.Key) {
		scope, _, err := splitScope(value)
		if err != nil {
			return err
		}
		if scope == "" && i < len(s.Headers)+len(s.TokenFile) {
			return errors.New(`a header or token would be sent to every destination; start its value with the one it is for, as in "https://example.org VALUE"`)
		}
	}
	return nil
}

// ParseURL parses an http or https URL. Its error never quotes the text, which may hold a password.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil && strings.Contains(text, "://") {
		return nil, errors.New("the URL cannot be parsed (special characters in a password must be percent-encoded)")
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, errors.New("the URL does not start with http:// or https:// and a host")
	}
	return u, nil
}

// origin returns the scheme, host and port of u, with the default port filled in.
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return u.Scheme + "://" + net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// splitScope separates the origin that a value starts with, "" for none, from the rest.
func splitScope(value string) (scope, rest string, err error) {
	if !strings.HasPrefix(value, "http://") && !strings.HasPrefix(value, "https://") {
		return "", value, nil
	}
	i := strings.IndexAny(value, " =")
	if i < 0 {
		return "", "", errors.New(`a value has a URL and nothing after it: expected "https://HOST VALUE"`)
	}
	u, err := ParseURL(value[:i])
	if err != nil {
		return "", "", err
	}
	if strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", "", fmt.Errorf("a value can be limited to a host, not to a path; start it with %s", origin(u))
	}
	return origin(u), strings.TrimSpace(value[i+1:]), nil
}

// valuesFor returns the values that apply to u: first the general ones, then those for its origin.
func valuesFor(values []string, u *url.URL) (general, specific []string, err error) {
	for _, value := range values {
		scope, rest, err := splitScope(value)
		switch {
		case err != nil:
			return nil, nil, err
		case rest == "":
			return nil, nil, errors.New("a value is empty")
		case scope == "":
			general = append(general, rest)
		case scope == origin(u):
			specific = append(specific, rest)
		}
	}
	return general, specific, nil
}

// fileFor returns the one file that applies to u, or "". One for its origin overrides a general one.
func fileFor(what string, values []string, u *url.URL) (string, error) {
	files, specific, err := valuesFor(values, u)
	if err != nil {
		return "", fmt.Errorf("%s: %w", what, err)
	}
	if len(specific) > 0 {
		files = specific
	}
	switch len(files) {
	case 0:
		return "", nil
	case 1:
		return files[0], nil
	}
	return "", fmt.Errorf("%s: %d are set for %s, expected one", what, len(files), u.Host)
}
