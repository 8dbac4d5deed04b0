package dnf

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

var (
	pluginPath = lazy.Regexp(`(?m)^pluginpath\s*=(.*)$`)
	// A plugin of dnf 4 can add to a transaction if it has a hook that runs next to the solver,
	// and marks a package or starts the solver again.
	solverHook = lazy.Regexp(`\bdef (sack|resolved)\(`)
	solverCall = lazy.Regexp(`\.((package_|group_)?(install|upgrade)(_specs|_all)?|resolve)\(`)
	// filterNotice is what Red Hat's kpatch plugin prints before any output, also with --quiet.
	filterNotice = lazy.Regexp(`(?m)^Please note, kpatch filter .*\n`)
)

// withoutAdditions returns the options that disable the plugins which add packages to a transaction,
// as Red Hat's kpatch plugin adds the live patch of a new kernel. They are for commands that name exact
// versions. Listings keep these plugins, so that their filters still decide what the host is offered.
func (m manager) withoutAdditions(ctx context.Context) (options []string) {
	d := m.dialect()
	if d.plugins == "" {
		return nil
	}
	dirs := []string{m.Path(d.plugins)}
	settings, _ := d.settings(ctx, m) // dnf reports a file that it cannot read
	if setting := pluginPath().FindStringSubmatch(settings); setting != nil {
		dirs = strings.Fields(strings.ReplaceAll(setting[1], ",", " "))
	}
	for _, dir := range dirs {
		files, _ := filepath.Glob(filepath.Join(dir, "*.py")) // dnf finds none with an invalid pattern either
		for _, file := range files {
			if code, _ := safefile.Bytes(file, input.MaxSettings); solverHook().Match(code) && solverCall().Match(code) {
				options = append(options, "--disableplugin="+strings.TrimSuffix(filepath.Base(file), ".py"))
			}
		}
	}
	return slices.Compact(options)
}
