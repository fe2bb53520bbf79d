//go:build kubernetes

package chart

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"kaas/e2e/process"
	"kaas/internal/testkit/kubeenv"
	"kaas/internal/testkit/testutil"
)

const clusterIP = `
storage: {accessModes: [ReadWriteMany]}
broker: {replicas: 2}
networkPolicy: {enabled: true}
listeners:
  - {name: mesh, port: 9093, type: clusterIP, advertisedPort: 19093, tls: {issuerRef: {name: ca}}}
  - name: edge
    port: 9094
    type: clusterIP
    authentication: none
    bootstrapHost: kafka.example.test
    advertisedHost: kafka-{broker}.example.test
    advertisedPort: 443
    annotations: {id: "{broker}"}
    tls: {issuerRef: {name: ca}}
`

func TestClusterIPListeners(t *testing.T) {
	var addresses, services, certificates, open []string
	for _, l := range loadPod(t, clusterIP, "192.0.2.1", 1).Listeners {
		addresses = append(addresses, fmt.Sprintf("%s:%d", l.AdvertisedHost, l.AdvertisedPort))
	}
	checkLines(t, "the addresses of broker 1", addresses,
		"kaas-mesh-1.streams.svc.cluster.local:19093", "kafka-1.example.test:443")

	text := template(t, clusterIP)
	for _, s := range kubeenv.Objects[corev1.Service](t, text, "Service") {
		if s.Spec.Type == corev1.ServiceTypeClusterIP {
			services = append(services, fmt.Sprintf("%s:%d pod=%s unready=%t id=%s",
				s.Name, s.Spec.Ports[0].Port, s.Spec.Selector["statefulset.kubernetes.io/pod-name"],
				s.Spec.PublishNotReadyAddresses, s.Annotations["id"]))
		}
	}
	checkLines(t, "the Services", services,
		"kaas-mesh-0:19093 pod=kaas-0 unready=true id=",
		"kaas-mesh-1:19093 pod=kaas-1 unready=true id=",
		"kaas-mesh:19093 pod= unready=false id=",
		"kaas-edge-0:9094 pod=kaas-0 unready=true id=0",
		"kaas-edge-1:9094 pod=kaas-1 unready=true id=1",
		"kaas-edge:9094 pod= unready=false id=bootstrap")

	type certificate struct{ Spec struct{ DNSNames []string } }
	for _, c := range kubeenv.Objects[certificate](t, text, "Certificate") {
		certificates = append(certificates, strings.Join(c.Spec.DNSNames, " "))
	}
	checkLines(t, "the Certificates", certificates,
		"kaas-mesh kaas-mesh.streams kaas-mesh.streams.svc kaas-mesh.streams.svc.cluster.local "+
			"kaas-mesh-0.streams.svc.cluster.local kaas-mesh-1.streams.svc.cluster.local",
		"kafka.example.test kafka-0.example.test kafka-1.example.test")

	for _, rule := range kubeenv.Objects[networkingv1.NetworkPolicy](t, text, "NetworkPolicy")[0].Spec.Ingress {
		if len(rule.From) == 0 {
			open = append(open, rule.Ports[0].Port.String())
		}
	}
	checkLines(t, "the ports that admit everyone", open, "9094")
	if strings.Contains(text, "TLSRoute") {
		t.Error("a release without tlsRoute has a TLSRoute")
	}

	notes, err := helm(t, clusterIP, "install", "kaas", chart, "--namespace", "streams", "--dry-run=client")
	process.Must(t, err)
	checkLines(t, "the notes", regexp.MustCompile(`-b \S+`).FindAllString(notes, -1),
		"-b kaas-mesh.streams.svc.cluster.local:19093", "-b kafka.example.test:443")
}

func TestTLSRouteOptions(t *testing.T) {
	const values = `
listeners:
  - name: edge
    port: 9094
    type: clusterIP
    authentication: none
    advertisedHost: kafka.example.test
    advertisedPort: 443
    tls: {secretName: edge}
    tlsRoute: {parentRefs: [{name: edge}], labels: {team: a}, annotations: {id: "{broker}"}}
`
	type route struct {
		APIVersion string
		Metadata   struct{ Labels, Annotations map[string]string }
	}
	for flag, version := range map[string]string{
		"--api-versions=example.test/v1":                           "v1",
		"--api-versions=GROUP/v1,GROUP/v1alpha2/TLSRoute":          "v1alpha2",
		"--api-versions=GROUP/v1/TLSRoute,GROUP/v1alpha2/TLSRoute": "v1",
		"--set=listeners[0].tlsRoute.apiVersion=GROUP/v1alpha3":    "v1alpha3",
	} {
		text := template(t, values, strings.ReplaceAll(flag, "GROUP", gatewayGroup))
		var got []string
		for _, r := range kubeenv.Objects[route](t, text, "TLSRoute") {
			got = append(got, r.APIVersion, r.Metadata.Labels["team"], r.Metadata.Annotations["id"])
		}
		checkLines(t, flag, got, gatewayGroup+"/"+version, "a", "0")
	}
}

func TestRefusedClusterIPListeners(t *testing.T) {
	const (
		route  = "tlsRoute: {parentRefs: [{name: g}]}, "
		tls    = "tls: {secretName: s}, "
		routed = route + tls + "advertisedPort: 443, "
	)
	listener := func(fields string) string {
		return "listeners:\n- {name: a, port: 9092, type: clusterIP, authentication: none, " + fields + "}\n"
	}
	checkRefusals(t, chart, map[string]string{
		listener("nodePort: 30092"):                    "nodePort does not apply to the type clusterIP",
		listener("bootstrapHost: k"):                   "set advertisedHost",
		listener("bootstrapHost: 192.0.2.1"):           "/listeners/0/bootstrapHost",
		listener("tlsRoute: {}"):                       "parentRefs",
		listener(routed):                               "set advertisedHost",
		listener(route + "advertisedHost: k"):          "tlsRoute needs tls",
		listener(route + tls + "advertisedHost: k"):    "tlsRoute needs advertisedPort",
		listener(routed + "advertisedHost: 192.0.2.1"): `cannot match the host "192.0.2.1"`,
		listener(routed + "advertisedHost: Kafka"):     `cannot match the host "Kafka"`,
		listener("advertisedHost: k") + shared:         "each broker needs its own address",

		listener("advertisedHost: 'k{broker}', bootstrapHost: k0"):  "the address k0:9092 is taken",
		listener("") + "- {name: a-0, port: 9093, type: clusterIP}": "the Service name kaas-a-0 is taken",
		"listeners: [{name: a, port: 9092, " + route + "}]":         "tlsRoute does not apply",
	})
}

const gatewayGroup = "gateway.networking.k8s.io"

// gatewayRelease is a release of the Gateway API, and the newest version of TLSRoute that it serves.
type gatewayRelease struct{ version, channel, route, sum string }

var gatewayReleases = []gatewayRelease{
	{"v1.6.3", "standard", "v1", "h1:lKpJa5bGlraC/QeACvCpsHLdmO6y0iKfzVl6gzaFEYc="},
	{"v1.4.1", "experimental", "v1alpha3", "h1:NPxFutNkKNa8UfLd2CMlEuhIPMQgDQ6DXNKG9sHbJU8="},
	{"v1.2.1", "experimental", "v1alpha2", "h1:fZZ/+RyRb+Y5tGkwxFKuYuSRQHu9dZtbjenblleOLHM="},
}

// install applies the CRDs of Gateway and TLSRoute from the release's Go module, until the test ends.
func (r gatewayRelease) install(t *testing.T, env *kubeenv.Env) {
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", "sigs.k8s.io/gateway-api@"+r.version)
	download.Dir = t.TempDir() // outside this module, whose go.sum must not change
	download.Stderr = os.Stderr
	out, err := download.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", download, err, out)
	}
	var module struct{ Dir, Sum string }
	process.Must(t, json.Unmarshal(out, &module))
	if module.Sum != r.sum {
		t.Fatalf("the module has the checksum %s, want %s", module.Sum, r.sum)
	}
	prefix := filepath.Join(module.Dir, "config", "crd", r.channel, gatewayGroup)
	files := "--filename=" + prefix + "_gateways.yaml," + prefix + "_tlsroutes.yaml"
	_, err = env.Kubectl(t.Context(), "create", files)
	process.Must(t, err)
	t.Cleanup(func() {
		_, err := env.Kubectl(context.Background(), "delete", files)
		process.Must(t, err)
	})
	process.Eventually(t, "the API server lists both kinds", func() bool {
		kinds, err := env.Kubectl(t.Context(), "api-resources", "--api-group", gatewayGroup)
		return err == nil && strings.Contains(kinds, "Gateway") && strings.Contains(kinds, "TLSRoute")
	})
}

// guideExample returns the YAML block of the guide that has a text.
func guideExample(t *testing.T, text string) string {
	t.Helper()
	guide, err := os.ReadFile("../../docs/kubernetes.md")
	process.Must(t, err)
	block := regexp.MustCompile("```yaml\n([^`]*" + regexp.QuoteMeta(text) + "[^`]*)```").FindSubmatch(guide)
	if block == nil {
		t.Fatalf("the guide has no example with %q", text)
	}
	return string(block[1])
}

// checkGatewayAPI follows the guide with the real CRDs.
func checkGatewayAPI(t *testing.T, env *kubeenv.Env) {
	_, err := env.Kubectl(t.Context(), "create", "namespace", "gateways")
	process.Must(t, err)
	for _, release := range testutil.Size(gatewayReleases[:1], gatewayReleases) {
		t.Run(release.version, func(t *testing.T) {
			release.install(t, env)
			process.Must(t, env.Apply(t.Context(), "gateways", guideExample(t, "kind: Gateway")))
			namespace, err := env.Namespace(t.Context())
			process.Must(t, err)
			out, err := helm(t, guideExample(t, "tlsRoute:"), "install", "kaas", chart, "--output", "json",
				"--set", "broker.replicas=3,storage.accessModes={ReadWriteMany}",
				"--namespace", namespace, "--kubeconfig", env.Kubeconfig)
			process.Must(t, err)
			var installed struct{ Manifest string }
			process.Must(t, json.Unmarshal([]byte(out), &installed))

			type route struct {
				APIVersion string
				Metadata   struct{ Name string }
				Spec       map[string]any
			}
			var names []string
			for _, rendered := range kubeenv.Objects[route](t, installed.Manifest, "TLSRoute") {
				name := rendered.Metadata.Name
				names = append(names, name)
				path := fmt.Sprintf("/apis/%s/%s/namespaces/%s/tlsroutes/%s", gatewayGroup, release.route, namespace, name)
				var stored route
				process.Must(t, env.Do(t.Context(), http.MethodGet, path, nil, &stored))
				if !reflect.DeepEqual(stored, rendered) {
					t.Errorf("the API server has changed the route\n%v to\n%v", rendered, stored)
				}
			}
			checkLines(t, "the routes", names, "kaas-edge-0", "kaas-edge-1", "kaas-edge-2", "kaas-edge")
		})
	}
}
