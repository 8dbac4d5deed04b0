package boot

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/sdbus"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// PackageManager is BySystemd for apt, dnf and the programs that call them. They get the agent's
// proxy variables, and a daemon that a package's script starts keeps running.
func PackageManager(ctx context.Context, name string, args ...string) (string, error) {
	argv := append([]string{name}, args...)
	if end, ok := ctx.Deadline(); ok {
		// This ends the program if the agent is gone by then. RuntimeMaxSec would end only the unit's shell.
		argv = append([]string{"timeout", "--signal=KILL", strconv.Itoa(secondsUntil(end) + 5)}, argv...)
	}
	argv, release, err := withProxies(argv)
	if err != nil {
		return "", called(err, name, args)
	}
	defer release()
	session, _ := ctx.Value(sessionKey{}).(*transient.Session)
	out, err := runUnit(ctx, packageUnit(name, argv), session)
	return out, called(err, name, args)
}

type sessionKey struct{}

// InOneUnit returns a context in which the programs of PackageManager share a unit, until end is called. It is for
// queries and downloads: when one program is interrupted, all that the earlier ones have left is killed too.
func InOneUnit(ctx context.Context) (shared context.Context, end func()) {
	session := &transient.Session{Manager: sdbus.System, Service: packageUnit("the package manager's queries", nil)}
	session.Service.Name = newUnitName(UnitPrefix)
	return context.WithValue(ctx, sessionKey{}, session), session.Close
}

// packageUnit returns a unit that ends with its program, and leaves other processes running, as
// apt-daily-upgrade.service does. A shutdown waits for the program.
func packageUnit(name string, argv []string) sdbus.Service {
	return sdbus.Service{Description: "afloat runs " + name, Command: argv, Environment: programEnv, KeepsChildren: true, StopLimit: 15 * time.Minute}
}

// proxyVariables returns the proxy variables of this process. apt reads only the lower-case names, so
// an upper-case one also sets its twin, unless that has a value of its own.
func proxyVariables() (variables []string) {
	for _, lower := range []string{"http_proxy", "https_proxy", "ftp_proxy", "all_proxy", "no_proxy"} {
		upper := strings.ToUpper(lower)
		value, isSet := os.LookupEnv(upper)
		if isSet {
			variables = append(variables, upper+"="+value)
		}
		if own, ok := os.LookupEnv(lower); ok {
			value, isSet = own, true
		}
		if isSet {
			variables = append(variables, lower+"="+value)
		}
	}
	return variables
}

// withProxies returns a command that runs argv with the proxy variables, and a function to call when it has ended.
func withProxies(argv []string) (command []string, release func(), err error) {
	variables := proxyVariables()
	if len(variables) == 0 {
		return argv, func() {}, nil
	}
	env, err := transient.NewEnvironment(variables)
	if err != nil {
		return nil, nil, err
	}
	return env.Command(argv...), env.Close, nil
}

// withoutProxyCredentials removes the user and the password of each proxy from a program's output.
func withoutProxyCredentials(output string) string {
	for _, variable := range proxyVariables() {
		_, address, _ := strings.Cut(variable, "=")
		if _, rest, ok := strings.Cut(address, "://"); ok {
			address = rest
		}
		credentials := address[:strings.LastIndexByte(address, '@')+1]
		if strings.Contains(credentials, ":") {
			output = strings.ReplaceAll(output, credentials, "")
		}
	}
	return output
}
