package agentcmd

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// containerMachine is a container whose boot ID changes when it restarts.
type containerMachine struct {
	executor.Machine
	id string
}

func (m containerMachine) Boot() (string, error) { return m.id, nil }

// seeContainerReboots gives a container a boot ID of its own. Only the daemon writes to the state
// directory. If anything fails, the kernel's boot ID stays.
func seeContainerReboots(o *agent.Options, daemon bool) {
	if !o.Container {
		return
	}
	run, err := boot.ThisContainerBoot()
	if err == nil && run == nil {
		return
	}
	if err == nil && daemon {
		err = run.Remember(o.State)
	}
	var id string
	if err == nil {
		id, err = run.ID(o.State)
	}
	switch {
	case err == nil:
		o.Machine = containerMachine{o.Machine, sharedBootID("/proc/1/root", run.Kernel, id, func() string {
			j, _ := disk.ReadJournal(o.State) // the agent reports a damaged journal when it opens it
			return j.Boot
		})}
	case daemon && !errors.Is(err, fs.ErrNotExist): // a host that has not joined has no state directory
		o.Log.Warn("cannot detect restarts of this container", "err", err)
	}
}

// sharedBootID returns the boot ID that commands outside the unit see, or else derived. The unit's
// sandbox mounts a new /proc, which hides the ID that LXC and systemd-nspawn give a container.
// A journal that an earlier release has begun in this boot keeps its ID, because a change counts as a crash.
func sharedBootID(initRoot, kernel, derived string, journaled func() string) string {
	text, err := safefile.Bytes(filepath.Join(initRoot, "proc/sys/kernel/random/boot_id"), 64)
	own := strings.TrimSpace(string(text))
	if err != nil || own == "" || own == kernel || journaled() == derived {
		return derived
	}
	return own
}
