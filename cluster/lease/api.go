package lease

import (
	"context"
	"log/slog"

	"kaas/auth"
	"kaas/auth/expiry"
	"kaas/cluster/assignment"
	"kaas/kube/apistore"
	"kaas/kube/cache"
	"kaas/kube/client"
	"kaas/kube/userkeys"
	"kaas/meta/config"
	"kaas/meta/lineage"
	"kaas/obs"
)

// API implements server.Kubernetes, which describes its methods, with client-go. Only cmd/kaas
// connects the two, so a broker in a user's test does not link client-go.
type API struct {
	Client *client.Client
	Config *config.Broker
	Logger *slog.Logger
}

func (a API) Namespace() string { return a.Client.Namespace }

func (a API) OpenResources(metrics *obs.Registry) (cache.RemoteStore, error) {
	options := apistore.Options{Client: a.Client, Config: a.Config, Logger: a.Logger}
	store, err := apistore.Open(options)
	if err != nil {
		return nil, err
	}
	a.Client.RegisterMetrics(metrics)
	return store, nil
}

func (a API) Certificates() func() []expiry.Certificate { return a.Client.Certificates() }

func (a API) UserKeys(file string) auth.DerivedKeys {
	options := userkeys.Options{
		Client: a.Client, ClusterName: a.Config.KubernetesClusterName, Logger: a.Logger,
	}
	return userkeys.NewReader(options, file)
}

func (a API) ExpectedCluster(ctx context.Context) (lineage.Cluster, error) {
	return ExpectedCluster(ctx, a.Client, a.Config)
}

func (a API) ForgetCommand() string { return ForgetCommand(a.Client, a.Config) }

func (a API) AwaitNodeID(ctx context.Context, log assignment.Log, waiting func(string)) error {
	return awaitNodeID(ctx, a.Client, a.Config, log, waiting)
}

func (a API) StartLease(o assignment.LeaseOptions) assignment.Lease {
	return Start(a.Client, o)
}
