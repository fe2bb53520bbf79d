//go:build kubernetes

package apistore

import (
	"os"
	"testing"

	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/storetest"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

var shared kubeenv.Shared

func TestMain(m *testing.M) {
	code := m.Run()
	shared.Stop()
	os.Exit(code)
}

// namespace is a new namespace on the shared API server.
type namespace struct {
	*testing.T
	env  *kubeenv.Env
	name string
}

func newNamespace(t *testing.T) namespace {
	env, err := shared.Get()
	testutil.Must(t, err)
	name, err := env.Namespace(t.Context())
	testutil.Must(t, err)
	return namespace{t, env, name}
}

func (n namespace) admin() kubeenv.Account {
	account, err := n.env.Admin(n.name)
	testutil.Must(n, err)
	return account
}

func (n namespace) open(overrides ...string) *Store {
	return openStore(n.T, n.admin().Kubeconfig, overrides...)
}

func openStore(t *testing.T, kubeconfig string, overrides ...string) *Store {
	t.Helper()
	client, err := client.Connect(client.Options{Kubeconfig: kubeconfig, Component: "broker", Logger: obs.Discard()})
	testutil.Must(t, err)
	broker, _, err := config.LoadBroker(nil, nil, overrides)
	testutil.Must(t, err)
	store, err := Open(Options{Client: client, Config: broker, Logger: obs.Discard()})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close()) })
	return store
}

func TestContract(t *testing.T) {
	storetest.Run(t, func(t *testing.T) meta.ResourceStore { return newNamespace(t).open() })
}
