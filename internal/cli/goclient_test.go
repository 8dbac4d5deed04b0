package cli

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
)

// TestGoClient uses package api as another program would, with a real server and agent.
func TestGoClient(t *testing.T) {
	t.Parallel()
	b := newKillServer(t, nil)
	b.join(t, "web1")
	polltest.Until(t, "the host to report", func() bool { return len(b.reported(t)) == 1 })
	b.addBundle(t, "fix")
	b.addBundle(t, "next")
	if t.Run("example", b.testExample) {
		t.Run("https", b.testRemoteClient)
	}
}

// buildExample builds examples/watch-rollout in a module of its own.
func buildExample(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	check(t, err)
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS(filepath.Join(root, "examples", "watch-rollout"))))
	const afloat = "github.com/afloat-project/afloat"
	mod := fmt.Sprintf("module example.org/watch\n\ngo 1.26.0\n\nrequire %s v0.0.0\n\nreplace %[1]s => %q\n", afloat, root)
	check(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o600))
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", "watch-rollout", ".")
	build.Dir, build.Env = dir, append(os.Environ(), "GOPROXY=off", "GOWORK=off")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	return filepath.Join(dir, "watch-rollout")
}

func (b *killBench) testExample(t *testing.T) {
	program := buildExample(t)
	start := func(policy string) (wait func(exitCode int, texts ...string)) {
		file := filepath.Join(t.TempDir(), "policy.yaml")
		check(t, os.WriteFile(file, []byte(policy), 0o600))
		var out bytes.Buffer
		cmd := exec.CommandContext(t.Context(), program, b.client.Socket(), file)
		cmd.Stdout, cmd.Stderr = &out, &out
		check(t, cmd.Start())
		return func(exitCode int, texts ...string) {
			t.Helper()
			err := cmd.Wait()
			for _, text := range texts {
				if cmd.ProcessState.ExitCode() != exitCode || !strings.Contains(out.String(), text) {
					t.Fatalf("want exit code %d and %q, got %v:\n%s", exitCode, text, err, &out)
				}
			}
		}
	}
	start("name: good\ntarget: {live: fix}\nwaves: [{size: 100%, soak: 0}]\n")(0, `"web1": done`, "rollout r1 is complete")
	start("name: typo\ntarget: {live: missing}\n")(1, "missing")

	wait := start("name: slow\ntarget: {live: next}\nwaves: [{size: 100%, soak: 1h}]\n")
	polltest.Until(t, "the rollout to accept an abort", func() bool {
		_, err := b.client.ControlRollout(t.Context(), api.ControlRolloutRequest{ID: "slow", Verb: api.VerbAbort, Reason: "not now"})
		return err == nil
	})
	wait(1, "rollout r2 is aborted", "not now")
}

// testRemoteClient covers the key's pin and the typed errors. The scripts call the other
// operations through the command line.
func (b *killBench) testRemoteClient(t *testing.T) {
	ctx, key := t.Context(), b.newKey(t)
	c, err := api.NewHTTPSClient(api.HTTPSConfig{URL: key.Server, Key: key.Key})
	check(t, err)
	e, err := c.ExplainHost(ctx, "web1")
	check(t, err)
	if r := e.Host.Report; r == nil || r.Mode != api.ModeAct || r.Kernel.Release == "" {
		t.Errorf("report: %+v", r)
	}
	wantStatus := func(err error, status int) {
		t.Helper()
		if e, ok := errors.AsType[*api.StatusError](err); !ok || e.Status != status || e.Message == "" || e.Hint == "" {
			t.Errorf("got %#v, want status %d with a message and a hint", err, status)
		}
	}
	_, err = c.Audit(ctx, 1_000_000)
	if e, ok := errors.AsType[*api.StatusError](err); !ok || e.Status != http.StatusBadRequest || e.Code != "invalid-request" {
		t.Errorf("past the end of the audit log: got %#v, want status 400", err)
	}
	_, err = c.StopAll(ctx, "a viewer may not")
	wantStatus(err, http.StatusForbidden)
	check(t, b.client.RevokeKey(ctx, key.ID))
	_, err = c.Status(ctx)
	wantStatus(err, http.StatusForbidden)
}
