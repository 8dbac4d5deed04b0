package browser

import (
	"regexp"
	"strings"
	"testing"
)

// operator uses the pages of one demo, and checks the effects with the CLI.
type operator struct {
	*tab
	demo   *server
	screen screen
	scheme string
}

// TestActions presses every button, once on a light desktop and once on a dark phone.
func TestActions(t *testing.T) {
	t.Parallel()
	for _, o := range []operator{{screen: desktop, scheme: "light"}, {screen: phone, scheme: "dark"}} {
		t.Run(o.screen.name, func(t *testing.T) {
			t.Parallel()
			o.demo = startDemo(t)
			o.tab = o.demo.signIn(t)
			for _, a := range []struct {
				name string
				do   func(operator)
			}{
				{"search", operator.searchHosts}, {"bulk", operator.editHosts}, {"invalid input", operator.enterInvalidInput},
				{"rollout commands", operator.steerRollouts}, {"new rollout", operator.startRollout}, {"policies", operator.managePolicies},
				{"release", operator.releaseHost}, {"bundles", operator.manageBundles}, {"tokens", operator.manageTokens}, {"keys", operator.manageKeys},
				{"exports", operator.exportReports}, {"emergency stop", operator.stopAll}, {"sign out", operator.signOut},
			} {
				t.Run(a.name, func(t *testing.T) {
					o.in(t).resize(o.screen)
					o.prefer(o.scheme)
					a.do(o)
				})
			}
		})
	}
}

// look inspects a state that only an action reaches. One of the two runs is enough, as it covers both widths.
func (o operator) look(name string) {
	o.Helper()
	if o.screen == desktop {
		o.inspect(name)
	}
}

// openMenu shows the navigation, which a phone hides.
func (o operator) openMenu() {
	if o.screen == phone {
		o.click("header", "Menu")
	}
}

func (o operator) shows(text string, args ...string) {
	o.Helper()
	o.demo.shows(o.T, text, args...)
}

func (o operator) searchHosts() {
	o.open("/")
	o.openMenu()
	o.follow("nav[aria-label=Pages]", "Hosts")
	o.follow("main", "Next")
	o.sees("#hosts", "batch-32")
	o.fill("[name=q]", "web-4")
	o.follow("#filters", "Filter")
	if names := o.texts("#hosts a.name"); len(names) != 11 || names[0] != "web-4" {
		o.Errorf("the search found %q", names)
	}
	o.follow("main th", "Host")
	if names := o.texts("#hosts a.name"); len(names) != 11 || names[0] != "web-49" {
		o.Errorf("the reversed list is %q", names)
	}
	o.follow("#hosts", "web-49")
	o.sees("h1", "online")
}

func (o operator) editHosts() {
	o.open("/hosts?q=cache-2")
	o.click("#hosts tr:nth-child(1)", "")
	o.click("#hosts tr:nth-child(2)", "")
	o.follow("#bulk", "Edit mode or labels")
	o.fill("[name=set]", "rack=r9")
	o.follow("main", "Label 2 hosts")
	o.choose("[name=mode]", "observe")
	o.follow("main", "Set mode on 2 hosts")
	observing := regexp.MustCompile(`(?m)^cache-20? .*  observe  `) // as the hosts report it
	var list string
	if !eventually(func() bool {
		list = o.demo.afloat("host", "list", "--select", "rack=r9")
		return len(observing.FindAllString(list, -1)) == 2
	}) {
		o.Errorf("the labeled hosts are:\n%s", list)
	}
}

func (o operator) enterInvalidInput() {
	for _, c := range []struct{ name, path, field, input, button string }{
		{"hosts", "/hosts?q=db", "select", "a=b,,<i>", "Filter"},
		{"audit", "/audit?actor=operator", "since", "yesteryear", "Filter"},
		{"reports", "/reports", "since", "yesteryear", "Apply"},
		{"token", "/settings/tokens/new", "ttl", "soon", "Create token"},
	} {
		field := "main input[name=" + c.field + "]"
		o.open(c.path)
		o.fill(field, c.input)
		o.follow("main form", c.button)
		o.holds(field+"[aria-invalid=true]", c.input)
		o.sees(".field:has([aria-invalid=true]) .error", "")
		if c.name == "hosts" {
			o.look("invalid-" + c.name)
		}
	}
}

func (o operator) steerRollouts() {
	running, held := o.demo.rollout(o.T, "debian-kernel"), o.demo.rollout(o.T, "db-kernel")
	for _, c := range []struct{ id, verb, state string }{
		{running, "Promote", "running"}, {running, "Pause", "paused"}, {running, "Resume", "running"}, {running, "Abort", "aborted"}, {held, "Revert", "reverting"},
	} {
		o.open("/rollouts/" + c.id)
		o.follow("main", c.verb)
		o.sees("#effects", "")
		o.fill("#reason", "testing "+c.verb)
		o.follow("main", c.verb)
		o.sees("main h1", c.state)
		o.shows("testing "+c.verb, "audit", "--since", "10m")
	}
}

func (o operator) startRollout() {
	o.open("/new")
	o.fill("#f-name", "from-the-form")
	o.choose("#f-kind", "restart")
	o.holds("#policy", "restart: needed") // the action's default value
	o.fill("#f-select", "a=b,,")
	o.sees(".field:has(#f-select) .error", "")
	o.fill("#f-select", "name=api-1")
	o.holds("#policy", "name=api-1")
	o.sees("#plan:not([aria-busy=true])", "Hosts\n1\n")
	o.follow("main", "Start rollout")
	o.sees("main h1", "from-the-form")
	o.sees("#host-table", "draining") // by a live update
}

func (o operator) managePolicies() {
	const path = "/policies/weekly-security"
	o.open(path)
	o.follow("main", "Suspend")
	o.shows("suspended", "policy", "list")
	o.follow("main", "Resume")
	o.open(path)
	o.follow("main", "Edit")
	o.fill("#f-schedule", "Sun 03:00")
	o.holds("#policy", "Sun 03:00")
	o.follow("main", "Apply policy")
	o.shows("Sun 03:00", "policy", "list")
	before := o.demo.rollout(o.T, "weekly-security")
	o.open(path)
	o.follow("main", "Run")
	if !eventually(func() bool { return o.demo.rollout(o.T, "weekly-security") != before }) {
		o.Error("the policy did not run")
	}
	o.open("/policies/monthly-reboot")
	o.follow("main", "Delete")
	o.follow("main", "Delete")
	if list := o.demo.afloat("policy", "list"); strings.Contains(list, "monthly-reboot") {
		o.Errorf("the policy is still there:\n%s", list)
	}
}

func (o operator) releaseHost() {
	o.open("/hosts/api-40")
	o.click("main", "Release from quarantine")
	o.fill("dialog[open] [name=reason]", "repaired")
	o.follow("dialog[open]", "Release")
	o.shows("host.release", "audit", "--since", "10m")
}

func (o operator) manageBundles() {
	for _, c := range []struct{ bundle, verb string }{{"kernel-fixes-4", "Unblock"}, {"kernel-fixes-1", "Withdraw"}} {
		o.open("/bundles?q=" + c.bundle)
		o.click("#bundles", c.verb)
		o.fill("dialog[open] [name=reason]", "testing "+c.verb)
		o.follow("dialog[open]", c.verb)
		o.shows("testing "+c.verb, "audit", "--since", "10m")
	}
}

func (o operator) manageTokens() {
	o.open("/hosts?q=db")
	o.follow("main", "Add hosts")
	o.fill("[name=labels]", "rack=new")
	o.follow("main", "Create token")
	o.sees("#secret", "afloat-agent join")
	o.look("join-command")
	o.open("/settings")
	o.click("#tokens tbody tr:first-child", "Revoke")
	o.follow("dialog[open]", "Revoke")
	o.shows("revoked", "token", "list")
}

func (o operator) manageKeys() {
	o.open("/settings/keys")
	o.follow("main", "Create key")
	o.fill("[name=name]", "dashboard")
	o.follow("main", "Create key")
	o.sees("#secret", "")
	o.follow("main", "Done")
	o.click("main tbody tr:first-child", "Revoke")
	o.follow("dialog[open]", "Revoke")
	o.shows("access.revoke", "audit", "--since", "10m")
	o.shows("dashboard", "access", "list")
}

func (o operator) exportReports() {
	o.open("/reports?by=service")
	for _, format := range []string{"Export HTML", "CSV", "JSON", "Text"} {
		if file := o.download(format); !strings.Contains(file, "cache") {
			o.Errorf("%s has no group for the service cache:\n%.1000s", format, file)
		}
	}
}

func (o operator) stopAll() {
	o.open("/settings/server")
	o.openMenu()
	o.click("header", "Emergency stop")
	o.fill("#stop-reason", "a drill")
	o.look("stop-dialog")
	o.follow("dialog[open]", "Stop all")
	o.shows("a drill", "status")
	o.open("/")
	o.click("#attention", "Resume all")
	o.follow("dialog[open]", "Resume all")
	if status := o.demo.afloat("status"); strings.Contains(status, "a drill") {
		o.Errorf("the fleet is still stopped:\n%s", status)
	}
}

func (o operator) signOut() {
	o.open("/settings/server")
	o.openMenu()
	o.follow("header", "Sign out")
	o.open("/hosts")
	o.sees("main h1", "Sign in")
	o.look("sign-in")
}
