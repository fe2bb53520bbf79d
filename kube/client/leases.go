package client

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
)

// Leases are the Leases of one namespace. Errors are those of client-go.
type Leases interface {
	Get(ctx context.Context, name string) (*coordinationv1.Lease, error)
	// Put updates a Lease that has a resource version, and creates any other.
	Put(ctx context.Context, lease *coordinationv1.Lease) (*coordinationv1.Lease, error)
}

// NewLeases returns the Leases in the client's namespace. It makes no request.
func NewLeases(client *Client) (Leases, error) {
	api, err := NewLeaseAPI(client)
	return restLeases{api, client.Namespace}, err
}

// NewLeaseAPI returns a client of the API group of Leases. It asks for protobuf, because decoding
// all renewals from JSON would be the largest part of an idle broker's work.
func NewLeaseAPI(client *Client) (*rest.RESTClient, error) {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.Unversioned)
	if err := coordinationv1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	config := rest.CopyConfig(client.Config)
	config.APIPath, config.GroupVersion = "/apis", &coordinationv1.SchemeGroupVersion
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	return rest.RESTClientForConfigAndClient(config, client.HTTP)
}

type restLeases struct {
	api       *rest.RESTClient
	namespace string
}

func (r restLeases) Get(ctx context.Context, name string) (*coordinationv1.Lease, error) {
	return r.send(ctx, r.api.Get().Name(name))
}

func (r restLeases) Put(ctx context.Context, lease *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	if lease.ResourceVersion == "" {
		return r.send(ctx, r.api.Post().Body(lease))
	}
	return r.send(ctx, r.api.Put().Name(lease.Name).Body(lease))
}

func (r restLeases) send(ctx context.Context, request *rest.Request) (*coordinationv1.Lease, error) {
	lease := &coordinationv1.Lease{}
	return lease, request.Namespace(r.namespace).Resource("leases").Do(ctx).Into(lease)
}
