// Package brokerapi implements server.Kubernetes with client-go. Only cmd/kaas connects the two, so
// a broker in a user's test does not link client-go.
package brokerapi

import (
	"context"
	"log/slog"

	"kaas/auth"
	"kaas/internal/base/lineage"
	"kaas/internal/cluster/assignment"
	"kaas/internal/cluster/membership"
	"kaas/internal/k8s/brokerlease"
	"kaas/internal/k8s/kubeclient"
	"kaas/internal/k8s/kubestore"
	"kaas/internal/k8s/resourcecache"
	"kaas/internal/k8s/userkeys"
	"kaas/meta/config"
	"kaas/obs"
)

// API is one broker's use of the API server. server.Kubernetes describes its methods.
type API struct {
	Client *kubeclient.Client
	Config *config.Broker
	Logger *slog.Logger
}

func (a API) Namespace() string { return a.Client.Namespace }

func (a API) OpenResources(metrics *obs.Registry) (resourcecache.RemoteStore, error) {
	options := kubestore.Options{Client: a.Client, Config: a.Config, Logger: a.Logger}
	store, err := kubestore.Open(options)
	if err != nil {
		return nil, err
	}
	a.Client.RegisterMetrics(metrics)
	return store, nil
}

func (a API) UserKeys(file string) auth.DerivedKeys {
	options := userkeys.Options{
		Client: a.Client, ClusterName: a.Config.KubernetesClusterName, Logger: a.Logger,
	}
	return userkeys.NewReader(options, file)
}

func (a API) ExpectedCluster(ctx context.Context) (lineage.Cluster, error) {
	return brokerlease.Expected(ctx, a.Client, a.Config)
}

func (a API) ForgetCommand() string { return brokerlease.ForgetCommand(a.Client, a.Config) }

func (a API) AwaitNodeID(ctx context.Context, log assignment.Log, waiting func(string)) error {
	return brokerlease.AwaitNodeID(ctx, a.Client, a.Config, log, waiting)
}

func (a API) StartLease(o membership.Options) membership.Lease {
	return brokerlease.Start(a.Client, o)
}
