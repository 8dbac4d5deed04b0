package workloads

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// docker speaks the Engine API. Docker's own client may be missing, and root's settings may point it at another host.
type docker struct{ root, socket string }

// maxAnswer bounds one answer of Docker.
const maxAnswer = 8 << 20

// dockerInterval is that of a health check that names none.
const dockerInterval = 30 * time.Second

var errNoContainer = errors.New("no such container")

// request returns the body of a successful answer. A path without a version gets the daemon's own.
func (d docker) request(ctx context.Context, method, path string) ([]byte, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if err := safefile.Trusted(filepath.Dir(d.socket)); err != nil {
			return nil, err
		}
		return new(net.Dialer).DialContext(ctx, "unix", d.socket)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	switch {
	case res.StatusCode == http.StatusNotFound:
		return nil, errNoContainer
	case res.StatusCode >= http.StatusMultipleChoices: // a start gets 304 if someone else was quicker
		return nil, fmt.Errorf("%s %s: status %d", method, path, res.StatusCode)
	}
	return io.ReadAll(io.LimitReader(res.Body, maxAnswer))
}

func get[T any](ctx context.Context, d docker, path string) (answer T, err error) {
	body, err := d.request(ctx, http.MethodGet, path)
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

func (d docker) container(ctx context.Context, reference string) (container, error) {
	c, err := get[container](ctx, d, "/containers/"+url.PathEscape(reference)+"/json")
	if c.Config.Healthcheck.Interval == 0 {
		c.Config.Healthcheck.Interval = dockerInterval
	}
	return c, err
}

func (d docker) list(ctx context.Context) (all []workload, err error) {
	listed, err := get[[]struct{ ID string }](ctx, d, "/containers/json")
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	clients := d.clients()
	for _, entry := range listed[max(0, len(listed)-maxWorkloads):] { // the newest come first
		c, err := d.container(ctx, entry.ID)
		if err != nil && !errors.Is(err, errNoContainer) {
			return nil, err
		}
		w := c.workload()
		if w.phase != running || c.orchestrated() {
			continue
		}
		w.Dir = filepath.Dir(c.HostnamePath)
		if filepath.Base(w.Dir) != w.ID { // it shares the network, and so that file, of another container
			w.Dir = ""
		}
		if i := slices.IndexFunc(clients, func(client dockerClient) bool { return client.runs(c) }); i >= 0 {
			w.Owner = clients[i].unit
		}
		all = append(all, w)
	}
	return all, nil
}

func (d docker) inspect(ctx context.Context, earlier []origin) (map[string]workload, error) {
	all := map[string]workload{}
	for _, was := range earlier {
		c, err := d.container(ctx, was.reference())
		switch w := c.workload(); {
		case err == nil && w.succeeds(was):
			all[was.ID] = w
		case errors.Is(err, errNoContainer) && d.hasFiles(was): // a new version may not read the old storage
			all[was.ID] = workload{phase: forgotten}
		case err != nil && !errors.Is(err, errNoContainer):
			return nil, err
		}
	}
	return all, nil
}

// hasFiles reports whether a container's directory is still there. Docker deletes it before it forgets the container.
func (d docker) hasFiles(was origin) bool {
	_, err := os.Stat(filepath.Join(d.root, was.Dir))
	return was.Dir != "" && err == nil
}

func (d docker) start(ctx context.Context, id string) error {
	_, err := d.request(ctx, http.MethodPost, "/containers/"+url.PathEscape(id)+"/start")
	return err
}

func (d docker) restart(ctx context.Context, id string) error {
	_, err := d.request(ctx, http.MethodPost, "/containers/"+url.PathEscape(id)+"/restart")
	return err
}

func (d docker) restoresLive(ctx context.Context) bool {
	info, err := get[struct{ LiveRestoreEnabled bool }](ctx, d, "/info")
	return err == nil && info.LiveRestoreEnabled
}

// dockerClient is a command of Docker's that runs in a service.
type dockerClient struct {
	unit, dir string
	args      []string
}

func (d docker) clients() (all []dockerClient) {
	isClient := func(program string) bool { return program == "docker" || program == "docker-compose" }
	for _, p := range unit.HostProcesses(d.root, isClient) {
		if p.Service != "" && !p.Login {
			dir, _ := os.Readlink(filepath.Join(p.Dir, "cwd")) // it may have ended
			all = append(all, dockerClient{p.Service, dir, p.Arguments()})
		}
	}
	return all
}

// runs reports whether the client has started a container, and waits for its end.
func (client dockerClient) runs(c container) bool {
	has := func(word string) bool { return slices.Contains(client.args, word) }
	if dir := c.Config.Labels["com.docker.compose.project.working_dir"]; has("up") {
		namesFile := slices.ContainsFunc(client.args, func(arg string) bool { return filepath.Dir(arg) == dir })
		return dir != "" && (client.dir == dir || namesFile)
	}
	name := c.workload().Name
	namesIt := has(name) || has("--name="+name)
	return namesIt && (has("run") || has("start"))
}
