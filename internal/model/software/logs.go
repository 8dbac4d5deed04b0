package software

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Logs is where a program records what happens to its clients. Package logs reads them.
type Logs struct {
	// Names is a pattern of the executable of its main process.
	Names string
	// Has describes them in the reference.
	Has string
	// Find returns the logs of a process.
	Find func(Running) []Log
}

// Format is the kind of a log's lines.
type Format string

// The formats. Those of NginxAccess and ApacheAccess have a Layout.
const (
	NginxAccess   Format = "nginx"
	ApacheAccess  Format = "apache"
	SSHLogins     Format = "sshd"
	DovecotLogins Format = "dovecot"
	PostfixLogins Format = "postfix"
	EximLogins    Format = "exim"
	// SiteErrors and LoginErrors are free text, which is shown beside a hint.
	SiteErrors  Format = "site-errors"
	LoginErrors Format = "login-errors"
)

// Log is one log of a program. The agent stores it.
type Log struct {
	Format Format `json:"format"`
	// File is an absolute path, or "" for the journal.
	File string `json:"file,omitempty"`
	// Identifiers select root's records in the journal. Without them, the service's records count.
	Identifiers []string `json:"identifiers,omitempty"`
	// Layout is the format of a line, in the program's own notation. It is "" if that is unknown.
	Layout string `json:"layout,omitempty"`
	// Sites are the names of those that write to it. One without a name is "".
	Sites []string `json:"sites,omitempty"`
	// Refusals are the HTTP statuses of their rate limits.
	Refusals []int `json:"refusals,omitempty"`
}

// LogFinder returns a function that gives the Logs of an executable's base name, or the zero value.
func LogFinder() func(name string) Logs {
	var rows []Logs
	var matches []func(string) bool
	for _, p := range Programs() {
		if p.Logs.Names != "" {
			rows, matches = append(rows, p.Logs), append(matches, regexpOf(p.Logs.Names)().MatchString)
		}
	}
	return func(name string) Logs {
		if i := slices.IndexFunc(matches, func(match func(string) bool) bool { return match(name) }); i >= 0 {
			return rows[i]
		}
		return Logs{}
	}
}

// logFiles has one entry for each file and layout.
type logFiles []Log

// add leaves out a name that is no plain file: a pipe, syslog, a device, or one with a variable.
func (all *logFiles) add(l Log) {
	isDevice := strings.HasPrefix(l.File, "/dev/") || strings.HasPrefix(l.File, "/proc/")
	if !path.IsAbs(l.File) || isDevice || strings.Contains(l.File, "$") {
		return
	}
	l.File = path.Clean(l.File)
	i := slices.IndexFunc(*all, func(o Log) bool { return o.File == l.File && o.Format == l.Format && o.Layout == l.Layout })
	if i < 0 {
		*all = append(*all, l)
		return
	}
	known := &(*all)[i]
	known.Sites = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known.Sites, l.Sites))))
	known.Refusals = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known.Refusals, l.Refusals))))
}

const nginxCombined = `$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"`

func nginxLogs(p Running) []Log {
	config := nginxConfig(p)
	http := config.named("http").blocks()
	layouts := map[string]string{"combined": nginxCombined}
	for _, d := range http.named("log_format") {
		parts := slices.DeleteFunc(slices.Clone(d.args[min(1, len(d.args)):]), func(arg string) bool { return strings.HasPrefix(arg, "escape=") })
		layouts[d.arg(0)] = strings.NewReplacer(`\t`, "\t", `\"`, `"`).Replace(strings.Join(parts, ""))
	}
	var all logFiles
	for _, server := range http.named("server") {
		settings := server.block.deep()
		targets := settings.named("access_log")
		if !server.block.has("access_log") {
			targets = append(targets, http.named("access_log")...)
		}
		if inherits := !server.block.has("access_log") && !http.has("access_log"); inherits && path.Dir(p.Program) == "/usr/sbin" {
			targets = append(targets, directive{args: []string{"/var/log/nginx/access.log"}}) // the default of distributions' builds
		}
		name := site{names: server.block.last("server_name").args}.host()
		refusals := nginxRefusals(http.deep("server", "upstream"), server.block)
		for _, d := range targets {
			all.add(Log{Format: NginxAccess, File: d.arg(0), Layout: layouts[cmp.Or(d.arg(1), "combined")], Sites: []string{name}, Refusals: refusals})
		}
	}
	for _, d := range config.deep().named("error_log") {
		all.add(Log{Format: SiteErrors, File: d.arg(0)})
	}
	return all
}

var apacheVariable = lazy.Regexp(`\$\{\w+\}`)

func apacheLogs(p Running) []Log {
	shared := apacheConfig(p).deep("virtualhost", "macro")
	file := func(d directive) string {
		name := apacheVariable().ReplaceAllStringFunc(d.arg(0), func(variable string) string {
			key := strings.Trim(variable, "${}")
			return cmp.Or(shared.named("define").with(key).last("define").arg(1), p.Variable(key), variable)
		})
		if isRelative := name != "" && !path.IsAbs(name) && !strings.ContainsAny(name, "|:"); isRelative {
			return path.Join(shared.last("serverroot").arg(0), name)
		}
		return name
	}
	var all logFiles
	addSite := func(own directives) {
		targets := own.named("customlog", "transferlog")
		if len(targets) == 0 {
			targets = shared.named("customlog", "transferlog")
		}
		name := site{names: []string{apacheName().ReplaceAllString(own.last("servername").arg(0), "")}}.host()
		for _, d := range slices.Concat(targets, shared.named("globallog")) {
			all.add(Log{Format: ApacheAccess, File: file(d), Layout: apacheLayout(d, slices.Concat(shared, own).named("logformat")), Sites: []string{name}})
		}
		all.add(Log{Format: SiteErrors, File: file(slices.Concat(shared, own).last("errorlog"))})
	}
	for _, host := range shared.named("virtualhost") {
		addSite(host.block.deep())
	}
	if hasMainSite := shared.has("documentroot") || !shared.has("virtualhost"); hasMainSite {
		addSite(shared)
	}
	all.add(Log{Format: SiteErrors, File: file(shared.last("errorlog"))}) // it has the crashes of workers
	return all
}

const commonLayout = `%h %l %u %t "%r" %>s %b`

// apacheLayout returns the layout of a log. A TransferLog has that of the last format without a name.
func apacheLayout(log directive, formats directives) string {
	layout := log.arg(1)
	if log.name == "transferlog" {
		layout = cmp.Or(formats.where(func(d directive) bool { return len(d.args) == 1 }).last("logformat").arg(0), commonLayout)
	}
	if !strings.Contains(layout, "%") {
		layout = formats.where(func(d directive) bool { return strings.EqualFold(d.arg(1), layout) }).last("logformat").arg(0)
	}
	return strings.NewReplacer(`\t`, "\t", `\"`, `"`).Replace(layout)
}

const lighttpdLayout = `%h %V %u %t "%r" %>s %b "%{Referer}i" "%{User-Agent}i"`

// lighttpdLogs reads the usual files, and knows one access log. The server has dropped its privileges, so its options do not count.
func lighttpdLogs(p Running) []Log {
	config := p.text("/etc/lighttpd/lighttpd.conf", "/etc/lighttpd/conf-enabled/*.conf")
	sites := []string{""}
	for _, match := range lighttpdHost().FindAllStringSubmatch(config, maxSites) {
		sites = append(sites, strings.ToLower(match[1]))
	}
	layout := cmp.Or(strings.ReplaceAll(settingIn(config, "accesslog.format"), `\"`, `"`), lighttpdLayout)
	var all logFiles
	all.add(Log{Format: ApacheAccess, File: settingIn(config, "accesslog.filename"), Layout: layout, Sites: slices.Compact(slices.Sorted(slices.Values(sites)))})
	all.add(Log{Format: SiteErrors, File: settingIn(config, "server.errorlog")})
	return all
}

// settingIn returns the last value of a setting in a text with lines such as "name = value", or "".
func settingIn(text, name string) (value string) {
	for line := range strings.Lines(text) {
		if key, rest, _ := strings.Cut(line, "="); strings.TrimSpace(key) == name {
			value = unquoted(strings.TrimSpace(rest))
		}
	}
	return value
}

// fpmTitle matches the configuration in the title of php-fpm's master.
var fpmTitle = lazy.Regexp(`master process \((/[^)]+)\)`)

func phpFPMLogs(p Running) []Log {
	var all logFiles
	if match := fpmTitle().FindStringSubmatch(strings.Join(p.Args, " ")); match != nil {
		all.add(Log{Format: SiteErrors, File: settingIn(p.text(match[1]), "error_log")})
	}
	return all
}

// loginsIn returns the logs of a program that writes to a file, or else to the journal.
func loginsIn(format Format, file string, identifiers ...string) []Log {
	var all logFiles
	all.add(Log{Format: format, File: file})
	all.add(Log{Format: LoginErrors, File: file})
	if len(all) == 0 {
		return []Log{{Format: format, Identifiers: identifiers}}
	}
	return all
}

func sshLogs(p Running) []Log {
	return loginsIn(SSHLogins, p.lastValue("-E", ""), "sshd", "sshd-session")
}

func dovecotLogs(p Running) []Log {
	file := p.lastValue("-c", "/etc/dovecot/dovecot.conf")
	config := p.load(file, path.Dir(file), syntax{splitLines, []string{"!include", "!include_try"}})
	errorFile := config.last("log_path").arg(1)
	all := logFiles(loginsIn(DovecotLogins, cmp.Or(config.last("info_log_path").arg(1), errorFile)))
	all.add(Log{Format: LoginErrors, File: errorFile})
	return all
}

func postfixLogs(p Running) []Log {
	config := p.text(path.Join(cmp.Or(p.Variable("MAIL_CONFIG"), "/etc/postfix"), "main.cf"))
	return loginsIn(PostfixLogins, settingIn(config, "maillog_file"))
}

// eximLogs knows the defaults of Debian's build and of Red Hat's.
func eximLogs(p Running) []Log {
	config, standard := "/etc/exim/exim.conf", "/var/log/exim/%s.log"
	if path.Base(p.Program) == "exim4" {
		config, standard = "/var/lib/exim4/config.autogenerated", "/var/log/exim4/%slog"
	}
	first, _, _ := strings.Cut(settingIn(p.text(config, "/etc/exim4/exim4.conf"), "log_file_path"), ":")
	return loginsIn(EximLogins, strings.Replace(cmp.Or(strings.TrimSpace(first), standard), "%s", "main", 1))
}
