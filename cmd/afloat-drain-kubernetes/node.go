package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// node is this host in its cluster.
type node struct {
	cluster   kubernetes.Interface
	name      string
	emptyDirs bool
	out       io.Writer
	again     time.Duration // between two looks
	started   time.Time     // when user space started, zero if unknown

	keepInBalancers bool
	balancerDelay   time.Duration // that load balancers get to remove or add the node
}

// drain cordons the node, evicts the pods that it has at that moment, and waits until they are gone.
// Like kubectl, it leaves later pods alone: one that tolerates the cordon would come back for ever.
// The last line printed names what the drain is waiting for.
func (n node) drain(ctx context.Context) error {
	if err := n.cordon(ctx); err != nil {
		return err
	}
	pods, err := n.evictable(ctx)
	if err != nil {
		return err
	}
	if err := n.leaveBalancers(ctx); err != nil {
		return err
	}
	for len(pods) > 0 {
		if err := n.evictAll(ctx, pods); err != nil {
			return err
		}
		if err := wait(ctx, n.again); err != nil {
			return err
		}
		if pods, err = n.remaining(ctx, pods); err != nil {
			return err
		}
	}
	now, err := n.get(ctx)
	if err != nil {
		return err
	}
	if !now.Spec.Unschedulable {
		return fmt.Errorf("node %s was uncordoned during the drain and may have new pods", n.name)
	}
	return nil
}

// evictAll tries every pod, so that one failing eviction does not block the others.
func (n node) evictAll(ctx context.Context, pods []corev1.Pod) error {
	var waits string
	var failed []string
	for _, pod := range pods {
		why, err := n.evict(ctx, pod)
		switch {
		case err != nil:
			failed = append(failed, fmt.Sprintf("evict pod %s/%s: %v", pod.Namespace, pod.Name, err))
		case waits == "" || why != terminating:
			waits = fmt.Sprintf("%s/%s %s", pod.Namespace, pod.Name, why)
		}
	}
	if len(failed) > 0 {
		return errors.New(strings.Join(failed, "; ")) // the agent shows only the last line
	}
	noun := "pods"
	if len(pods) == 1 {
		noun = "pod"
	}
	fmt.Fprintf(n.out, "%d %s left: %s\n", len(pods), noun, waits)
	return nil
}

const terminating = "is terminating"

// evict requests the eviction of a pod and returns what the pod is waiting for.
func (n node) evict(ctx context.Context, pod corev1.Pod) (string, error) {
	if pod.DeletionTimestamp != nil {
		return terminating, nil
	}
	err := n.cluster.PolicyV1().Evictions(pod.Namespace).Evict(ctx, &policyv1.Eviction{
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name},
		// A StatefulSet reuses the name for the replacement, which may run on another node.
		DeleteOptions: &metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID))},
	})
	switch status := apierrors.APIStatus(nil); {
	case err == nil, apierrors.IsNotFound(err):
		return terminating, nil
	case apierrors.IsConflict(err):
		return "changed during its eviction", nil
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return "is waiting for the deletion of its namespace", nil
	case apierrors.IsTooManyRequests(err) && errors.As(err, &status):
		return "cannot be evicted yet: " + reason(status.Status()), nil
	default:
		return "", err
	}
}

// reason names the disruption budget, where the server does.
func reason(s metav1.Status) string {
	if s.Details != nil {
		for _, cause := range s.Details.Causes {
			if cause.Type == policyv1.DisruptionBudgetCause {
				return cause.Message
			}
		}
	}
	return s.Message
}

func (n node) get(ctx context.Context) (*corev1.Node, error) {
	now, err := n.cluster.CoreV1().Nodes().Get(ctx, n.name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("get node %s: %w", n.name, err)
	}
	return now, nil
}

// enter waits until the kubelet reports Ready in the current boot, then removes afloat's cordon and label.
func (n node) enter(ctx context.Context) error {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return fmt.Errorf("read this host's boot ID: %w", err)
	}
	first, err := n.get(ctx)
	if err != nil {
		return err
	}
	for now := first; ; {
		why, ready := readiness(now, first, strings.TrimSpace(string(boot)), n.started)
		if ready {
			if err := n.uncordon(ctx); err != nil {
				return err
			}
			return n.joinBalancers(ctx)
		}
		fmt.Fprintf(n.out, "node %s is not ready: %s\n", n.name, why)
		if err := wait(ctx, n.again); err != nil {
			return err
		}
		if now, err = n.get(ctx); err != nil {
			return err
		}
	}
}

// readiness reports whether a running kubelet has declared the node Ready. The condition outlives
// its kubelet by the node monitor's grace period, which is longer than a quick reboot. So it counts
// only if it carries this host's boot ID, or was posted after the first reading. A soft reboot keeps
// the boot ID, so that counts only in a report made since user space started.
func readiness(now, first *corev1.Node, boot string, started time.Time) (why string, ready bool) {
	c, reported := readyCondition(now), now.Status.NodeInfo.BootID
	switch {
	case c.Status == "":
		return "its kubelet has not reported", false
	case c.Status != corev1.ConditionTrue:
		return c.Message, false
	case reported == boot && (c.LastHeartbeatTime.IsZero() || !c.LastHeartbeatTime.Time.Before(started)), reported != first.Status.NodeInfo.BootID,
		!c.LastHeartbeatTime.Time.Equal(readyCondition(first).LastHeartbeatTime.Time):
		return "", true
	case reported == boot:
		return "its kubelet has not reported since the soft reboot", false
	}
	return fmt.Sprintf("its kubelet has not reported in this boot (reported boot ID: %q, current: %q)", reported, boot), false
}

func readyCondition(n *corev1.Node) corev1.NodeCondition {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c
		}
	}
	return corev1.NodeCondition{}
}

func wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

type transport func(*http.Request) (*http.Response, error)

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) { return t(r) }

// impatient takes away the header that has the client try again by itself, unseen.
func impatient(next http.RoundTripper) http.RoundTripper {
	return transport(func(r *http.Request) (*http.Response, error) {
		answer, err := next.RoundTrip(r)
		if err == nil {
			answer.Header.Del("Retry-After")
		}
		return answer, err
	})
}
