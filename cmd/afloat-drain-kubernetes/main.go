// afloat-drain-kubernetes takes a host out of its Kubernetes cluster before a reboot, and back
// afterwards. It is run by hooks in /etc/afloat/drain.d and return.d.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

const usage = `Drain this host's Kubernetes node before afloat reboots it, and uncordon it afterwards.
The agent runs this program from its hooks in /etc/afloat/drain.d and return.d.

usage: afloat-drain-kubernetes drain|return [flags]

Commands:
  drain   Cordon this node, take it out of external load balancers, and evict its pods
  return  Wait until the kubelet reports Ready in this boot, then remove afloat's cordon and label

Examples:
  afloat-drain-kubernetes drain --delete-emptydir-data
  afloat-drain-kubernetes return --node worker-3

Flags:
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := run(ctx, os.Args[1:], os.Stdout)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	flags := flag.NewFlagSet("afloat-drain-kubernetes", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.Usage = func() { fmt.Fprint(out, usage); flags.PrintDefaults() }
	config := flags.String("kubeconfig", "/etc/afloat/kubeconfig", "path of the kubeconfig file")
	n := node{out: out, again: 5 * time.Second}
	flags.StringVar(&n.name, "node", strings.ToLower(host), "name of this host's Kubernetes node")
	flags.BoolVar(&n.emptyDirs, "delete-emptydir-data", false, "also evict pods that use emptyDir volumes, whose data is lost")
	flags.BoolVar(&n.keepInBalancers, "keep-in-load-balancers", false, "do not take the node out of external load balancers")
	flags.DurationVar(&n.balancerDelay, "load-balancer-delay", 30*time.Second, "time that external load balancers need to remove or add the node")
	if len(args) == 0 {
		flags.Usage()
		return errors.New("missing command: expected drain or return")
	}
	if strings.HasPrefix(args[0], "-") { // --help, or a flag before the command
		if err := flags.Parse(args); err != nil {
			return err
		}
		return errors.New("the command must come before the flags: afloat-drain-kubernetes drain|return [flags]")
	}
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	do, ok := map[string]func(node, context.Context) error{"drain": node.drain, "return": node.enter}[args[0]]
	if !ok || flags.NArg() > 0 {
		flags.Usage()
		return fmt.Errorf("unknown command %q: expected drain or return", strings.Join(append(args[:1:1], flags.Args()...), " "))
	}
	if n.balancerDelay < 0 {
		return fmt.Errorf("invalid --load-balancer-delay %s: expected 0s or more", n.balancerDelay)
	}
	if n.cluster, err = connect(*config); err != nil {
		return err
	}
	n.started = userSpaceStart(ctx)
	return do(n, ctx)
}

// userSpaceStart returns the time of the last boot or soft reboot. It is zero where systemd is
// missing or too old to tell, and so cannot soft reboot either.
func userSpaceStart(ctx context.Context) time.Time {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--timestamp=unix", "--value", "--property=ActiveEnterTimestamp", "sysinit.target").Output()
	var seconds int64
	if _, err := fmt.Sscanf(string(out), "@%d", &seconds); err != nil || seconds > time.Now().Unix() { // the clock may have been set back
		return time.Time{}
	}
	return time.Unix(seconds, 0)
}

// connect makes a client that reports a refused eviction at once, instead of trying ten times in silence.
func connect(path string) (kubernetes.Interface, error) {
	c, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	c.Timeout = 30 * time.Second
	c.Wrap(impatient)
	return kubernetes.NewForConfig(c)
}
