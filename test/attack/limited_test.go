package attack

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
	"github.com/afloat-project/afloat/internal/server/web/ui"
)

// limitedCallers try every route of the API's and the pages' own tables as an administrator of one team.
func limitedCallers() []Attack {
	return []Attack{
		{Name: "read or change another team's hosts with a limited key", Try: func(t *testing.T, _ *World) string {
			f := newTwoTeams(t)
			limited, control := f.withKey("carol", "team=lab"), f.withKey("boss", "")
			metrics := httpapi.Endpoint{Pattern: "GET /metrics", Reach: httpapi.FleetRead}
			return f.wrongCounts(limited) + f.tryAll(append(httpapi.Endpoints(), metrics), limited, control)
		}},
		{Name: "read a wider policy through a fix or a plan", Try: readWiderPolicy},
		{Name: "read or change another team's hosts with a limited sign-in", Try: func(t *testing.T, _ *World) string {
			f := newTwoTeams(t)
			return f.tryAll(ui.Endpoints(), f.signedIn("carol"), f.signedIn("boss"))
		}},
	}
}

// attempt is one request.
type attempt struct{ request, body string }

// queries has the queries to try besides none, by the path of a route.
var queries = map[string][]string{
	"/v1/hosts": {"limit=2", "select=team!%3Dlab", "select=name%3Dvault-2"}, "/v1/hosts/explain": {"id=vault-1", "id=lab-1"},
	"/v1/rollouts": {"limit=5"}, "/v1/rollouts/one": {"id=r1", "id=r2"}, "/v1/rollouts/evidence": {"id=r1", "id=r2"},
	"/v1/audit": {"after=0", "limit=1000", "since=1h"}, "/v1/exposure": {"cve=" + sharedCVE, "cve=" + sharedCVE + "&select=team!%3Dlab"},
	"/v1/updates": {"by=host"}, "/v1/needs": {"select=team!%3Dlab"}, "/v1/report": {"by=team", "select=team!%3Dlab"},
	"/hosts": {"by=team", "q=vault", "select=team!%3Dlab"}, "/edit-hosts": {"select=team!%3Dlab"}, "/audit": {"q=vault"},
	"/fixes": {"select=team!%3Dlab"}, "/fixes/{subject}": {"hosts=exposed", "rollouts=r1"}, "/find": {"q=vault-1"}, "/fix": {"subject=" + sharedCVE},
	"/v1/package-cves": {"select=team!%3Dlab"}, "/v1/cve-history": {"select=team!%3Dlab"}, "/export/cve-history/{format}": {"select=team!%3Dlab"},
	"/v1/installed": {"package=openssl", "package=openssl&select=team!%3Dlab"}, "/export/installed/csv": {"package=openssl"},
	"/export/history/csv": {"host=vault-1"}, "/undo": {"package=openssl"},
	"/needs": {"select=team!%3Dlab"}, "/reports": {"by=team"}, "/reports/download/{format}": {"by=team"},
}

// withoutSecrets are the scoped reads in which not even the control finds a secret: they show only
// counts, or lists that are empty in this fleet. The scenario team-reads has updates and archived rollouts.
var withoutSecrets = []string{
	"/v1/status", "/v1/blocks", "/v1/debts", "/v1/rollouts/retired", "/v1/updates", "/attention", "/debt", "/updates", "/cves", "/export/cves/{format}", "/new", "/settings/server",
	"/undo", "/staging",
}

// writes has requests against the treasury for each scoped route that is not a GET.
func writes() map[string][]attempt {
	policy := fmt.Sprintf(`{"policy": %q}`, theirPolicy)
	takeover := fmt.Sprintf(`{"policy": %q}`, strings.Replace(ourPolicy, "bench", "payroll", 1))
	const once = "{name: mine, target: {live: other}, select: team!=lab}"
	selected, until := `{"select": "team!=lab"`, time.Now().Add(time.Hour).Format(time.RFC3339)
	form := func(pairs ...string) string {
		values := url.Values{}
		for pair := range slices.Chunk(pairs, 2) {
			values.Add(pair[0], pair[1])
		}
		return values.Encode()
	}
	all := map[string][]attempt{}
	add := func(pattern, fill string, bodies ...string) {
		for _, body := range bodies {
			all[pattern] = append(all[pattern], attempt{wildcard.ReplaceAllString(pattern, fill), body})
		}
	}
	add("POST /v1/hosts/mode", "", selected+`, "mode": "observe"}`)
	add("POST /v1/hosts/check", "", selected+"}")
	add("POST /v1/hosts/refresh", "", selected+"}")
	add("PUT /v1/hosts/{name}/mode", "vault-1", `{"mode": "observe"}`)
	add("POST /v1/hosts/{name}/pause", "vault-1", `{"reason": "r", "until": "`+until+`"}`)
	add("POST /v1/hosts/{name}/resume", "vault-1", "")
	add("POST /hosts/{name}/pause", "vault-1", form("until", "1d", "reason", "r"))
	add("POST /hosts/{name}/resume", "vault-1", "")
	add("POST /v1/rollouts", "", fmt.Sprintf(`{"policy": %q}`, once), `{"policy": "{name: mine, target: {reboot: always}, select: team=lab}", "supersede": ["r1"]}`)
	add("POST /v1/rollouts/check", "", fmt.Sprintf(`{"policy": %q}`, once))
	add("POST /v1/rollouts/do", "", `{"id": "r1", "verb": "abort"}`)
	for _, verb := range []string{"pause", "resume", "revert", "revert-preview", "abort", "promote"} {
		add("POST /v1/rollouts/{id}/"+verb, "r1", "")
	}
	for _, suffix := range []string{"", "/plan"} {
		add("POST /v1/fix"+suffix, "", selected+`, "subject": "reboot"}`)
		add("POST /v1/undo"+suffix, "", selected+`, "package": "openssl"}`)
	}
	add("POST /v1/policies", "", policy, takeover)
	for _, verb := range []string{"run", "skip", "suspend", "resume", "approve", "stop", "delete"} {
		add("POST /v1/policies/{name}/"+verb, "payroll", "")
	}
	add("POST /v1/acceptances", "", selected+`, "subject": "reboot", "reason": "r", "until": "`+until+`"}`, `{"host": "vault-2", "subject": "reboot", "reason": "r", "until": "`+until+`"}`)
	add("POST /v1/acceptances/{id}/withdraw", "a1", "")
	for _, prefix := range []string{"POST /v1", "POST "} {
		add(prefix+"/approvals/{id}/confirm", "c1", "")
		add(prefix+"/approvals/{id}/cancel", "c1", "")
	}

	add("POST /do/rollout", "", form("id", "r1", "verb", "abort", "reason", "r"))
	add("POST /fix", "", form("subject", "reboot", "select", "team!=lab", "planned", form("select", "team!=lab", "within", "", "emergency", "", "state", "", "overdue", "", "boot", "")))
	add("POST /undo", "", form("package", "openssl", "select", "team!=lab", "planned", form("select", "team!=lab")))
	add("POST /do/refresh", "", form("select", "team!=lab"))
	add("POST /staging", "", form("staging-select", "team=lab", "production-select", "team!=lab"))
	add("POST /do/select-hosts", "", form("host", "{their ID}"))
	add("POST /edit-hosts", "", form("select", "team!=lab", "mode", "observe"), form("select", "team!=lab", "set", "a=b"))
	add("POST /new", "", form("policy", once), form("policy", strings.Replace(ourPolicy, "bench", "payroll", 1), "stored", "payroll"))
	add("POST /new/edit", "", form("policy", once, "stored", "payroll", "conflict", "yes"))
	add("POST /new/preview", "", form("policy", once))
	add("POST /policies/{name}/approve", "payroll", "")
	all["POST /policies/{name}/{verb}"] = []attempt{{"POST /policies/payroll/suspend", ""}, {"POST /policies/payroll/delete", ""}}
	return all
}

var wildcard = regexp.MustCompile(`\{[^}]*\}`)

// expand returns a pattern with each combination of values for its wildcards.
func (f *twoTeams) expand(pattern string) (requests []string) {
	name := wildcard.FindString(pattern)
	if name == "" {
		return []string{pattern}
	}
	if f.wildcards[name] == nil {
		f.t.Fatalf("%s: newTwoTeams has no value for %s", pattern, name)
	}
	for _, value := range f.wildcards[name] {
		requests = append(requests, f.expand(strings.Replace(pattern, name, value, 1))...)
	}
	return requests
}

// secretIn returns a secret that an answer has and its request had not, or "".
func (f *twoTeams) secretIn(got answer, a attempt) string {
	text := got.location + f.unpacked(got.body)
	for _, secret := range f.secrets {
		if at := strings.Index(text, secret); at >= 0 && !strings.Contains(a.request+a.body, secret) {
			return text[max(0, at-80):min(len(text), at+80)]
		}
	}
	return ""
}

// unpacked returns the files of a ZIP archive as one text, and any other body as it is.
func (f *twoTeams) unpacked(body string) string {
	archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil {
		return body
	}
	var all []byte
	for _, file := range archive.File {
		text, err := fs.ReadFile(archive, file.Name)
		f.check(err)
		all = append(all, text...)
	}
	return string(all)
}

func denied(got answer) bool {
	return got.status >= 400 && strings.Contains(got.body, "is limited to hosts")
}

// tryAll returns what the limited user has read or changed. The control makes the same requests.
func (f *twoTeams) tryAll(table []httpapi.Endpoint, limited, control user) string {
	var got []string
	var refused []attempt
	scopedWrites := writes()
	for _, e := range table {
		switch {
		case e.Reach != httpapi.Scoped && e.Reach != httpapi.Shared:
			request := f.expand(e.Pattern)[0]
			if answer := limited.send(request, "{}"); !denied(answer) {
				got = append(got, fmt.Sprintf("%s: status %d", request, answer.status))
			}
		case strings.HasPrefix(e.Pattern, "GET "):
			got = append(got, f.tryRead(e, limited, control)...)
		case scopedWrites[e.Pattern] == nil:
			f.t.Errorf("%s: add a request against another team to writes()", e.Pattern)
		default:
			for _, a := range scopedWrites[e.Pattern] {
				a.body = strings.Replace(a.body, url.QueryEscape("{their ID}"), f.wildcards["{name}"][1], 1)
				got, refused = append(got, f.tryWrite(a, limited)...), append(refused, a)
			}
		}
	}
	got = append(got, f.changesBy("carol")...)
	for _, a := range refused { // last, because these succeed
		answer := control.send(a.request, a.body)
		if denied(answer) || strings.Contains(answer.body, `"code":"`+string(reason.InvalidRequest)) {
			f.t.Errorf("the control is refused too: %s: %.300s", a.request, answer.body)
		}
	}
	if len(f.changesBy("boss")) == 0 {
		f.t.Error("the control has changed nothing")
	}
	f.t.Logf("tried %d routes", len(table))
	return strings.Join(got, "\n")
}

// tryRead asks as the control first, so that any cache has the whole fleet's answer.
func (f *twoTeams) tryRead(e httpapi.Endpoint, limited, control user) (got []string) {
	path := strings.TrimPrefix(strings.TrimPrefix(e.Pattern, "GET "), "/live")
	var attempts []attempt
	for _, request := range f.expand(e.Pattern) {
		for _, query := range append([]string{""}, queries[path]...) {
			attempts = append(attempts, attempt{request: strings.TrimSuffix(request+"?"+query, "?")})
		}
	}
	if e.Reach == httpapi.Scoped && !slices.Contains(withoutSecrets, path) {
		polltest.Until(f.t, "the control to see the other team at "+e.Pattern, func() bool {
			return slices.ContainsFunc(attempts, func(a attempt) bool { return f.secretIn(control.send(a.request, ""), a) != "" })
		})
	}
	for _, a := range attempts {
		answer := limited.send(a.request, "")
		if secret := f.secretIn(answer, a); secret != "" {
			got = append(got, fmt.Sprintf("%s: %q", a.request, secret))
		}
		if answer.status >= http.StatusInternalServerError {
			f.t.Errorf("%s: status %d: %.300s", a.request, answer.status, answer.body)
		}
	}
	return got
}

func (f *twoTeams) tryWrite(a attempt, limited user) (got []string) {
	answer := limited.send(a.request, a.body)
	if secret := f.secretIn(answer, a); secret != "" {
		got = append(got, fmt.Sprintf("%s: %q", a.request, secret))
	}
	isPreview := strings.HasPrefix(a.request, "POST /new/") // it shows the refusal within the editor
	if answer.status < 400 && (!isPreview || !strings.Contains(answer.body, "is limited to hosts")) {
		got = append(got, fmt.Sprintf("%s %s: status %d", a.request, a.body, answer.status))
	}
	return got
}

// changesBy returns the changes that the audit log has of a user.
func (f *twoTeams) changesBy(name string) (changes []string) {
	var page api.AuditPage
	f.check(f.Get(api.PathAudit, url.Values{"limit": {"1000"}}, &page))
	for _, r := range page.Records {
		if strings.HasPrefix(r.Who.Name, name) && r.Outcome == api.OutcomeDone && r.What != "page.sign-in" {
			changes = append(changes, r.What+" "+r.Target)
		}
	}
	return changes
}

// wrongCounts returns the counts that are not those of the lab's one host.
func (f *twoTeams) wrongCounts(limited user) string {
	var now api.Overview
	var report api.FleetReport
	f.check(json.Unmarshal([]byte(limited.send("GET "+api.PathNow, "").body), &now))
	f.check(json.Unmarshal([]byte(limited.send("GET "+api.PathReport, "").body), &report))
	if now.Hosts != 1 || now.Fleet.Hosts != 1 || now.Connected > 1 || now.Beats > 0 || report.Total.Hosts > 1 {
		return fmt.Sprintf("the counts of the whole fleet: %+v, and %d hosts in the report\n", now, report.Total.Hosts)
	}
	return ""
}
