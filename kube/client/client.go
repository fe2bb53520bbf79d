package client

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// podNamespaceFile is where the kubelet mounts the namespace of the pod's service account.
const podNamespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// Options say which API server to use.
type Options struct {
	// Kubeconfig is the path of a kubeconfig file. If empty, the pod's service account is used.
	Kubeconfig string
	// Namespace overrides the namespace of the kubeconfig's context or of the pod.
	Namespace string
	// Component is "broker" or "operator". The API server shows it as kaas-<component> in the
	// user agent and as the field manager.
	Component string
	// Logger gets the messages of client-go. That setting is global to the process.
	Logger *slog.Logger
}

// Client is a connection to an API server. It is safe for concurrent use.
type Client struct {
	// Config has no client-side rate limit and no timeout: callers bound requests by context.
	Config *rest.Config
	// HTTP is the client to pass to constructors such as NewForConfigAndClient.
	HTTP    *http.Client
	Dynamic dynamic.Interface
	// Namespace is the cluster's own namespace.
	Namespace string

	requests requestCounts
}

// Connect reads the configuration and builds the client. It makes no network call.
func Connect(options Options) (*Client, error) {
	config, namespace, err := load(options)
	if err != nil {
		return nil, err
	}
	if problems := validation.IsDNS1123Label(namespace); len(problems) > 0 {
		return nil, fmt.Errorf("%q is not the name of a namespace: %s", namespace, problems[0])
	}
	if options.Logger != nil {
		routeKlog(options.Logger)
	}
	client := &Client{Config: config, Namespace: namespace}
	config.UserAgent = "kaas-" + cmp.Or(options.Component, "client")
	// The API server's priority and fairness limits the load, and callers bound their parallelism.
	config.QPS = -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return &countingTransport{next: next, counts: &client.requests}
	})
	if client.HTTP, err = rest.HTTPClientFor(config); err != nil {
		return nil, fmt.Errorf("cannot set up the connection to the Kubernetes API server: %w", err)
	}
	if client.Dynamic, err = dynamic.NewForConfigAndClient(config, client.HTTP); err != nil {
		return nil, fmt.Errorf("cannot set up the connection to the Kubernetes API server: %w", err)
	}
	return client, nil
}

func load(options Options) (*rest.Config, string, error) {
	if options.Kubeconfig == "" {
		return loadInCluster(options.Namespace)
	}
	// The deferred loader is not used, because it falls back to the pod's service account when
	// the file is empty.
	file, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: options.Kubeconfig}).Load()
	if err != nil {
		return nil, "", fmt.Errorf("cannot read the kubeconfig %s: %w", options.Kubeconfig, err)
	}
	loaded := clientcmd.NewNonInteractiveClientConfig(*file, "", &clientcmd.ConfigOverrides{}, nil)
	config, err := loaded.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, "", fmt.Errorf("the kubeconfig %s has no current context with a server", options.Kubeconfig)
	}
	if err != nil {
		return nil, "", fmt.Errorf("cannot use the kubeconfig %s: %w", options.Kubeconfig, err)
	}
	namespace, _, err := loaded.Namespace()
	if err != nil {
		return nil, "", fmt.Errorf("cannot use the kubeconfig %s: %w", options.Kubeconfig, err)
	}
	return config, cmp.Or(options.Namespace, namespace), nil
}

func loadInCluster(namespace string) (*rest.Config, string, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, "", fmt.Errorf("cannot use a pod's service account; outside a pod, pass --kubeconfig FILE: %w", err)
	}
	if namespace == "" {
		text, err := os.ReadFile(podNamespaceFile)
		if err != nil {
			return nil, "", fmt.Errorf("cannot read the pod's namespace; pass --namespace: %w", err)
		}
		namespace = strings.TrimSpace(string(text))
	}
	return config, namespace, nil
}
