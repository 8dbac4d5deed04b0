package vendorpatch

import (
	"cmp"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// kernelcare drives KernelCare. The level is the build time of a patch set, such as 20260731.224622,
// because the client shows nothing else for both the running set and the newest one. The client
// selects a set only by its number.
//
// The client asks its server even to describe the running set, unless it is pinned to a number.
// So that a revert needs no network, the driver first reads the client's own local sources.
type kernelcare struct{ *Host }

const (
	kcareSettings = "etc/sysconfig/kcare/kcare.conf"
	kcareCache    = "var/cache/kcare/patches"
	kcareHelper   = "usr/libexec/kcare/kpatch_ctl"
	// ownPin is the memo of the administrator's PATCH_LEVEL, while afloat's own is in the settings.
	ownPin = "kernelcare-pin"
)

var (
	kcarePin    = lazy.Regexp(`(?m)^\s*PATCH_LEVEL\s*=\s*(\d+)`)
	buildTime   = lazy.Regexp(`(?m)^time: (\d{4})-(\d\d)-(\d\d) (\d\d):(\d\d):(\d\d)`)
	patchNumber = lazy.Regexp(`kpatch-description"?: "?(\d+)`) // as text or JSON
	kcareManual = lazy.Regexp(`(?mi)^\s*AUTO_UPDATE\s*=\s*(no?|false|off|0)\s*$`)
	kcareLocal  = lazy.Regexp(`(?mi)^\s*UPDATE_POLICY\s*=\s*LOCAL\s*$`)
	kcarePrefix = lazy.Regexp(`(?m)^\s*PREFIX *= */?([\w.-]+)`)
	kcareType   = lazy.Regexp(`(?m)^\s*PATCH_TYPE *= *(\w+)`)
)

// submatch returns the first group of an expression in a text, or "".
func submatch(r *regexp.Regexp, text string) string {
	if m := r.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// builtAt returns the level in the description of a patch set, or "".
func builtAt(description string) string {
	if m := buildTime().FindStringSubmatch(description); m != nil {
		return strings.Join(m[1:4], "") + "." + strings.Join(m[4:], "")
	}
	return ""
}

// level returns the level that an option of kcarectl describes, or "".
func (k kernelcare) level(ctx context.Context, option string) (string, error) {
	out, err := k.Run(ctx, "kcarectl", option)
	if level := builtAt(out); level != "" {
		return level, nil
	}
	return "", err
}

// cached returns the levels in the client's cache for the running kernel, by number.
func (k kernelcare) cached() map[string]string {
	settings, _ := k.read(kcareSettings)
	version, _ := k.read("proc/version")
	before := fmt.Sprintf("%s-%x-", cmp.Or(submatch(kcarePrefix(), settings), "none"), sha1.Sum([]byte(version)))
	after := "-" + cmp.Or(strings.ToLower(submatch(kcareType(), settings)), "default")
	files, _ := filepath.Glob(filepath.Join(k.Path(kcareCache), before+"*"+after, "kpatch*.info")) // only the stars are wildcards
	levels := map[string]string{}
	for _, file := range files {
		number := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(filepath.Dir(file)), before), after)
		description, _ := safefile.Bytes(file, maxDescription) // an unreadable set counts as not cached
		if level := builtAt(string(description)); level != "" {
			levels[number] = level
		}
	}
	return levels
}

// maxDescription is the size limit of a patch set's description, which has a paragraph for each fix.
const maxDescription = 8 << 20

// loadedNumber returns the number of the running patch set without asking the server, or "".
func (k kernelcare) loadedNumber(ctx context.Context) string {
	out, _ := k.Run(ctx, k.Path(kcareHelper), "info") // callers then ask the client
	return submatch(patchNumber(), out)
}

// number returns the number of a level that has run on this host, or "".
func (k kernelcare) number(level string) string {
	for number, cached := range k.cached() {
		if cached == level {
			return number
		}
	}
	return k.recall("kernelcare-" + level)
}

func (k kernelcare) running(ctx context.Context, l loaded) (level string, _ vendors.CVEs, err error) {
	if len(l.of(vendors.KernelCare)) == 0 {
		return "", "", nil
	}
	list, _ := k.read("proc/kcare/cvelist") // absent while the module has no patches
	if level = k.cached()[k.loadedNumber(ctx)]; level == "" {
		level, err = k.level(ctx, "--patch-info")
	}
	if level == "" && err == nil && list != "" {
		err = errors.New("kcarectl --patch-info shows no build time")
	}
	return level, vendors.FindCVEs(list), err
}

func (k kernelcare) offered(ctx context.Context) ([]string, error) {
	level, err := k.level(ctx, "--latest-patch-info")
	return []string{level}, err
}

// save notes the number of the running level. The client keeps the files of its three previous levels.
func (k kernelcare) save(ctx context.Context) error {
	now, _, err := k.Running(ctx, vendors.KernelCare)
	if now == "" || k.recall("kernelcare-"+now) != "" {
		return err
	}
	number := k.loadedNumber(ctx)
	if number == "" {
		var info string
		info, err = k.Run(ctx, "kcarectl", "--info", "--json") // the text is only a notice while an update is available
		number = submatch(patchNumber(), info)
	}
	if number == "" {
		return cmp.Or(err, errors.New("kcarectl --info --json shows no patch level"))
	}
	return k.note("kernelcare-"+now, number)
}

// set unloads a level only once the next is at hand. It also does so if the running level is unknown.
func (k kernelcare) set(ctx context.Context, level string) error {
	if err := k.unpin(ctx); err != nil && level != "" { // after a crash
		return err
	}
	if level == "" {
		if err := k.unload(ctx); err != nil {
			return err
		}
		_, err := k.Run(ctx, "kcarectl", "--clear-cache") // the next boot loads what is cached
		return err
	}
	now, _, unknown := k.Running(ctx, vendors.KernelCare)
	if now == level {
		return nil
	}
	down := unknown != nil || vendors.Older(level, now)
	if !down {
		if err := k.save(ctx); err != nil {
			return errUnsaved(now, err)
		}
	}
	if number := k.number(level); number != "" {
		return k.load(ctx, number, down)
	}
	if newest, err := k.level(ctx, "--latest-patch-info"); newest != level {
		return cmp.Or(err, errSuperseded(level))
	}
	return k.update(ctx, down)
}

func (k kernelcare) unload(ctx context.Context) error {
	_, err := k.Run(ctx, "kcarectl", "--unload", "--force")
	return err
}

// update loads the level that the client takes for the newest. It ignores an update to a lower number, hence down.
func (k kernelcare) update(ctx context.Context, down bool) error {
	if down {
		if err := k.unload(ctx); err != nil {
			return err
		}
	}
	_, err := k.Run(ctx, "kcarectl", "--update")
	return err
}

// load pins the client to a number for the length of one update.
func (k kernelcare) load(ctx context.Context, number string, down bool) error {
	settings, _ := k.read(kcareSettings)
	if err := k.note(ownPin, cmp.Or(submatch(kcarePin(), settings), "-1")); err != nil {
		return err
	}
	_, err := k.Run(ctx, "kcarectl", "--set-patch-level", number)
	if err == nil && down && k.cached()[number] == "" {
		err = k.update(ctx, false) // this only downloads
	}
	if err == nil {
		err = k.update(ctx, down)
	}
	return cmp.Or(err, k.unpin(context.WithoutCancel(ctx)))
}

// unpin restores the administrator's PATCH_LEVEL.
func (k kernelcare) unpin(ctx context.Context) error {
	pin := k.recall(ownPin)
	if pin == "" {
		return nil
	}
	if _, err := k.Run(ctx, "kcarectl", "--set-patch-level="+pin); err != nil {
		return err
	}
	return os.Remove(k.memo(ownPin))
}

func (k kernelcare) autoUpdate(context.Context) string {
	switch settings, _ := k.read(kcareSettings); {
	case !kcareManual().MatchString(settings):
		return "AUTO_UPDATE in /" + kcareSettings
	case !kcareLocal().MatchString(settings): // each boot fetches the newest level
		return "UPDATE_POLICY in /" + kcareSettings
	}
	return ""
}

func (kernelcare) guard() (string, string) { return unitGuard("kcare.service") }
