package unit

import (
	"context"
	"slices"
	"strings"
	"testing"
)

func TestListDescribesNoTasks(t *testing.T) {
	units := map[string]string{
		"web.service":      "Type=simple\nUnitFileState=enabled",
		"by-hand.service":  "Type=simple\nUnitFileState=disabled",
		"socketed.service": "Type=simple\nTriggeredBy=socketed.socket\nUnitFileState=enabled",
		"setup.service":    "Type=oneshot\nRemainAfterExit=yes\nUnitFileState=enabled",
	}
	var searched []string
	s := &Systemd{Ask: func(_ context.Context, _ string, args ...string) (string, error) {
		if args[0] == "list-units" {
			return "by-hand.service\nsetup.service\nsocketed.service\nweb.service\n", nil
		}
		var blocks []string
		for _, name := range args[slices.Index(args, "--")+1:] {
			blocks = append(blocks, "Id="+name+"\nLoadState=loaded\nActiveState=active\n"+units[name])
			if strings.Contains(strings.Join(args, " "), "UnitFileState") {
				searched = append(searched, name)
			}
		}
		return strings.Join(blocks, "\n\n"), nil
	}}
	residents := func(names ...string) (found []string) {
		all, err := s.Services(t.Context(), names...)
		if err != nil {
			t.Fatal(err)
		}
		for _, service := range all {
			if service.Resident {
				found = append(found, service.Name)
			}
		}
		return found
	}
	if got := residents(); !slices.Equal(got, []string{"web.service"}) || !slices.Equal(searched, []string{"by-hand.service", "socketed.service", "web.service"}) {
		t.Errorf("got the residents %v after asking for %v", got, searched)
	}
	if got := residents("setup.service", "socketed.service"); !slices.Equal(got, []string{"setup.service"}) {
		t.Errorf("by name: got the residents %v, want setup.service", got)
	}
}
