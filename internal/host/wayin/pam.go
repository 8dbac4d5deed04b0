package wayin

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// pamService is a program that admits users through PAM, and how it was before the change.
type pamService struct {
	Name    string    `json:"name"`
	Program string    `json:"program"`
	Modules string    `json:"modules"` // their directory
	Found   time.Time `json:"found"`
	SetUID  bool      `json:"setuid,omitempty"`
	// Accounts are those that are tested, and Rules the files that say who may log in.
	Accounts []account `json:"accounts"`
	Rules    []string  `json:"rules,omitempty"`
	// Excused are the steps that failed before the change.
	Excused []step `json:"excused,omitempty"`
}

const sudo = "sudo"

// pamPrograms are the programs that are checked.
var pamPrograms = []struct{ service, program, subject string }{
	{"sshd", "/usr/sbin/sshd", "PAM for SSH logins"},
	{"login", "/bin/login", "PAM for console logins"},
	{sudo, "/usr/bin/sudo", "sudo"},
}

func (c Checker) findPAM() (found signals.Readings) {
	now, directory := time.Now(), c.moduleDirectory()
	if c.ReadOnly == nil || directory == "" {
		return nil
	}
	accounts := few(c.accounts(now))
	for _, p := range pamPrograms {
		if !c.exists(p.program) || c.configuration(p.service) == "" {
			continue
		}
		s := pamService{Name: p.service, Program: p.program, Modules: directory, Found: now, Accounts: accounts}
		s.SetUID = p.service == sudo && c.isSetUID(p.program)
		modules := c.stackOf(s.Name, directory)
		s.Rules = c.rules(s, modules)
		files := slices.Concat([]string{p.program, path.Join(directory, "../libpam.so.0")}, modules.files,
			modules.moduleFiles(func(m module) bool { return m.stage == "account" }))
		found = append(found, signals.Reading{Subject: signals.Subject{Kind: signals.WayIn, Name: p.subject}, Target: target{PAM: &s}.String(), Files: files})
	}
	return found
}

func (c Checker) isSetUID(program string) bool {
	info, err := os.Stat(c.path(program))
	return err == nil && info.Mode()&fs.ModeSetuid != 0
}

// rules returns the files in which an administrator says who may use a service.
func (c Checker) rules(s pamService, modules stack) []string {
	patterns := append(modules.namedFiles(), "/etc/nologin", "/etc/shells", "/etc/security/access.conf", "/etc/security/access.d/*", "/etc/security/sepermit.conf")
	if s.Name == sudo {
		patterns = append(patterns, sudoersFiles...)
	}
	return c.glob(patterns...)
}

// steps returns the tests of a service.
func (c Checker) steps(s pamService, modules stack) (all []step) {
	for _, a := range s.Accounts {
		all = append(all, step{accountStage, a.Name})
		switch {
		case s.Name == sudo && a.Name == root:
			all = append(all, step{sudoStarts, root})
		case s.Name == sudo && slices.ContainsFunc(s.Accounts, func(a account) bool { return a.Name == root }): // sudo runs as root
			all = append(all, step{sudoAllows, a.Name})
		}
	}
	for _, file := range modules.moduleFiles(func(m module) bool { return c.exists(m.file) && safefile.Trusted(c.path(m.file)) == nil }) {
		all = append(all, step{moduleLoads, file})
	}
	return slices.DeleteFunc(all, func(t step) bool { return slices.Contains(s.Excused, t) })
}

// readPAM takes the reading of a service. The first one excuses the steps that fail.
func (c Checker) readPAM(ctx context.Context, q signals.Query, r signals.Reading, s pamService) signals.Reading {
	if !c.exists(s.Program) {
		if s.Name == sudo && slices.Contains(q.Changed, sudo) {
			return r.With(signals.Fails, s.Program+" is missing")
		}
		return r.With(signals.Unknown, s.Program+" has been removed")
	}
	service := s.Name
	if c.configuration(service) == "" {
		service = "other" // as PAM does
	}
	modules := c.stackOf(service, s.Modules)
	results, err := c.resultsOf(ctx, service, c.steps(s, modules), func() string { return c.inputs(s, modules) })
	if err != nil {
		slog.DebugContext(ctx, "PAM is not checked", "service", service, "err", err) // the error may have a user's name
		return r.With(signals.Unknown, "the tests cannot run in a sandbox")
	}
	for _, file := range modules.moduleFiles(c.lacks) {
		results = append(results, stepResult{step: step{moduleLoads, file}, status: 1})
	}
	if r.State != signals.Works {
		return baseline(r, s, results)
	}
	if s.SetUID && !c.isSetUID(s.Program) {
		r.Files = []string{s.Program}
		return r.With(signals.Fails, s.Program+" is no longer setuid")
	}
	return judge(r, s, c.attributable(q, s, modules, results))
}

// baseline returns the first reading of a service. It works if it accepts any account.
func baseline(r signals.Reading, s pamService, results []stepResult) signals.Reading {
	accepts, hangs := false, false
	for _, result := range results {
		state := result.state()
		if state != signals.Works {
			s.Excused = append(s.Excused, result.step)
		}
		accepts, hangs = accepts || state == signals.Works && result.Kind == accountStage, hangs || state == signals.NotReady
	}
	if !accepts || hangs {
		return r.With(signals.Unknown, "PAM accepts none of the accounts")
	}
	r.Target = target{PAM: &s}.String()
	return r.With(signals.Works, "")
}

// attributable returns the results without the failures that an administrator or a user may have caused meanwhile.
// It looks after the steps have run, so it sees every change that they have seen.
func (c Checker) attributable(q signals.Query, s pamService, modules stack, results []stepResult) []stepResult {
	current, rules := c.accounts(time.Now()), c.rules(s, modules)
	unchanged := func(name string) bool {
		return slices.ContainsFunc(s.Accounts, func(a account) bool { return a.Name == name && slices.Contains(current, a) })
	}
	rulesChanged := !slices.Equal(rules, s.Rules) || c.editedSince(s.Found, rules...)
	// Packages' scripts also write PAM's configuration, but what they wrote has passed the checks before the host is in rotation.
	reconfigured := q.InRotation && c.editedSince(s.Found, modules.files...)
	return slices.DeleteFunc(results, func(result stepResult) bool {
		switch {
		case result.state() == signals.Works:
			return false
		case reconfigured, slices.Contains(s.Excused, result.step):
			return true
		case result.Kind == moduleLoads, loaderError().MatchString(result.output):
			return false
		}
		callerChanged := result.Kind == sudoAllows && !unchanged(root)
		return rulesChanged || callerChanged || !unchanged(result.Subject)
	})
}

// judge returns the reading for some results. A module that does not load goes first, because it names its package.
func judge(r signals.Reading, s pamService, results []stepResult) signals.Reading {
	first := func(keep func(stepResult) bool) (stepResult, bool) {
		if i := slices.IndexFunc(results, keep); i >= 0 {
			return results[i], true
		}
		return stepResult{}, false
	}
	if result, found := first(func(t stepResult) bool { return t.Kind == moduleLoads && t.state() == signals.Fails }); found {
		r.Files = []string{result.Subject}
		return withLoaderError(r.With(signals.Fails, "PAM cannot load "+path.Base(result.Subject)), result.output)
	}
	if result, found := first(func(t stepResult) bool { return t.state() == signals.Fails }); found {
		if result.Kind != accountStage {
			r.Files = []string{s.Program}
		}
		return withLoaderError(r.With(signals.Fails, result.refusal()), result.output)
	}
	if _, found := first(func(t stepResult) bool { return t.state() == signals.NotReady }); found {
		return r.With(signals.NotReady, "no answer within 10s")
	}
	if _, found := first(func(t stepResult) bool { return t.Kind == accountStage && t.state() == signals.Works }); found {
		return r.With(signals.Works, "")
	}
	return r.With(signals.Unknown, "the accounts, or the rules for them, have changed")
}

// refusal describes a failed test of an account, without the name of any but root.
func (r stepResult) refusal() string {
	who, program := "an administrator", sudo
	if r.Subject == root {
		who = root
	}
	if r.Kind == accountStage {
		program = "PAM's account stage"
	}
	if r.status > 128 {
		return fmt.Sprintf("%s crashes for %s (signal %d)", program, who, r.status-128)
	}
	return program + " refuses " + who
}
