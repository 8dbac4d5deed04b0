package nearest

import "testing"

func TestLetterCaseIsNoSlip(t *testing.T) {
	for word, meant := range map[string]string{"WEB-1": "web-1", "wbe-2": "web-2", "db1": "DB-1", "mail": ""} {
		if got := DidYouMean(word, []string{"web-1", "web-2", "DB-1"}); got != Hint(meant) {
			t.Errorf("%s: got %q, want %q", word, got, meant)
		}
	}
}

func TestName(t *testing.T) {
	known := []string{"apt", "app.service", "openvpn", "rabbitmq-server", "rabbitmq-server=3.1", "sudo=1.9.13", "sudo=1.9.27", "NetworkManager"}
	for word, meant := range map[string]string{
		"OpenVPN": "openvpn", "openvpn:amd64": "openvpn", "openvpn.x86_64": "openvpn", "opnevpn:amd64": "openvpn",
		"app": "app.service", "rabbitmq": "rabbitmq-server", "rabbitmq\u2011server": "rabbitmq-server", "networkmanager": "NetworkManager",
		"sudo=1.9.28": "sudo=1.9.27", "openvpn": "", "postgresql": "", "": "",
	} {
		if got := Name(word, known); got != Hint(meant) {
			t.Errorf("%q: got %q, want %q", word, got, meant)
		}
	}
}
