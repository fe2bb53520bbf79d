package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"kaas/bench/rig"
	"kaas/internal/parallel"
	"kaas/internal/testkit/kubeenv"
)

// controlPlane is the API server of one scenario.
type controlPlane struct {
	*kubeenv.Env
	ctx context.Context // ends when the scenario is given up
	dir string
}

// onKubernetes gives a scenario an API server with the definitions of the measured binary.
func onKubernetes(run func(options, *controlPlane, io.Writer) ([]figure, error)) func(options, io.Writer) ([]figure, error) {
	return func(o options, out io.Writer) (_ []figure, err error) {
		const leastTopics = 100
		if o.Topics < leastTopics {
			return nil, fmt.Errorf("--kubernetes-topics %d: at least %d are needed", o.Topics, leastTopics)
		}
		bin := os.Getenv("KUBERNETES_BIN")
		if err := checkKubernetesPrograms(bin); err != nil {
			return nil, err
		}
		k := &controlPlane{ctx: o.ctx}
		if k.dir, err = os.MkdirTemp(o.DataParent, "kaas-bench-kubernetes-"); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(k.dir)) }()
		definitions, err := exec.CommandContext(k.ctx, o.Broker, "crds").Output()
		if err != nil {
			return nil, fmt.Errorf("%s crds: %w", o.Broker, err)
		}
		if err := os.WriteFile(filepath.Join(k.dir, "crds.yaml"), definitions, 0o600); err != nil {
			return nil, err
		}
		if k.Env, err = kubeenv.Start(kubeenv.Options{Bin: bin, CRDs: k.dir}); err != nil {
			return nil, err
		}
		defer k.Stop()
		return run(o, k, out)
	}
}

func checkKubernetesPrograms(bin string) error {
	const advice = "in the repository, run: export KUBERNETES_BIN=$(e2e/kubernetes/build)"
	if bin == "" {
		return errors.New("KUBERNETES_BIN must name a directory with etcd, kube-apiserver and kubectl; " + advice)
	}
	for _, program := range []string{"etcd", "kube-apiserver", "kubectl"} {
		if _, err := os.Stat(filepath.Join(bin, program)); err != nil {
			return fmt.Errorf("KUBERNETES_BIN: %w; %s", err, advice)
		}
	}
	return nil
}

func topicsPath(namespace string) string {
	return "/apis/kaas.io/v1alpha1/namespaces/" + namespace + "/kafkatopics"
}

// topicObject holds the fields of a KafkaTopic that its creator sets.
type topicObject struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec map[string]any `json:"spec"`
}

func newTopicObject(name string) topicObject {
	topic := topicObject{APIVersion: "kaas.io/v1alpha1", Kind: "KafkaTopic", Spec: map[string]any{"partitions": 1, "config": map[string]any{"retention.ms": 86_400_000}}}
	topic.Metadata.Name = name
	return topic
}

// awaitReconciled waits until the operator has given a topic its id.
func (k *controlPlane) awaitReconciled(operator *subject, namespace, name string) error {
	for {
		var topic struct{ Status struct{ TopicID string } }
		if err := k.Do(k.ctx, http.MethodGet, topicsPath(namespace)+"/"+name, nil, &topic); err != nil || topic.Status.TopicID != "" {
			return operator.explain(err)
		}
		select {
		case <-operator.Exited:
			return operator.explain(errors.New("the operator has ended"))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// createTopics has four writers.
func (k *controlPlane) createTopics(namespace string, names []string) error {
	return errors.Join(parallel.Map(len(names), 4, func(i int) error {
		return k.Do(k.ctx, http.MethodPost, topicsPath(namespace), newTopicObject(names[i]), nil)
	})...)
}

// startOperator returns when the operator has been elected and has reconciled one new topic.
func (k *controlPlane) startOperator(o options, namespace string) (*subject, error) {
	address, err := rig.FreeAddress()
	if err != nil {
		return nil, err
	}
	s := &subject{address: address, httpAddress: address, children: o.Children, meter: o.Meter, arguments: []string{
		o.Broker, "operator", "--kubeconfig", k.Kubeconfig, "--namespace", namespace, "--override", "http.address=" + address,
	}}
	probe := newTopicObject(fmt.Sprintf("probe-%d", time.Now().UnixNano()))
	if err = s.again(); err == nil {
		err = k.Do(k.ctx, http.MethodPost, topicsPath(namespace), probe, nil)
	}
	if err == nil {
		err = k.awaitReconciled(s, namespace, probe.Metadata.Name)
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// thousands writes a count below a million with a comma, as the names of rows do.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%d,%03d", n/1000, n%1000)
}
