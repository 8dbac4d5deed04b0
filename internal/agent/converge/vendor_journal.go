package converge

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Agents that cannot drive vendors do not know these kinds, so they refuse the journal.
const (
	RecordVendorBegun RecordKind = "vendor-begun" // RecordBegun for the vendor action, with its first VendorChange
	RecordVendor      RecordKind = "vendor"       // the VendorChange has reached another step
)

// VendorStep is the progress of a change of a vendor's level.
type VendorStep string

// The steps of a change. Until VendorKeep, a guard keeps a boot from loading the vendor's patches.
const (
	VendorApply  VendorStep = "apply"
	VendorVerify VendorStep = "verify" // run the health checks
	VendorWatch  VendorStep = "watch"  // repeat them until Limits.Proven has passed
	VendorUndo   VendorStep = "undo"   // return to From
	VendorBoot   VendorStep = "boot"   // reboot, because nothing else removes the level
	VendorKeep   VendorStep = "keep"   // remove the guard
	VendorDone   VendorStep = "done"
)

// VendorChange is the state of the newest vendor action.
type VendorChange struct {
	Nonce string        `json:"nonce"`
	Order vendors.Order `json:"order"`
	// From is the level that ran before Order.Level, "" for none.
	From string     `json:"from,omitempty"`
	Step VendorStep `json:"step"`
	// Seq counts the steps and boots so far, and Since is the CLOCK_BOOTTIME of the last.
	Seq   int           `json:"seq,omitempty"`
	Since time.Duration `json:"since_ns,omitempty"`
	// Cause is why the change failed.
	Cause string `json:"cause,omitempty"`
	// Symptom is zero unless the level has harmed the host.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	// Reverted is set once the level has left the kernel, and Booted after VendorBoot.
	Reverted bool `json:"reverted,omitempty"`
	Booted   bool `json:"booted,omitempty"`
	// Released is set once the guard is gone. It outlasts a change that may have left a bad level on disk.
	Released bool `json:"released,omitempty"`
}

// VendorLevel is a level that afloat applied and has not reverted. An undo order can name nothing else.
type VendorLevel struct {
	Order vendors.Order `json:"order"`
	From  string        `json:"from,omitempty"`
}

// Vendors is what a journal knows of vendors' live patches.
type Vendors struct {
	Vendor       *VendorChange `json:"vendor,omitempty"`
	VendorLevels []VendorLevel `json:"vendor_levels,omitempty"` // oldest first
}

// vendorLevelAt returns the index of an order's level in VendorLevels, or -1.
func (j Journal) vendorLevelAt(o vendors.Order) int {
	o.Undo = false
	return slices.IndexFunc(j.VendorLevels, func(l VendorLevel) bool { return l.Order == o })
}

func (c VendorChange) to(step VendorStep) VendorChange {
	c.Step = step
	c.Seq++
	return c
}

func (c VendorChange) fail(cause string) VendorChange {
	c.Cause = wire.Line(cause, maxCause)
	return c.to(VendorUndo)
}

func (c VendorChange) unhealthy(code verdict.Code, failed string) VendorChange {
	c.Symptom.Code = code
	return c.fail(Unhealthy + failed)
}

func (c VendorChange) reverted(runs string) VendorChange {
	if c.Reverted = true; c.Cause != "" {
		c.Cause += "; the host is back to " + levelName(runs)
	}
	return c
}

// OnTrial reports whether the level is new, so that a crash is held against it.
func (c *VendorChange) OnTrial() bool {
	if c == nil {
		return false
	}
	return c.Step == VendorApply || c.Step == VendorVerify || c.Step == VendorWatch
}

func foldVendorBegun(j Journal, r Record) (Journal, error) {
	if r.Vendor == nil {
		return j, errors.New("the change is missing")
	}
	j, err := foldBegun(j, r)
	if err != nil {
		return j, err
	}
	j.Vendor = r.Vendor
	if o := r.Vendor.Order; !o.Undo && j.vendorLevelAt(o) < 0 {
		j.VendorLevels = tail(append(slices.Clone(j.VendorLevels), VendorLevel{o, r.Vendor.From}), maxInstalled)
	}
	return foldVendor(j, r)
}

func foldVendor(j Journal, r Record) (Journal, error) {
	if r.Vendor == nil || j.Vendor == nil || j.Vendor.Nonce != r.Vendor.Nonce {
		return j, errors.New("no matching change of a vendor's level was started")
	}
	switch r.Vendor.Step {
	case VendorApply, VendorVerify, VendorWatch, VendorUndo, VendorBoot, VendorKeep, VendorDone:
		return j.withVendor(*r.Vendor, r.Uptime), nil
	}
	return j, fmt.Errorf("unknown step %q", r.Vendor.Step)
}

// withVendor stores a change, and closes its order once the outcome is known. A failed one counts as
// carried out too: its nonce tells the server that there may be something to undo.
func (j Journal) withVendor(c VendorChange, now time.Duration) Journal {
	c.Since, j.Vendor = now, &c
	if at := j.vendorLevelAt(c.Order); c.Reverted && at >= 0 {
		j.VendorLevels = slices.Delete(slices.Clone(j.VendorLevels), at, at+1)
	}
	verified := c.Step == VendorWatch || c.Step == VendorKeep || c.Step == VendorDone
	outcomeKnown := verified || c.Cause != ""
	if outcomeKnown && j.vendorOpen() {
		cold := j.Cold || c.Booted
		j = j.actionDone()
		if j.Cold = cold; !c.Booted { // after a reboot, the usual health checks follow
			j.LastSatisfied = c.Nonce
		}
	}
	return j
}

// vendorOpen reports whether the newest ordered action is a change that is still under way.
func (j Journal) vendorOpen() bool {
	if j.Vendor == nil || j.OrderedAction == nil {
		return false
	}
	return j.Vendor.Nonce == j.OrderedAction.Nonce && !j.OrderedAction.Done
}

// vendorAfterBoot carries a change into a new boot, which the guard has left without the vendor's patches.
func (j Journal) vendorAfterBoot(r Record) Journal {
	switch c := j.Vendor; {
	case c == nil:
	case c.Step == VendorBoot:
		next := c.to(VendorUndo)
		next.Booted = true
		return j.withVendor(next, r.Uptime)
	case c.OnTrial() && r.Clean:
		return j.withVendor(c.to(VendorApply), r.Uptime)
	case c.OnTrial() && r.Crash != nil && r.Crash.Kind == wire.CrashPanic:
		return j.withVendor(c.unhealthy(verdict.BootFailed, "the kernel crashed: "+firstLine(r.Crash.Text)), r.Uptime)
	case c.OnTrial():
		return j.withVendor(c.fail("the host went down before the live patch was stable"), r.Uptime)
	case c.Step != VendorDone:
		return j.withVendor(c.to(c.Step), r.Uptime)
	}
	return j
}

// vendorAfterCrash reverts a new level after a kernel fault.
func (j Journal) vendorAfterCrash(r Record) Journal {
	newOops := r.Crash != nil && r.Crash.Kind == wire.CrashOops && !j.Knows(r.Crash.ID)
	if c := j.Vendor; c.OnTrial() && newOops {
		return j.withVendor(c.unhealthy(verdict.BootFailed, "kernel fault: "+firstLine(r.Crash.Text)), r.Uptime)
	}
	return j
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return strings.TrimSuffix(line, ":")
}
