package policy

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLikelyMistakesAreNamed(t *testing.T) {
	const security = "target: {packages: security}\n"
	for _, c := range []struct{ text, refusal, warning string }{
		{text: security + "packages: {exclude: [CVE-2024-6387]}", warning: "not advisories"},
		{text: security + "packages: {exclude: [USN-6859-1]}", warning: "not advisories"},
		{text: "target: {packages: rhsa-2024-4312}", warning: "is read as the name of a package"},
		{text: "target: {packages: [openssl, cve-2024-63]}", warning: "is read as the name of a package"},
		{text: "target: {packages: ELBA-2024-1234}", warning: "is read as the name of a package"},
		{text: "target: {packages: [nginx, RHSA-2024-4312]}", warning: "is read as the name of a package"},
		{text: "target: {packages: [GHSA-2x8c-95vh-gfv4, DSA-5724-1]}", warning: "is read as the name of a package"},
		{text: "target: {packages: [nginx, DSA-5724-1=2]}", warning: "is read as the name of a package"},
		{text: "target: {packages: [nginx, RHBA-2024:4312]}", refusal: "expected a security advisory"},
		{text: "target: {packages: [critical, RHSA-2024-4312]}", refusal: "expected a security advisory"},
		{text: "target: {packages: [alsa-utils, cve-check-tool, libdsa1, RXSA-2024:4211]}"},
		{text: "target: {packages: CVE\u20112024\u20116387}", refusal: "typographic dash"},
		{text: "target: {packages: DSA 5724-1}", refusal: "write DSA-5724-1"},
		{text: "target: {packages: security, from: staging}", refusal: "packages: {from: staging}"},
		{text: security + "checks: [{http: 'http://0.0.0.0:8080/'}]", refusal: "use localhost"},
		{text: security + "checks: [{tcp: '[::]:80'}]", refusal: "use localhost"},
		{text: security + "checks: [{tcp: '[fe80::1]:80'}]", refusal: "use localhost"},
		{text: security + "checks: [{tcp: '[::1]:80'}]"},
		{text: security + "checks: [{tcp: '192.0.2.7:80'}]", warning: "does not have the address"},
		{text: security + "silence: true", refusal: "silence: {limit: 30m}"},
		{text: security + "windows: [2nd Sat 02:00-06:00]", refusal: "repeats every week"},
		{text: security + "schedule: 2nd Tue, 4th Tue 09:00", refusal: "2nd and 4th Tue"},
		{text: security + "schedule: 2nd and 4th Tue 09:00"},
		{text: security + "schedule: 0 9 8-14 * */7", warning: "either of its two day fields;"},
		{text: security + "schedule: 0 9 ? * 3#2", warning: "3 means Wednesday, but AWS and Quartz read it as Tuesday; write the day's name, Wed or Tue"},
		{text: security + "schedule: 0 9 ? * 2-6", warning: "2 means Tuesday"},
		{text: security + "schedule: 0 9 ? * Tue#2"},
		{text: security + "schedule: 0 9 * * 3#2"},
		{text: security + "schedule: Thursday after Patch Tuesday 09:00", refusal: "2nd Tue + 2d"},
		{text: security + "schedule: first Monday before the last Friday 09:00", refusal: "last Fri - 4d"},
		{text: security + "schedule: 1st of the month 09:00", refusal: "0 9 1 * *"},
		{text: security + "schedule: monthly on the 15th at 09:00", refusal: "0 9 15 * *"},
		{text: security + "schedule: last day of the month 09:00", refusal: "has no form"},
		{text: security + "schedule: 0 9 * * 2#2,4#2", refusal: "# takes one weekday"},
		{text: security + "schedule: 0 9 * Foo *", refusal: "expected * or a list"},
		{text: security + "schedule: 0 9 ? * 3#2 *", refusal: "without seconds or a year"},
		{text: security + "checks: [{http: 'http://localhost:7480/ready'}]", warning: "afloat's own health URL"},
		{text: security + "checks:\n- http: http://localhost:8080/a,http://localhost:9090/b", warning: "read as one URL"},
		{text: security + "checks:\n- tcp: [::1]:5432", refusal: "must be in quotes"},
		{text: security + "checks: [{tcp: [::1]:5432}]", refusal: "must be in quotes"},
		{text: security + "checks:\n- http://localhost:8080/healthz", refusal: "the keys here are http, tcp, unit"},
		{text: security + "checks:\n\u2013 tcp: localhost:80", refusal: "typographic dash"},
		{text: security + "checks:\n  \u2013 tcp: localhost:80", refusal: "typographic dash"},
		{text: security + "silence: {duration: 30m}", refusal: "the keys here are by, domain, grace, limit"},
		{text: security + "packages: {schedule: continuous}", refusal: "move it to the top level"},
		{text: security + "exlude: [vim]", refusal: "did you mean exclude? Then move it under packages"},
		{text: security + "packages: {noRestart: [a.service]}", refusal: "restarts: {never: [UNIT]}"},
	} {
		p, err := Parse([]byte("name: p\nwaves: [{size: 100%}]\n" + c.text))
		if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%q: got the error %v, want %q", c.text, err, c.refusal)
		}
		if err != nil || c.refusal != "" {
			continue
		}
		if got := strings.Join(p.Warnings(time.Time{}), "\n"); (got != "") != (c.warning != "") || !strings.Contains(got, c.warning) {
			t.Errorf("%q: got the warnings %q, want %q", c.text, got, c.warning)
		}
	}
}
