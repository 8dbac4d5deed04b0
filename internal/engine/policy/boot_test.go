package policy

import (
	"strings"
	"testing"
)

func TestShortRebootsNeedAPolicyThatCanUseThem(t *testing.T) {
	const updates = "target: {packages: all}\n"
	for text, want := range map[string]string{
		updates + "packages: {then: reboot}\nboot: kexec\nsoftReboot: true": "",
		updates + "packages: {then: restart-or-reboot}\nsoftReboot: true":   "",
		updates + "softReboot: false":                                       "",
		"target: {reboot: needed}\nsoftReboot: true":                        "",
		updates + "boot: kexec":                                             "set packages.then",
		updates + "softReboot: true":                                        "set packages.then",
		"target: {reboot: always}\nsoftReboot: true":                        "softReboot applies only",
		"target: {kernel: latest}\nsoftReboot: true":                        "softReboot applies only",
		"target: {live: x}\ndebt: {reboot: within 30d}\nsoftReboot: true":   "softReboot applies only",
		"target: {reboot: needed}\nsoftReboot: maybe":                       "not one of true, false",
	} {
		_, err := Parse([]byte("name: p\nwaves: [{size: 100%}]\nunavailable: 1\n" + text))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
