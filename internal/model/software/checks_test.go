package software

import (
	"slices"
	"strings"
	"testing"
)

// hostWith has every tool, and the same files in each directory.
type hostWith []string

func (hostWith) Variable(string) string  { return "" }
func (hostWith) Tool(name string) string { return name }
func (hostWith) WorkFile(string) string  { return "" }
func (h hostWith) Names(string) []string { return h }

// TestOnlyWhatStopsAStartCounts has the messages of Debian 12's tools.
func TestOnlyWhatStopsAStartCounts(t *testing.T) {
	plain := Start{Host: hostWith{"nsd.conf"}}
	for _, c := range []struct {
		checks func(Start) []Check
		output string
		counts bool
	}{
		{unbound, "unbound-checkconf[7:0] fatal error: logfile directory does not exist", false},
		{unbound, "fatal error: interface: 127.0.0.1 present twice, cannot bind same ports twice.", false},
		{unbound, "fatal error: cannot parse access control address bogus allow", true},
		{nsd, "/etc/nsd/nsd.conf: zone a.test has allow-notify but no request-xfr items. Where can it get a zone transfer when a notify is received?\n/etc/nsd/nsd.conf: 1 semantic errors in 1 zones, 0 keys.", false},
		{nsd, "read /etc/nsd/nsd.conf failed: 1 errors in configuration file", true},
	} {
		if got := c.checks(plain)[0].Complaint(1, c.output); (got != "") != c.counts {
			t.Errorf("%q gives the complaint %q", c.output, got)
		}
	}
	if strict := unbound(Start{Host: hostWith{}, Before: "/usr/sbin/unbound-checkconf"}); strict[0].Complaint != nil {
		t.Error("an error is tolerated although the unit would not start with it")
	}
}

func TestFail2banAsksForTheBadJail(t *testing.T) {
	confirm := fail2ban(Start{Program: "fail2ban-server", Args: []string{"-xf", "start"}, Host: hostWith{}})[0].Confirm
	for output, want := range map[string]string{"ERROR   Errors in jail 'old'.": "fail2ban-client status old", "ERROR   Failed during configuration": "fail2ban-client ping"} {
		if got := strings.Join(confirm(output)[0], " "); got != want {
			t.Errorf("%q is confirmed by %q, want %q", output, got, want)
		}
	}
}

func TestEximTestsOnlyATemplateInUse(t *testing.T) {
	for file, want := range map[string]bool{"exim4.conf": false, "exim4.conf.template": true} {
		checks := exim(Start{Program: "exim4", Root: true, Host: hostWith{file}})
		if got := slices.ContainsFunc(checks, func(c Check) bool { return c.Argv[0] == "update-exim4.conf" }); got != want {
			t.Errorf("with %s, the template is tested: %v", file, got)
		}
	}
}
