package lab

import "testing"

func TestGenerate(t *testing.T) {
	k := Kernel{Name: "debian:6.1.0-47-amd64", Release: "6.1.0-47-amd64", Vmlinux: "/k/vmlinux", ModulesDir: "/k/modules"}
	ensure(checked(newState(Config{Hosts: Hosts(2, k), Guest: "/bin/lab-guest"}.withDefaults())).write(fixtureDir))
}
