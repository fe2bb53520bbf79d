//go:build kubernetes

package chart

import (
	"strings"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
)

// fixtures has the namespaces of the variants, and the fields of a ServiceMonitor and a Certificate that the chart uses.
const fixtures = `
apiVersion: v1
kind: Namespace
metadata:
  name: streams
  labels: {pod-security.kubernetes.io/warn: restricted}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: "123"}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                selector: {type: object, properties: {matchLabels: {type: object, additionalProperties: {type: string}}}}
                endpoints:
                  type: array
                  items: {type: object, properties: {port: {type: string}, path: {type: string}, interval: {type: string}, scheme: {type: string},
                    tlsConfig: &any {type: object, x-kubernetes-preserve-unknown-fields: true}, basicAuth: *any}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.cert-manager.io}
spec:
  group: cert-manager.io
  scope: Namespaced
  names: {kind: Certificate, plural: certificates}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                secretName: {type: string}
                issuerRef: {type: object, additionalProperties: {type: string}}
                dnsNames: {type: array, items: {type: string}}
                ipAddresses: {type: array, items: {type: string}}
`

func TestWithAPIServer(t *testing.T) {
	env, err := kubeenv.Start(kubeenv.Options{NoCRDs: true})
	process.Must(t, err)
	t.Cleanup(env.Stop)
	process.Must(t, env.Apply(t.Context(), "default", fixtures))
	// The ServiceMonitor's user needs its CRD before the installation.
	_, err = env.Kubectl(t.Context(), "apply", "--server-side", "-f", chart+"/crds/kaas.io_kafkausers.yaml")
	process.Must(t, err)
	_, err = env.Kubectl(t.Context(), "wait", "crd", "--all", "--for", "condition=Established")
	process.Must(t, err)

	// A violation of the Pod Security level is a warning.
	for name, values := range variants {
		t.Run("dry run of "+name, func(t *testing.T) {
			apply := env.Command(t.Context(), "apply", "--server-side", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-")
			apply.Stdin = strings.NewReader(template(t, values))
			if out, err := apply.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}

	release := func(verb, name, values string) error {
		_, err := helm(t, values, verb, name, chart, "--namespace", "streams", "--kubeconfig", env.Kubeconfig)
		return err
	}
	process.Must(t, release("install", "kaas", "{watchNamespaces: [shop], namespacePrefixes: {shop: [carts]}}"))
	t.Run("Gateway API", func(t *testing.T) { checkGatewayAPI(t, env) })
	t.Run("as a dependency", func(t *testing.T) { checkDependency(t, env) })
	t.Run("rights", func(t *testing.T) { checkRights(t, env) })
	t.Run("a second release needs its own clusterName", func(t *testing.T) {
		if err := release("install", "second", "{}"); err == nil || !strings.Contains(err.Error(), "kaas-broker-passwords") {
			t.Errorf("got %v, want a conflict about the Secret", err)
		}
		process.Must(t, release("install", "second", "{clusterName: second, watchNamespaces: [shop], namespacePrefixes: {shop: [carts]}}"))
	})
	t.Run("several brokers need a claim that is ReadWriteMany", func(t *testing.T) {
		if err := release("upgrade", "kaas", shared); err == nil || !strings.Contains(err.Error(), "the claim kaas-data is not ReadWriteMany") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
	t.Run("clusterName cannot change", func(t *testing.T) {
		if err := release("upgrade", "kaas", "clusterName: other"); err == nil || !strings.Contains(err.Error(), "clusterName cannot change") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}

// checkRights asks the API server about the limits of the two accounts. The package pods shows that the rights suffice.
func checkRights(t *testing.T, env *kubeenv.Env) {
	for _, c := range []struct{ account, namespace, request, want string }{
		{"broker", "shop", "create kafkatopics.kaas.io", "yes"},
		{"broker", "default", "list kafkatopics.kaas.io", "no"},
		{"broker", "streams", "patch kafkatopics.kaas.io --subresource=status", "no"},
		{"broker", "streams", "get secrets/kaas-scram-keys-7", "yes"},
		{"broker", "streams", "patch secrets/kaas-broker-passwords", "yes"},
		{"broker", "streams", "get secrets/other", "no"},
		{"broker", "streams", "list secrets", "no"},
		{"broker", "streams", "patch leases/kaas-broker-1", "yes"},
		{"broker", "streams", "update leases/kaas-controller", "yes"},
		{"broker", "streams", "patch leases/kaas-operator", "no"},
		{"operator", "shop", "patch kafkatopics.kaas.io --subresource=status", "yes"},
		{"operator", "streams", "delete kafkatopics.kaas.io", "no"},
		{"operator", "streams", "patch kafkausers.kaas.io", "no"},
		{"operator", "streams", "update secrets/other", "no"},
		{"operator", "shop", "patch secrets/other", "yes"},
		{"operator", "default", "patch secrets/other", "no"},
		{"operator", "default", "list secrets", "no"},
	} {
		args := append([]string{"auth", "can-i", "--namespace", c.namespace, "--as", "system:serviceaccount:streams:kaas-" + c.account},
			strings.Fields(c.request)...)
		out, err := env.Command(t.Context(), args...).Output() // the exit status is 1 for "no"
		if got := strings.TrimSpace(string(out)); got != c.want {
			t.Errorf("may the %s %s in %s? Got %q (%v), want %s", c.account, c.request, c.namespace, got, err, c.want)
		}
	}
}
