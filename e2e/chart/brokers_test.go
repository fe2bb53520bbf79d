//go:build kubernetes

package chart

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const shared = "storage: {accessModes: [ReadWriteMany]}\nbroker: {replicas: 3}\n"

const threeBrokers = `
storage:
  accessModes: [ReadWriteMany]
  pool: [{name: fast, existingClaim: ssd}]
broker: {replicas: 3}
networkPolicy: {enabled: true}
listeners:
  - {name: plain, port: 9092}
  - {name: nodes, port: 9094, type: nodePort, nodePort: 30110, authentication: none}
  - name: public
    port: 9095
    type: loadBalancer
    authentication: none
    advertisedHost: kafka-{broker}.example.test
    annotations: {example.test/hostname: "kafka-{broker}.example.test"}
    tls: {issuerRef: {name: ca}}
`

func TestEachBrokerHasItsOwnAddresses(t *testing.T) {
	broker := loadPod(t, threeBrokers, "192.0.2.1", 2)
	got := broker.LogDirs
	for _, l := range broker.Listeners {
		got = append(got, fmt.Sprintf("%s:%d", l.AdvertisedHost, l.AdvertisedPort))
	}
	want := []string{"/data/kaas", "/pool/fast/fast",
		"kaas-2.kaas-headless.streams.svc.cluster.local:9092", "192.0.2.1:30112", "kafka-2.example.test:9095"}
	if !slices.Equal(got, want) {
		t.Errorf("broker 2 has %q, want %q", got, want)
	}
	text := template(t, threeBrokers)
	for _, want := range []string{
		"name: kaas-nodes-2\n", "nodePort: 30112\n", "statefulset.kubernetes.io/pod-name: kaas-2\n", "example.test/hostname: kafka-2.example.test\n",
		`dnsNames: ["kafka-0.example.test","kafka-1.example.test","kafka-2.example.test"]`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the release lacks %q", want)
		}
	}
}

func TestScalingKeepsThePods(t *testing.T) {
	podTemplate := func(replicas string) string {
		_, pod, _ := strings.Cut(template(t, threeBrokers, "--set", "broker.replicas="+replicas, "--show-only", "templates/broker.yaml"), "  template:")
		return pod
	}
	if one, three := podTemplate("1"), podTemplate("3"); one == "" || one != three {
		t.Errorf("the pod of one broker is\n%s\nand that of three\n%s", one, three)
	}
}

func TestRefusedValuesOfSeveralBrokers(t *testing.T) {
	for values, want := range map[string]string{
		"{broker: {replicas: 2}, storage: {existingClaim: mine}}":                                    "must mount the claim mine",
		"{broker: {replicas: 129}, storage: {accessModes: [ReadWriteMany]}}":                         "at most 128",
		"storage: {pool: [{name: kaas, existingClaim: a}]}":                                          "used twice",
		"storage: {pool: [{name: a, existingClaim: kaas-data}]}":                                     "used twice",
		"storage: {pool: [{name: a, existingClaim: ''}]}":                                            "/storage/pool/0",
		"listeners: [{name: a, port: 9091}]":                                                         "taken by the traffic between brokers",
		shared + "listeners: [{name: a, port: 9092, advertisedHost: localhost}]":                     "each broker needs its own address",
		shared + "listeners: [{name: a, port: 9092, type: loadBalancer, loadBalancerIP: 192.0.2.7}]": "each broker needs its own address",
		shared + `listeners: [{name: a, port: 9092, type: nodePort, nodePort: 30001},
  {name: b, port: 9093, type: nodePort, nodePort: 30003}]`: "the nodePort 30003 is taken",
	} {
		if _, err := helm(t, values, "template", "kaas", chart); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}
