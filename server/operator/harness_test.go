//go:build kubernetes

package operator

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/internal/clock"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/meta/config"
)

var shared kubeenv.Shared

func TestMain(m *testing.M) {
	defer shared.Stop()
	m.Run()
}

// site is a namespace on an API server.
type site struct {
	t         *testing.T
	env       *kubeenv.Env
	namespace string
}

func newSite(t *testing.T) *site {
	t.Parallel()
	env, err := shared.Get()
	testutil.Must(t, err)
	return siteOn(t, env)
}

func siteOn(t *testing.T, env *kubeenv.Env) *site {
	namespace, err := env.Namespace(t.Context())
	testutil.Must(t, err)
	return &site{t, env, namespace}
}

func (s *site) connect(account kubeenv.Account, err error) *client.Client {
	s.t.Helper()
	testutil.Must(s.t, err)
	client, err := client.Connect(client.Options{Kubeconfig: account.Kubeconfig, Namespace: s.namespace, Component: "operator"})
	testutil.Must(s.t, err)
	return client
}

func (s *site) admin() *client.Client { return s.connect(s.env.Admin(s.namespace)) }

func (s *site) config(overrides ...string) *config.Broker {
	cfg, _, err := config.LoadBroker(nil, nil, append(overrides, "http.address="))
	testutil.Must(s.t, err)
	return cfg
}

// instance is an operator that runs until stop or the end of the test.
type instance struct {
	*Operator
	stop func()
}

func (s *site) start(client *client.Client, overrides ...string) *instance {
	s.t.Helper()
	o, err := New(Options{Client: client, Config: s.config(overrides...), Logger: slog.New(slog.NewTextHandler(s.t.Output(), nil)), Version: "test"})
	testutil.Must(s.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- o.Run(ctx) }()
	i := &instance{o, sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			s.t.Error(err)
		}
	})}
	s.t.Cleanup(i.stop)
	return i
}

// awaitHealth waits until the reason at /readyz contains the text. The empty text means ready.
func (i *instance) awaitHealth(t *testing.T, text string) {
	t.Helper()
	testutil.Eventually(t, func() error {
		if ready, reasons := i.health.State(); ready != (text == "") || !strings.Contains(reasons, text) {
			return fmt.Errorf("/readyz says %q, want %q", reasons, text)
		}
		return nil
	})
}

func (i *instance) metrics() string {
	var text strings.Builder
	i.registry.Write(&text)
	return text.String()
}

func (s *site) path(kind meta.Kind, name string) string {
	return strings.TrimSuffix("/apis/"+meta.APIVersion+"/namespaces/"+s.namespace+"/"+crd.Plural(kind)+"/"+name, "/")
}

func (s *site) leasePath(name string) string {
	return "/apis/coordination.k8s.io/v1/namespaces/" + s.namespace + "/leases/" + name
}

type tree = map[string]any

func (s *site) do(method, path string, in, out any) {
	s.t.Helper()
	testutil.Must(s.t, s.env.Do(s.t.Context(), method, path, in, out))
}

func (s *site) create(kind meta.Kind, name string, spec tree) {
	s.t.Helper()
	s.do(http.MethodPost, s.path(kind, ""), tree{"apiVersion": meta.APIVersion, "kind": kind, "metadata": tree{"name": name}, "spec": spec}, nil)
}

// resource has the fields of all kinds that the tests look at.
type resource struct {
	Metadata struct {
		ResourceVersion string
		Finalizers      []string
		Labels          map[string]string
	}
	Status struct {
		crd.ClusterStatus
		TopicID        string
		PartitionCount int32
	}
}

// await returns the resource once its Ready condition has the reason.
func (s *site) await(kind meta.Kind, name, reason string) (r resource) {
	s.t.Helper()
	testutil.Eventually(s.t, func() error {
		r = resource{}
		if err := s.env.Do(s.t.Context(), http.MethodGet, s.path(kind, name), nil, &r); err != nil {
			return err
		}
		if ready := meta.FindCondition(r.Status.Conditions, meta.ConditionReady); ready == nil || ready.Reason != reason {
			pause(s.t)
			return fmt.Errorf("%s %s: Ready is %+v, want %s", kind, name, ready, reason)
		}
		return nil
	})
	return r
}

// pause keeps the polls of parallel tests from overloading the API server.
func pause(t *testing.T) { clock.Sleep(t.Context(), 50*time.Millisecond) }

// awaitEvents waits until the namespace has exactly these Events, as "name type reason count".
func (s *site) awaitEvents(want ...string) {
	s.t.Helper()
	slices.Sort(want)
	testutil.Eventually(s.t, func() error {
		var list struct {
			Items []struct {
				InvolvedObject struct{ Name string }
				Type, Reason   string
				Count          int
			}
		}
		s.do(http.MethodGet, "/api/v1/namespaces/"+s.namespace+"/events", nil, &list)
		var got []string
		for _, e := range list.Items {
			got = append(got, fmt.Sprint(e.InvolvedObject.Name, " ", e.Type, " ", e.Reason, " ", e.Count))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			pause(s.t)
			return fmt.Errorf("Events are %q, want %q", got, want)
		}
		return nil
	})
}
