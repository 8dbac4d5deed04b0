package apt

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

var (
	lockError  = regexp.MustCompile(`(?m)^(?:E|dpkg): .*(?:(?:get|acquire) .*\block\b|lock was locked|locked by another).*`)
	dpkgError  = regexp.MustCompile(`(?m)^dpkg: error processing (?:package |archive )?(?:\S*/(?:\d+-)?)?([^\s_]+)\S* \(.*\n\s*(.*)`)
	unmetError = regexp.MustCompile(`unmet dependencies:\n\s*(.*)`)
	aptError   = regexp.MustCompile(`(?m)^E: (.*)`)
	// progress matches the lines that would push a script's messages out of the last lines.
	progress = regexp.MustCompile(`^(\s*$|\(?Reading |Building |Get:|Selecting previously |Preparing to unpack |Unpacking |Setting up |Processing triggers )`)
)

// explain replaces the error of apt or dpkg with the first cause in its output.
func explain(out string, err error) error {
	if err == nil {
		return nil
	}
	text := pkgmgr.Clean(out + "\n" + boot.Complaint(err))
	return pkgmgr.Failed(cause(text, err), text)
}

func cause(text string, err error) error {
	if m := dpkgError.FindStringSubmatch(text); m != nil {
		if strings.Contains(text, "No space left on device") {
			return pkgmgr.Refuse(reason.PackageNoSpace, "the disk became full while dpkg processed %s", m[1])
		}
		return fmt.Errorf("dpkg failed on %s: %s; see /var/log/apt/term.log", m[1], m[2])
	}
	if line := lockError.FindString(text); line != "" {
		return fmt.Errorf("%w: %s", boot.ErrForNow, strings.TrimPrefix(line, "E: "))
	}
	if m := unmetError.FindStringSubmatch(text); m != nil {
		return fmt.Errorf("unmet dependency: %s", m[1])
	}
	if m := aptError.FindStringSubmatch(text); m != nil {
		return errors.New(strings.Join(strings.Fields(m[1]), " "))
	}
	return err
}

func onHold(id string) error {
	return fmt.Errorf(`%s is on hold; run "apt-mark unhold %[1]s" on the host`, id)
}

// withOutput appends the last lines that apt or dpkg printed to an error, each on a line of its own.
func withOutput(err error) error {
	const maxLines, maxLine = 20, 200
	lines := slices.DeleteFunc(strings.Split(pkgmgr.OutputOf(err), "\n"), progress.MatchString)
	if len(lines) == 0 || errors.Is(err, boot.ErrForNow) {
		return err
	}
	lines = lines[max(0, len(lines)-maxLines):]
	for i, line := range lines {
		lines[i] = strings.ToValidUTF8(line[:min(len(line), maxLine)], "")
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(lines, "\n"))
}
