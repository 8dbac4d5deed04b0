package apt

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
)

const grubPC = "grub-pc"

// grubFault returns why the postinst of grub-pc would fail in any version, or "". It follows the
// conditions under which Debian's script runs grub-install for the disks that debconf names.
func (m manager) grubFault() string {
	absent := func(name string) bool {
		_, err := os.Stat(m.Path(name))
		return errors.Is(err, fs.ErrNotExist)
	}
	inUse := !absent("boot/grub/core.img") || !absent("boot/grub/i386-pc/core.img")
	legacy := !absent("boot/grub/stage2") && !absent("boot/grub/menu.lst") && absent("boot/grub/grub2-installed")
	if !inUse || legacy || boot.InContainer(m.Root) {
		return ""
	}
	// A script that asks whether it is being reconfigured may skip grub-install in an update.
	script, _ := safefile.ReadFile(m.Path("var/lib/dpkg/info/grub-pc.postinst")) // without it, nothing is known
	if !strings.Contains(string(script), "You must correct your GRUB install devices") || strings.Contains(string(script), "DEBCONF_RECONFIGURE") {
		return ""
	}
	answers := m.debconf("grub-pc/")
	devices, known := answers["grub-pc/install_devices"]
	if !known || answers["grub-pc/cloud_style_installation"] == "true" {
		return ""
	}
	const advice = ` in debconf's grub-pc/install_devices; run "dpkg-reconfigure grub-pc" on the host`
	if devices == "" && answers["grub-pc/install_devices_empty"] != "true" {
		return "grub-pc cannot be configured without a disk" + advice
	}
	for device := range strings.FieldsSeq(devices) {
		if device = strings.TrimSuffix(device, ","); absent(device) {
			return "grub-pc cannot be configured with the missing disk " + device + advice
		}
	}
	return ""
}

// debconf returns the answers to the questions with a prefix, from debconf's default database.
func (m manager) debconf(prefix string) map[string]string {
	data, _ := safefile.ReadFile(m.Path("var/cache/debconf/config.dat")) // a host may keep its answers elsewhere
	answers := map[string]string{}
	for stanza := range strings.SplitSeq(string(data), "\n\n") {
		if strings.HasPrefix(stanza, "Name: "+prefix) {
			f := fieldsOf(stanza)
			answers[f["Name"]] = f["Value"]
		}
	}
	return answers
}
