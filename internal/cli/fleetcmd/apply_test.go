package fleetcmd

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/cli/cmdutil"
)

func TestWaitReportsTheRequestedRun(t *testing.T) {
	ended := api.StoredPolicy{Schedule: "continuous", State: api.PolicyIdle, Rollout: "r1", Since: time.Now()}
	queued := api.StoredPolicy{State: api.PolicyStuck, Code: string(reason.PreviousRunActive), Reason: "the previous rollout has not finished"}
	for name, c := range map[string]struct {
		answers   []api.StoredPolicy
		requested bool
		want      int
	}{
		"already reverted":        {[]api.StoredPolicy{ended}, true, cmdutil.ExitShort},
		"queued for over an hour": {[]api.StoredPolicy{queued, ended}, true, cmdutil.ExitShort},
		"an earlier run":          {[]api.StoredPolicy{ended}, false, 0},
		"a later scheduled time":  {[]api.StoredPolicy{{Schedule: "Tue 09:00", State: api.PolicyIdle, Rollout: "r1"}}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			socket := filepath.Join(t.TempDir(), "s")
			listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
			if err != nil {
				t.Fatal(err)
			}
			var asked atomic.Int64
			server := &httptest.Server{Listener: listener, Config: &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.HasPrefix(r.URL.Path, api.PathPolicies) {
					_ = json.NewEncoder(w).Encode(c.answers[min(int(asked.Add(1)), len(c.answers))-1])
				} else {
					_ = json.NewEncoder(w).Encode(afterCrash(api.RolloutReverted))
				}
			})}}
			server.Start()
			defer server.Close()
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetOut(io.Discard)
			got := 0
			if err = followPolicy(cmd, cmdutil.Dial(socket), "p", c.requested); err != nil {
				got = cmdutil.ExitCode(err)
			}
			if got != c.want {
				t.Errorf("exit code %d (%v), want %d", got, err, c.want)
			}
		})
	}
}
