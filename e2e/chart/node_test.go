//go:build kubernetes

package chart

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

func TestTolerations(t *testing.T) {
	type workload struct {
		Spec struct {
			Template struct {
				Spec struct {
					Tolerations []struct {
						Key               string
						TolerationSeconds int
					}
				}
			}
		}
	}
	const notReady, unreachable = "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"
	const short = "{" + notReady + " 30} {" + unreachable + " 30}"
	for own, want := range map[string]string{
		"null":                                 short,
		"[{key: dedicated, operator: Exists}]": "{dedicated 0} " + short,
		"[{operator: Exists, effect: NoSchedule}]": "{ 0} " + short,
		"[{operator: Exists}]":                     "{ 0}",
		"[{key: " + unreachable + ", operator: Exists, effect: NoExecute, tolerationSeconds: 600}]": "{" + unreachable + " 600} {" + notReady + " 30}",
	} {
		manifests := template(t, fmt.Sprintf("{broker: {tolerations: %s}, operator: {tolerations: %[1]s}}", own))
		for _, kind := range []string{"StatefulSet", "Deployment"} {
			if got := fmt.Sprint(kubeenv.Objects[workload](t, manifests, kind)[0].Spec.Template.Spec.Tolerations); got != "["+want+"]" {
				t.Errorf("with %s, the %s tolerates %s, want %s", own, kind, got, want)
			}
		}
	}
}

const (
	blockVolume = `
{apiVersion: v1, kind: Namespace, metadata: {name: streams}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: block.example.test}, spec: {attachRequired: true}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  capacity: {storage: 1Ti}
  accessModes: [ReadWriteOnce]
  csi: {driver: block.example.test, volumeHandle: disk}
`
	simulatedNode = `
apiVersion: v1
kind: Node
metadata:
  name: %s
  annotations: {volumes.kubernetes.io/controller-managed-attach-detach: "true"}
`
	attachments = "/apis/storage.k8s.io/v1/volumeattachments"
	// podCollection is the fixed period of Kubernetes' collector of pods.
	podCollection = 20 * time.Second
)

// simulation plays the kubelets and the CSI driver. The controllers and the scheduler are real.
type simulation struct {
	*kubeenv.Env
	t    *testing.T
	dead atomic.Value // the name of the node whose kubelet is silent
}

// The steps of "When the node dies" in docs/kubernetes.md.
func TestBrokerLeavesADeadNode(t *testing.T) {
	testutil.Nightly(t, "it waits for Kubernetes' timers for about two minutes")
	guide, err := os.ReadFile("../../docs/kubernetes.md")
	process.Must(t, err)
	steps := regexp.MustCompile(`kubectl (taint .*)`).FindAllStringSubmatch(string(guide), -1)
	if len(steps) != 2 {
		t.Fatalf("the guide has the commands %q", steps)
	}
	s := startSimulation(t)
	s.await("the pod has a node", func() bool { return s.pod(".spec.nodeName") != "" })
	first, uid := s.pod(".spec.nodeName"), s.pod(".metadata.uid")
	s.await("the volume is attached", func() bool { return s.attachedTo() == first })
	s.kubectl("patch", "node", first, "--subresource=status", "-p", `{"status": {"volumesInUse": ["kubernetes.io/csi/block.example.test^disk"]}}`)
	s.kubectl("patch", "pod", "kaas-0", "--subresource=status", "-p", `{"status": {"phase": "Running"}}`)

	s.dead.Store(first)
	s.await("the pod is Terminating", func() bool { return s.pod(".metadata.deletionTimestamp") != "" })
	deadline, err := time.Parse(time.RFC3339, s.pod(".metadata.deletionTimestamp"))
	process.Must(t, err)
	time.Sleep(time.Until(deadline) + podCollection + time.Second)
	if s.pod(".metadata.uid") != uid || s.attachedTo() != first {
		t.Fatal("the pod or its volume has left the node without the taint")
	}

	s.kubectl(strings.Fields(strings.Replace(steps[0][1], "NODE", first, 1))...)
	s.await("the pod and its volume are on the other node", func() bool {
		node := s.pod(".spec.nodeName")
		return node != "" && node != first && s.attachedTo() == node
	})

	s.dead.Store("")
	s.kubectl(strings.Fields(strings.Replace(steps[1][1], "NODE", first, 1))...)
	s.await("the node has no taint", func() bool { return s.kubectl("get", "node", first, "-o", "jsonpath={.spec.taints}") == "" })
}

func startSimulation(t *testing.T) *simulation {
	env, err := kubeenv.Start(kubeenv.Options{NoCRDs: true})
	process.Must(t, err)
	t.Cleanup(env.Stop)
	s := &simulation{Env: env, t: t}
	process.Must(t, env.Apply(t.Context(), "default", blockVolume))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, node := range []string{"a", "b"} {
		process.Must(t, env.Apply(t.Context(), "default", fmt.Sprintf(simulatedNode, node)))
		running.Go(func() { s.repeat(func(ctx context.Context) error { return s.heartbeat(ctx, node) }) })
	}
	running.Go(func() { s.repeat(s.attach) })
	process.Must(t, env.Apply(t.Context(), "streams", template(t, "{}")))
	process.Must(t, env.StartComponent("kube-scheduler"))
	process.Must(t, env.StartComponent("kube-controller-manager", "--node-monitor-period=1s", "--node-monitor-grace-period=10s",
		"--flex-volume-plugin-dir="+t.TempDir(),
		"--controllers=statefulset-controller,node-lifecycle-controller,taint-eviction-controller,pod-garbage-collector-controller,"+
			"persistentvolume-binder-controller,persistentvolume-attach-detach-controller"))
	return s
}

// repeat runs a step each second. One that fails, as in a conflict with a controller, succeeds later.
func (s *simulation) repeat(step func(context.Context) error) {
	for ctx := s.t.Context(); ctx.Err() == nil; time.Sleep(time.Second) {
		if err := step(ctx); err != nil && ctx.Err() == nil {
			s.t.Log(err)
		}
	}
}

func (s *simulation) heartbeat(ctx context.Context, name string) error {
	if s.dead.Load() == name {
		return nil
	}
	var node map[string]any
	if err := s.Do(ctx, http.MethodGet, "/api/v1/nodes/"+name, nil, &node); err != nil {
		return err
	}
	status := node["status"].(map[string]any)
	status["capacity"] = map[string]string{"cpu": "8", "memory": "32Gi", "pods": "10"}
	status["allocatable"] = status["capacity"]
	status["conditions"] = []map[string]string{{"type": "Ready", "status": "True", "lastHeartbeatTime": time.Now().Format(time.RFC3339)}}
	return s.Do(ctx, http.MethodPut, "/api/v1/nodes/"+name+"/status", node, nil)
}

func (s *simulation) attach(ctx context.Context) error {
	var list struct{ Items []map[string]any }
	if err := s.Do(ctx, http.MethodGet, attachments, nil, &list); err != nil {
		return err
	}
	if len(list.Items) > 1 {
		s.t.Errorf("the volume is attached twice: %v", list.Items)
	}
	for _, item := range list.Items {
		item["status"] = map[string]bool{"attached": true}
		path := fmt.Sprint(attachments, "/", item["metadata"].(map[string]any)["name"], "/status")
		if err := s.Do(ctx, http.MethodPut, path, item, nil); err != nil {
			return err
		}
	}
	return nil
}

func (s *simulation) kubectl(arguments ...string) string {
	s.t.Helper()
	out, err := s.Kubectl(s.t.Context(), append(arguments, "--namespace=streams")...)
	process.Must(s.t, err)
	return strings.TrimSpace(out)
}

func (s *simulation) pod(field string) string {
	return s.kubectl("get", "pod", "kaas-0", "--ignore-not-found", "-o", "jsonpath={"+field+"}")
}

func (s *simulation) attachedTo() string {
	return s.kubectl("get", "volumeattachments", "-o", "jsonpath={.items[?(@.status.attached==true)].spec.nodeName}")
}

// await allows less time than Kubernetes' default toleration.
func (s *simulation) await(what string, condition func() bool) {
	s.t.Helper()
	started := time.Now()
	for !condition() {
		if time.Since(started) > 90*time.Second {
			s.t.Fatalf("still not true: %s\n%s", what, s.kubectl("get", "nodes,pods,pvc,volumeattachments,events"))
		}
		time.Sleep(2 * time.Second)
	}
	s.t.Logf("%s after %.0f s", what, time.Since(started).Seconds())
}
