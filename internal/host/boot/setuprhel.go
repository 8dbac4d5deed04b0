package boot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// setUpRHEL sets up the GRUB of RHEL, Fedora and their relatives, whose menu is in dir. Their
// grub2-mkconfig reads no drop-in files, so only the administrator changes its settings.
func (g GRUB) setUpRHEL(ctx context.Context, dir string) error {
	manually := fmt.Sprintf(`in /etc/default/grub, and run "grub2-mkconfig -o %s"`, filepath.Join(dir, "grub.cfg"))
	switch err := g.Able(); {
	case errors.Is(err, errNotSaved):
		return fmt.Errorf("%w; set it %s", errNotSaved, manually)
	case err != nil:
		return err
	}
	m, vars, err := g.read()
	if err != nil {
		return err
	}
	if !m.files {
		return m.resolve(vars["saved_entry"]).returns("add panic=30 to GRUB_CMDLINE_LINUX " + manually)
	}
	timeouts, err := g.panicTimeouts(m)
	if err != nil {
		return fmt.Errorf("set up GRUB: %w", err)
	}
	if timeout := timeoutToAdd(timeouts); timeout != "" {
		if _, err := g.Run(ctx, "grubby", "--update-kernel=ALL", "--args=panic="+timeout); err != nil {
			return fmt.Errorf("set up GRUB: %w", err)
		}
	}
	return nil
}

var (
	panicParameter = lazy.Regexp(`(?:^|[\s"'=])panic=([^\s"']+)`)
	shellComment   = lazy.Regexp(`(?m)(^|\s)#.*`)
)

// panicTimeouts returns the value of panic= in each place that grubby writes to, or "" where there is none.
func (g GRUB) panicTimeouts(m menu) (timeouts []string, err error) {
	for _, e := range m.entries {
		if e.partition != "" {
			timeouts = append(timeouts, e.arg("panic"))
		}
	}
	for _, name := range []string{"etc/kernel/cmdline", "etc/default/grub"} { // the defaults of later kernels
		text, err := readFile(filepath.Join(g.Root, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		timeout := ""
		for _, found := range panicParameter().FindAllStringSubmatch(shellComment().ReplaceAllString(text, ""), -1) {
			timeout = found[1] // the kernel takes the last one
		}
		timeouts = append(timeouts, timeout)
	}
	return timeouts, nil
}

// timeoutToAdd returns the value of panic= to set everywhere, or "" to change nothing.
// grubby replaces every other value, so it may only spread the administrator's single one.
func timeoutToAdd(timeouts []string) string {
	values := slices.Compact(slices.Sorted(slices.Values(timeouts)))
	switch {
	case slices.Equal(values, []string{""}):
		return "30"
	case len(values) == 2 && values[0] == "" && values[1] != "0" && strings.Trim(values[1], "-0123456789") == "":
		return values[1]
	}
	return ""
}
