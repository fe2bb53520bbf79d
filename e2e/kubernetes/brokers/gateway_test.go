//go:build kubernetes

package brokers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/util/cert"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

const gatewayValues = `
storage: {accessModes: [ReadWriteMany]}
broker: {replicas: 3}
listeners:
  - name: edge
    port: 9094
    type: clusterIP
    authentication: none
    bootstrapHost: kafka.example.test
    advertisedHost: kafka-{broker}.example.test
    advertisedPort: 443
    tls: {issuerRef: {name: ca}}
    tlsRoute: {parentRefs: [{name: edge}]}
`

func TestFailoverThroughHAProxy(t *testing.T) {
	c := newCluster(t)
	g := newGateway(c)
	g.startBrokers(0, 1, 2)
	g.startHAProxy()
	c.clientOptions = []kgo.Opt{
		kgo.SeedBrokers("kafka.example.test:443"),
		kgo.Dialer(g.dial),
		// A proxy accepts a connection for a dead broker and then closes it. By default franz-go
		// takes that for a wrong TLS setting, and fails the records that it has not sent yet.
		kgo.AlwaysRetryEOF(),
	}

	c.createTopic(partitions)
	before := c.settled()
	load := c.startLoad(partitions)
	verify := load.follow()

	c.Kill(before.controller)
	c.epochsRose(before, c.settled())
	t.Logf("the longest produce of the failover took %v", load.progress())
	verifyLate := load.follow() // this client bootstraps while a broker is dead

	g.startBrokers(before.controller)
	c.settled()
	load.progress()
	verify()
	verifyLate()

	_, err := g.dial(t.Context(), "tcp", "kafka-3.example.test:443")
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a host without a route: got %v, want a closed connection", err)
	}
}

// gateway runs what the chart renders. It takes the parts of cert-manager, the kubelet, DNS and a
// Gateway's controller.
type gateway struct {
	*fixture
	manifests string
	brokers   appsv1.StatefulSet
	roots     *x509.CertPool
	// address is HAProxy's, and backends has each broker's TLS listener.
	address  string
	backends [3]string
}

func newGateway(c *fixture) *gateway {
	t := c.t
	env, err := shared.Get()
	must(t, err)
	g := &gateway{fixture: c}
	g.manifests, err = env.RenderChart(t.Context(), "streams", "", gatewayValues)
	must(t, err)
	g.brokers = kubeenv.Objects[appsv1.StatefulSet](t, g.manifests, "StatefulSet")[0]
	g.address, err = process.FreeAddress()
	must(t, err)
	for node := range g.backends {
		g.backends[node], err = process.FreeAddress()
		must(t, err)
	}

	type certificate struct{ Spec struct{ DNSNames []string } }
	names := kubeenv.Objects[certificate](t, g.manifests, "Certificate")[0].Spec.DNSNames
	chain, key, err := cert.GenerateSelfSignedCertKey(names[0], nil, names[1:])
	must(t, err)
	g.roots, err = cert.NewPoolFromBytes(chain)
	must(t, err)
	g.write("tls.crt", string(chain))
	g.write("tls.key", string(key))
	return g
}

func (g *gateway) write(name, text string) (path string) {
	path = filepath.Join(g.Brokers.Dir, name)
	must(g.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startBrokers uses the chart's configuration and advertised addresses, with local paths and
// sockets. It adds the listener PLAINTEXT, at which the harness asks each broker for its view.
func (g *gateway) startBrokers(nodes ...int32) {
	configMap := kubeenv.Objects[corev1.ConfigMap](g.t, g.manifests, "ConfigMap")[0]
	chartSettings := strings.NewReplacer(
		"/etc/kaas-tls/edge", g.Brokers.Dir,
		"protocol.map=", "protocol.map=PLAINTEXT:PLAINTEXT,",
	).Replace(configMap.Data["server.properties"])
	g.Brokers.Settings = append([]string{chartSettings}, g.Brokers.Settings...)
	variables := map[string]string{}
	for _, variable := range g.brokers.Spec.Template.Spec.Containers[0].Env {
		variables[variable.Name] = variable.Value
	}
	for _, node := range nodes {
		peer, err := process.FreeAddress()
		must(g.t, err)
		direct := "PLAINTEXT://" + g.Node(node).Address
		advertised := strings.ReplaceAll(variables["KAFKA_ADVERTISED_LISTENERS"], "$(POD_INDEX)", fmt.Sprint(node))
		g.Launch(node, harness.Overrides(
			"log.dirs="+g.Node(node).LogDir,
			"http.address="+g.Node(node).HTTPAddress,
			"peer.address="+peer,
			"listeners="+direct+",EDGE://"+g.backends[node],
			"advertised.listeners="+direct+","+advertised)...)
	}
	for _, node := range nodes {
		g.Node(node).AwaitReady()
	}
}

// endpoints returns the addresses of the brokers to which a port of a Service leads.
func (g *gateway) endpoints(name string, port int32) []string {
	services := kubeenv.Objects[corev1.Service](g.t, g.manifests, "Service")
	i := slices.IndexFunc(services, func(s corev1.Service) bool {
		return s.Name == name && s.Spec.Ports[0].Port == port && s.Spec.Ports[0].TargetPort.StrVal == "edge"
	})
	if i < 0 {
		g.t.Fatalf("no Service %s leads from port %d to the listener", name, port)
	}
	var addresses []string
	for node, address := range g.backends {
		pod := labels.Set(maps.Clone(g.brokers.Spec.Template.Labels))
		pod[appsv1.StatefulSetPodNameLabel] = fmt.Sprintf("%s-%d", g.brokers.Name, node)
		if labels.SelectorFromSet(services[i].Spec.Selector).Matches(pod) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// With redispatch, the bootstrap host avoids a dead broker as its Service would.
const haproxyFrontend = `
global
  maxconn 200
defaults
  mode tcp
  option redispatch 1
  timeout connect 2s
  timeout client 11m
  timeout server 11m
frontend kafka
  bind %s
  tcp-request inspect-delay 5s
  tcp-request content accept if { req.ssl_hello_type 1 }
`

// startHAProxy makes a backend of each TLSRoute.
func (g *gateway) startHAProxy() {
	type route struct {
		Spec struct {
			Hostnames []string
			Rules     []struct {
				BackendRefs []struct {
					Name string
					Port int32
				}
			}
		}
	}
	var frontend, backends strings.Builder
	fmt.Fprintf(&frontend, haproxyFrontend, g.address)
	for _, r := range kubeenv.Objects[route](g.t, g.manifests, "TLSRoute") {
		service := r.Spec.Rules[0].BackendRefs[0]
		hosts := strings.Join(r.Spec.Hostnames, " ")
		fmt.Fprintf(&frontend, "  use_backend %s if { req.ssl_sni -i %s }\n", service.Name, hosts)
		endpoints := g.endpoints(service.Name, service.Port)
		// Each retry at the same dead broker would hold the client for a second.
		fmt.Fprintf(&backends, "backend %s\n  retries %d\n", service.Name, len(endpoints)-1)
		for i, address := range endpoints {
			fmt.Fprintf(&backends, "  server pod%d %s\n", i, address)
		}
	}
	const program = "/usr/sbin/haproxy" // only root has it on the PATH
	if _, err := os.Stat(program); err != nil {
		g.t.Fatalf("install the package haproxy: %v", err)
	}
	harness.Spawn(g.t, "HAProxy", "", program, "-db", "-f", g.write("haproxy.cfg", frontend.String()+backends.String()))
	eventually(g.t, "HAProxy listens", func() bool {
		conn, err := net.Dial("tcp", g.address)
		return err == nil && conn.Close() == nil
	})
}

// dial reaches only HAProxy, and verifies the certificate for the host that the client was told.
func (g *gateway) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, ok := strings.CutSuffix(address, ":443")
	if !ok {
		return nil, fmt.Errorf("%s is not an address of the gateway", address)
	}
	dialer := tls.Dialer{Config: &tls.Config{ServerName: host, RootCAs: g.roots, MinVersion: tls.VersionTLS12}}
	return dialer.DialContext(ctx, network, g.address)
}
