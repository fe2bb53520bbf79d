package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"

	"kaas/cluster/lease"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/kube/client"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	// operatorMaxRetry is the operator's longest wait after repeated failures.
	operatorMaxRetry = 4 * time.Second
	// operatorAccessReviews is how many access reviews run at once when the operator checks its RBAC rights.
	operatorAccessReviews = 4
)

// requiredKinds are those without which the operator does not start. For the others, the store says
// what is missing.
func requiredKinds() []meta.Kind {
	return meta.KindsWhere(func(k meta.KindInfo) bool { return k.Need == meta.CRDRequired })
}

func optionalKinds() []meta.Kind {
	return meta.KindsWhere(func(k meta.KindInfo) bool { return k.Need == meta.CRDOptional })
}

// checker finds out whether the API server, the CRDs and the RBAC rights are there, and reports
// what is missing in the log and at /readyz. It checks at the start, after a request has failed,
// and for as long as something is missing. A healthy operator sends no requests for it.
type checker struct {
	host   string
	api    rest.Interface
	rights []right
	health *obs.Health
	logger *slog.Logger

	// granted has the attributes that were allowed since the last check without an error. A check takes
	// dozens of requests, so it could never end on an overloaded API server if it began again each time.
	granted sync.Map
	// reviewsClosed is set if the last check was refused access reviews, but not the Lease at leasePath.
	reviewsClosed bool
	leasePath     string

	suspect chan struct{} // capacity 1
	passed  chan struct{} // closed when nothing required was missing for the first time
}

// right is a set of verbs on one resource.
type right struct {
	target attributes
	verbs  []string
	// optional is set if the reconcilers work in the cluster's own namespace without it.
	optional bool
}

// attributes are the resourceAttributes of an access review.
type attributes struct {
	Verb        string `json:"verb"`
	Namespace   string `json:"namespace"`
	Group       string `json:"group"`
	Resource    string `json:"resource"`
	Subresource string `json:"subresource"`
	Name        string `json:"name"`
}

// findings describe what is missing. Each is empty if nothing is.
type findings struct{ required, optional string }

func newChecker(client *client.Client, cfg *config.Broker, health *obs.Health, logger *slog.Logger) (*checker, error) {
	api, err := rest.UnversionedRESTClientForConfigAndClient(dynamic.ConfigFor(client.Config), client.HTTP)
	if err != nil {
		return nil, err
	}
	health.NotReady("kubernetes", "the operator is starting")
	return &checker{
		host: client.Config.Host, api: api, rights: neededRights(client.Namespace, cfg), health: health, logger: logger,
		suspect: make(chan struct{}, 1), passed: make(chan struct{}),
		leasePath: path.Join("/apis", lease.Resource.GroupVersion().String(), "namespaces", client.Namespace, lease.Resource.Resource, leaseName(cfg)),
	}, nil
}

func neededRights(own string, cfg *config.Broker) []right {
	var rights []right
	need := func(optional bool, namespace, group, resource, name string, verbs ...string) {
		resource, subresource, _ := strings.Cut(resource, "/")
		rights = append(rights, right{optional: optional, verbs: verbs, target: attributes{
			Namespace: namespace, Group: group, Resource: resource, Subresource: subresource, Name: name,
		}})
	}
	reconcile := func(optional bool, namespace string, names ...meta.Kind) {
		for _, kind := range names {
			need(optional, namespace, clusterResource.Group, crd.Plural(kind), "", "list", "watch")
			need(optional, namespace, clusterResource.Group, crd.Plural(kind)+"/status", "", "patch")
		}
		need(true, namespace, "", "events", "", "create", "patch")
	}
	leases := lease.Resource
	need(false, own, leases.Group, leases.Resource, "", "create")
	need(false, own, leases.Group, leases.Resource, leaseName(cfg), "get", "update")
	reconcile(false, own, requiredKinds()...)
	need(true, own, leases.Group, leases.Resource, "", "list", "watch")
	need(true, own, clusterResource.Group, clusterResource.Resource, "", "get", "list", "watch", "create")
	need(true, own, clusterResource.Group, clusterResource.Resource+"/status", cfg.KubernetesCluster(), "patch")
	shared := meta.KindsWhere(func(k meta.KindInfo) bool {
		return k.Need == meta.CRDRequired && k.Scope == meta.WatchedNamespaces
	})
	for _, namespace := range cfg.KubernetesWatchNamespaces {
		if namespace == "*" {
			namespace = metav1.NamespaceAll
		}
		reconcile(true, namespace, shared...)
	}
	return rights
}

// watchResponses asks for a check after each response that a missing prerequisite can cause.
func (c *checker) watchResponses(next http.RoundTripper) http.RoundTripper {
	optional := optionalKinds()
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if slices.ContainsFunc(optional, func(kind meta.Kind) bool { return path.Base(r.URL.Path) == crd.Plural(kind) }) {
			return response, err // these lists may fail for good, and a check would not look at them
		}
		if err != nil || slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, response.StatusCode) {
			parallel.Signal(c.suspect)
		}
		return response, err
	})
}

// awaitFirstPass returns false if ctx ends first.
func (c *checker) awaitFirstPass(ctx context.Context) bool {
	select {
	case <-c.passed:
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *checker) run(ctx context.Context) {
	pass := sync.OnceFunc(func() { close(c.passed) })
	var last findings
	backoff := clock.Backoff{First: operatorRetry, Max: operatorMaxRetry}
	for {
		found := c.check(ctx)
		if ctx.Err() != nil {
			return
		}
		c.report(last, found)
		last = found
		if found.required != "" {
			clock.Sleep(ctx, backoff.Next())
			continue
		}
		pass()
		backoff.Reset()
		clock.Sleep(ctx, operatorMaxRetry)
		select {
		case <-c.suspect:
		case <-ctx.Done():
		}
	}
}

func (c *checker) report(last, found findings) {
	if found.required != "" {
		c.health.NotReady("kubernetes", found.required)
		if found.required != last.required {
			c.logger.Warn("waiting: " + found.required)
		}
		return
	}
	c.health.Ready("kubernetes")
	if last.required != "" {
		c.logger.Info("the API server, the CRDs and the RBAC rights are available")
	}
	if found.optional != "" && found.optional != last.optional {
		c.logger.Warn("part of the operator's work is left undone: " + found.optional)
	}
}

func (c *checker) check(ctx context.Context) findings {
	found, err := c.checkDefinitions(ctx)
	if err == nil && found.required == "" {
		var rights findings
		rights, err = c.checkRights(ctx)
		found = findings{rights.required, cmp.Or(found.optional, rights.optional)}
	}
	switch {
	case apierrors.IsUnauthorized(err):
		return findings{required: fmt.Sprintf("the API server at %s does not accept the operator's credentials; check the kubeconfig or the service account", c.host)}
	case err != nil:
		return findings{required: fmt.Sprintf("the API server at %s is not available: %v", c.host, err)}
	}
	return found
}

func (c *checker) checkDefinitions(ctx context.Context) (findings, error) {
	var served metav1.APIResourceList
	switch err := call(ctx, c.api.Get().AbsPath("/apis", meta.APIVersion), &served); {
	case apierrors.IsForbidden(err):
		return findings{}, nil // discovery is closed to this account; failing requests are logged where they are made
	case err != nil && !apierrors.IsNotFound(err):
		return findings{}, err
	}
	missing := func(wanted ...meta.Kind) string {
		var names []string
		for _, kind := range wanted {
			if !slices.ContainsFunc(served.APIResources, func(r metav1.APIResource) bool { return r.Name == crd.Plural(kind) }) {
				names = append(names, crd.Plural(kind)+"."+clusterResource.Group)
			}
		}
		return describe("CustomResourceDefinitions are missing: %s; run `kaas crds | kubectl apply --server-side -f -`", names)
	}
	return findings{missing(requiredKinds()...), missing(crd.KindCluster)}, nil
}

func (c *checker) checkRights(ctx context.Context) (findings, error) {
	denied := make([][]string, len(c.rights))
	errs := make([]error, len(c.rights))
	workqueue.ParallelizeUntil(ctx, operatorAccessReviews, len(c.rights), func(i int) {
		denied[i], errs[i] = c.deniedVerbs(ctx, c.rights[i])
	})
	if err := cmp.Or(cmp.Or(errs...), ctx.Err()); apierrors.IsForbidden(err) {
		return findings{}, c.confirmClosed(ctx, err)
	} else if err != nil {
		return findings{}, err
	}
	c.reviewsClosed = false
	c.granted.Clear()
	missing := map[bool][]string{}
	for i, r := range c.rights {
		if len(denied[i]) > 0 {
			missing[r.optional] = append(missing[r.optional], strings.Join(denied[i], ", ")+" on "+r.String())
		}
	}
	const format = "RBAC rights are missing: %s; grant them to the operator's service account"
	return findings{describe(format, missing[false]), describe(format, missing[true])}, nil
}

// confirmClosed returns nil if access reviews are closed to this account. An API server that has not read its
// RBAC rules yet refuses them too, so a refusal counts only after an earlier check could ask for the Lease.
func (c *checker) confirmClosed(ctx context.Context, refusal error) error {
	err := call(ctx, c.api.Get().AbsPath(c.leasePath), new(struct{}))
	confirmed := c.reviewsClosed
	if c.reviewsClosed = err == nil || apierrors.IsNotFound(err); !c.reviewsClosed {
		return err
	}
	if confirmed {
		return nil
	}
	return refusal
}

func (c *checker) deniedVerbs(ctx context.Context, r right) (denied []string, err error) {
	for _, r.target.Verb = range r.verbs {
		if _, known := c.granted.Load(r.target); known {
			continue
		}
		body, err := json.Marshal(map[string]any{
			"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": map[string]any{"resourceAttributes": r.target},
		})
		if err != nil {
			return nil, err
		}
		var review struct{ Status struct{ Allowed bool } }
		if err := call(ctx, c.api.Post().AbsPath("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews").Body(body), &review); err != nil {
			return nil, err
		}
		if review.Status.Allowed {
			c.granted.Store(r.target, nil)
		} else {
			denied = append(denied, r.target.Verb)
		}
	}
	return denied, nil
}

// call sends a request and decodes its response.
func call(ctx context.Context, request *rest.Request, response any) error {
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	body, err := request.SetHeader("Accept", "application/json").SetHeader("Content-Type", "application/json").DoRaw(ctx)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, response)
}

// String names the resource as an RBAC rule does, and says where.
func (r right) String() string {
	text := strings.TrimSuffix(r.target.Resource+"/"+r.target.Subresource, "/")
	if r.target.Name != "" {
		text += " " + r.target.Name
	}
	if r.target.Namespace == metav1.NamespaceAll {
		return text + " in all namespaces"
	}
	return text + " in namespace " + r.target.Namespace
}

// describe returns "" if there are no items.
func describe(format string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	return fmt.Sprintf(format, strings.Join(items, "; "))
}
