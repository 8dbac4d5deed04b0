package servercmd

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

var update = flag.Bool("update", false, "rewrite docs/reference/settings.md")

const settingsHead = `# Server settings

Generated from the flags of 'afloat server' by 'go test ./internal/cli/servercmd -run TestSettingsReference -update'.

Each setting is both a flag and a key of the settings file: '--listen-nats' is 'listen-nats'.
'--config FILE' names the file, and the package uses '/etc/afloat/server.yaml'. The command line overrides the file.
Restart the server after a change. The agent’s settings are in [agent.md](agent.md).

'''yaml
advertise: [afloat.example.org]
rate: 500 per 1m
fleetlock: {workers: 2}
'''
`

// settingsSections lists every setting once. A name that ends in "-" stands for all settings with
// that prefix. In notes, an apostrophe stands for a backtick, and ’ for an apostrophe.
var settingsSections = []struct{ title, names, notes string }{
	{"General", "config state socket verbose history-retention", ""},
	{"Network", "listen listen-nats advertise listen-netconsole", `With 'listen-netconsole', each agent adds a netconsole target named 'afloat' and leaves other targets alone.
It also raises the console log level to 5. The server drops datagrams from unknown senders.`},
	{"Access and safety limits", "roles publishers rate alone private-metrics audit-to", `A rollout that grows past 'alone' after it started is held too.`},
	{"Reboots and replacements", "fleetlock provider", ""},
	{"Reverse proxy and certificate", "public-url trusted-proxies tls-", `If a renewed certificate is unreadable or does not match its key, the previous one stays in use.
Clients without ALPN, such as 'openssl s_client', get the server’s own certificate for advertised names, localhost and IP addresses.`},
	{"OpenID sign-in", "openid openid-", `- Group names must match exactly, and cannot contain '='. On the command line, quote an entry that has commas: '"dba=operator:service=db,env=prod"'.
- 'openid-user-claim: email' trusts a provider that sends no 'email_verified'. It still refuses 'email_verified=false'.
- By default, the 'groups' scope is requested if the provider lists it in 'scopes_supported', or has no such list.
  Otherwise it is tried once, when a user has no role and no groups claim.`},
	{"Notifications", "notifications notify smtp smtp-", `[Notifications](notifications.md) lists the levels and the events.

| destination | what it sends |
|---|---|
| 'https://URL' | a JSON POST with 'summary', 'event', 'rollout', 'name', 'code', 'text', 'do', 'link', 'at' and 'key' |
| 'exec:/PROGRAM' | the same JSON, on the program’s standard input |
| 'slack:URL', 'teams:URL' | a message for an incoming webhook; 'slack:' also works for Mattermost |
| 'template:FILE:URL' | a POST of a Go [template](https://pkg.go.dev/text/template), such as '{"summary": {{json .String}}, "id": {{json .Key}}}' |
| 'alertmanager:URL' | 'AfloatRollout' while a rollout is held or reverting and for 1h after a revert, 'AfloatRebootsOverdue', 'AfloatPolicyStuck', 'AfloatFeedFailed', 'AfloatHostsUnpatched', and 'AfloatNeedsAttention' for each other [status item](status.md#severity); repeated every minute |
| 'mail:ADDRESS' | a mail |

'code' is the [code](codes.md) of the cause of a hold, pause, abort or revert. Alerts have it as an annotation.

'smtp://' requires STARTTLS, and 'smtp+plain://' allows no authentication. OAuth is not supported. A 5xx reply to the recipient or the content drops the mail.
Without 'smtp', the server tries sendmail and then localhost:25. The packaged service reverses that order, because its sandbox denies sendmail’s privileges.`},
	{"Heartbeat", "heartbeat", `The leader sends a GET request every minute while '/healthz' answers 200, also during an emergency stop. After a missed ping it tries every 15 seconds.
It trusts the system’s CAs, follows no redirect, and logs only the URL’s host. A file is read at startup.`},
	{"Monitoring", "prometheus alertmanager unmanaged", `A pattern or network in 'unmanaged' never hides an enrolled host. List a full name, such as 'web1.staging.example.org', to keep it from matching the host 'web1'.`},
	{"Advisories", "advisories advisories-every", `[Update packages](../how-to/update-packages.md#import-advisories) lists the sources.`},
	{"Credentials for monitoring, webhooks and feeds", "prometheus- alertmanager- webhook- feed-", `- The 'alertmanager-*' settings also apply to 'alertmanager:' in 'notifications' and 'notify'. The 'webhook-*' settings apply to 'https:', 'slack:', 'teams:' and 'template:'.
- For basic authentication, put 'USER:PASSWORD@' in the URL, or use the header 'Authorization: @/file'.
- 'HTTPS_PROXY', 'HTTP_PROXY' and 'NO_PROXY' apply.
- Files are reread on each use. A changed CA needs a restart.
- With several destinations, start a value with the scheme and host that it is for: 'https://pager.example.org /etc/afloat/pager.token'.
  The server refuses to start if a header or token without this prefix would go to several hosts.
- A redirect to another host carries no header or token. Notifications follow no redirects.
- Logs show only the host and port of a URL, and redact secrets that a response echoes.`},
	{"High availability and shards", "nats nats- gateway-for shard shard-", ""},
}

// TestSettingsReference keeps docs/reference/settings.md in step with the server's flags.
func TestSettingsReference(t *testing.T) {
	const path = "../../../docs/reference/settings.md"
	want := settingsReference(t, NewServer().Flags())
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v): run go test ./internal/cli/servercmd -run %s -update", path, err, t.Name())
	}
}

func settingsReference(t *testing.T, set *pflag.FlagSet) string {
	t.Helper()
	var all []*pflag.Flag
	set.VisitAll(func(f *pflag.Flag) { all = append(all, f) })
	markdown := strings.NewReplacer("'", "`", "’", "'")
	var b strings.Builder
	b.WriteString(markdown.Replace(settingsHead))
	for _, s := range settingsSections {
		fmt.Fprintf(&b, "\n## %s\n\n| setting | default | description |\n|---|---|---|\n", s.title)
		for name := range strings.FieldsSeq(s.names) {
			before := len(all)
			all = slices.DeleteFunc(all, func(f *pflag.Flag) bool {
				listed := f.Name == name || strings.HasSuffix(name, "-") && strings.HasPrefix(f.Name, name)
				if listed {
					b.WriteString(settingRow(f))
				}
				return listed
			})
			if len(all) == before {
				t.Errorf("section %q lists %s, which is not a setting", s.title, name)
			}
		}
		if s.notes != "" {
			fmt.Fprintf(&b, "\n%s\n", markdown.Replace(s.notes))
		}
	}
	for _, f := range all {
		t.Errorf("setting %s is missing from settingsSections", f.Name)
	}
	return b.String()
}

func settingRow(f *pflag.Flag) string {
	text, value, described := strings.Cut(f.Usage, " (default: ")
	value = strings.TrimSuffix(value, ")")
	switch plain := strings.Trim(f.DefValue, "[]"); {
	case f.Name == "state": // DefValue depends on the machine
		value = "`/var/lib/afloat` for root or if it exists, else `~/.local/state/afloat`; the package uses `/var/lib/afloat-server`"
	case !described && plain != "":
		value = "`" + plain + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, value, strings.NewReplacer("|", `\|`, "*", `\*`).Replace(text))
}
