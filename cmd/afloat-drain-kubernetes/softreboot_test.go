package main

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestReadyFromBeforeASoftRebootDoesNotCount(t *testing.T) {
	started := time.Unix(1000, 0)
	for heartbeat, want := range map[int64]bool{990: false, 1005: true} {
		n := &corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: "same"},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Unix(heartbeat, 0)}}}}
		if why, ready := readiness(n, n, "same", started); ready != want {
			t.Errorf("heartbeat at %d: ready is %v (%s)", heartbeat, ready, why)
		}
	}
}
