package cvecmd

import "testing"

func TestReadLsmod(t *testing.T) {
	for text, ok := range map[string]bool{
		"Module  Size  Used by\r\nkvm_intel  380928  0\r\n": true, "kvm-intel": true,
		"": false, "bash: lsmod: command not found": false, "kvm_intel 1 0\nConnection closed": false,
	} {
		if got, err := readLsmod(text); (err == nil) != ok || got["kvm_intel"] != ok {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
