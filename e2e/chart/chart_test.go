//go:build kubernetes

package chart

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/magiconair/properties"
	"sigs.k8s.io/yaml"

	"kaas/e2e/process"
	"kaas/meta/config"
)

const chart = "../../deploy/helm/kaas"

// variants together set every value of the chart.
var variants = map[string]string{
	"defaults": "{}",
	"everything": `
image: {repository: team/kaas, tag: 20240101, pullPolicy: Always, pullSecrets: [pull]}
fullnameOverride: a-name-that-is-as-long-as-the-chart-allows-046
clusterName: blue
clusterDomain: example.test
watchNamespaces: [shop, streams, "123"]
namespacePrefixes: {shop: [carts, shop.], "123": ["*"]}
listeners:
  - {name: plain, port: 9092, networkPolicyPeers: [{podSelector: {matchLabels: {team: a}}}]}
  - {name: "on", port: 9093, authentication: scram-sha-512, advertisedHost: kafka.example.test}
  - {name: by-node, port: 9094, type: nodePort, nodePort: 30094, externalTrafficPolicy: Local, authentication: none}
  - {name: by-node-name, port: 9095, type: nodePort, nodePort: 30095, advertisedHost: "2001:db8::1", advertisedPort: 443, authentication: none}
  - {name: by-address, port: 9096, type: loadBalancer, loadBalancerIP: 192.0.2.7, loadBalancerSourceRanges: [192.0.2.0/24], authentication: none}
  - name: fourteen-chars
    port: 9097
    type: loadBalancer
    authentication: none
    advertisedHost: lb.example.test
    advertisedPort: 19097
    loadBalancerClass: example.test/lb
    annotations: {example.test/note: "a: \"b\"\nc"}
authorization: {enabled: true, superUsers: ["User:admin", "User:CN=a,OU=b"]}
config: {log.retention.ms: 2592000000}
argocd: {enabled: true, applicationName: streams, syncOptions: Prune=false, compareOptions: ""}
storage: {size: 1.5Ti, className: fast, accessModes: [ReadWriteOncePod]}
broker: &workload
  replicas: 1
  resources: {limits: {cpu: 2, memory: 4294967296}}
  terminationGracePeriodSeconds: 60
  startupProbe: {failureThreshold: 1000000}
  env: [{name: GOMAXPROCS, value: "2"}]
  podAnnotations: {note: "true"}
  podLabels: {team: "1"}
  nodeSelector: {disk: ssd}
  tolerations: [{key: dedicated, operator: Exists}]
  affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {}}]}}
  priorityClassName: high
operator: *workload
podDisruptionBudget: {maxUnavailable: 0}
networkPolicy: {enabled: true, metricsPeers: [{namespaceSelector: {}}]}
serviceMonitor: {enabled: true, interval: 1m, labels: {release: prometheus}}
pyroscope:
  enabled: true
  serverAddress: http://pyroscope.example.test:4040
  tenantId: staging
  labels: {env: staging, zone: a}
  profileTypes: [cpu, inuse_space]
  basicAuthSecret: pyroscope
`,
	"all namespaces": `
image: {digest: "sha256:` + strings.Repeat("0", 64) + `"}
watchNamespaces: ["*"]
namespacePrefixes: {"*": ["{namespace}."]}
listeners: [{name: outside, port: 9094, type: nodePort, nodePort: 30096, authentication: none}]
storage: {existingClaim: mine}
broker: {replicas: 0}
operator: {replicas: 2}
networkPolicy: {enabled: true}
podDisruptionBudget: {enabled: false}
`,
	"three brokers":    threeBrokers,
	"security":         secured,
	"schema registry":  withSchemas,
	"bucket":           withBucket,
	"restore":          restoring,
	"drill":            drill,
	"mirror":           mirroring,
	"extra volumes":    extraVolumes,
	"clusterIP":        clusterIP,
	"Azure SAS":        azureSAS,
	"Azure identity":   azureIdentity,
	"no storage class": `{storage: {className: "-"}, podSecurityContext: {runAsUser: 1000680000, fsGroup: null}}`,
}

// helm runs with values on its standard input. It reaches a cluster only if args name a kubeconfig.
func helm(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	program := filepath.Join(os.Getenv("KUBERNETES_BIN"), "helm")
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("KUBERNETES_BIN has no helm; e2e/kubernetes/build provides it where micromamba is installed: %v", err)
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(program, append(args, "--values", "-")...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(values), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("helm %s: %w\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

func template(t *testing.T, values string, args ...string) string {
	t.Helper()
	out, err := helm(t, values, append([]string{"template", "kaas", chart, "--namespace", "streams"}, args...)...)
	process.Must(t, err)
	return out
}

// object has the fields of any kind that the tests read.
type object struct {
	Kind  string
	Data  map[string]string
	Rules []struct{ APIGroups, Resources, ResourceNames, Verbs []string }
	Spec  struct {
		Template struct {
			Metadata struct{ Annotations map[string]string }
			Spec     struct {
				Containers []struct {
					Env []struct{ Name, Value string }
				}
			}
		}
	}
}

// render returns the objects of a release by kind.
func render(t *testing.T, values string, args ...string) map[string][]object {
	t.Helper()
	objects := map[string][]object{}
	for _, document := range regexp.MustCompile(`(?m)^---$`).Split(template(t, values, args...), -1) {
		var o object
		process.Must(t, yaml.Unmarshal([]byte(document), &o))
		objects[o.Kind] = append(objects[o.Kind], o)
	}
	return objects
}

// loadBroker reads a release's configuration as its broker would on a node with the address hostIP.
func loadBroker(t *testing.T, values, hostIP string) *config.Broker {
	t.Helper()
	return loadPod(t, values, hostIP, 0)
}

func loadPod(t *testing.T, values, hostIP string, pod int) *config.Broker {
	t.Helper()
	objects := render(t, values)
	file := filepath.Join(t.TempDir(), "server.properties")
	process.Must(t, os.WriteFile(file, []byte(objects["ConfigMap"][0].Data["server.properties"]), 0o600))
	if _, _, err := config.LoadBroker([]string{file}, nil, nil); err != nil {
		t.Errorf("the operator, which lacks the broker's variables: %v", err)
	}
	env := []string{fmt.Sprint("KAFKA_NODE_ID=", pod)}
	expand := strings.NewReplacer("$(HOST_IP)", hostIP, "$(POD_INDEX)", fmt.Sprint(pod))
	for _, variable := range objects["StatefulSet"][0].Spec.Template.Spec.Containers[0].Env {
		env = append(env, variable.Name+"="+expand.Replace(variable.Value))
	}
	broker, warnings, err := config.LoadBroker([]string{file}, env, nil)
	process.Must(t, err)
	for _, warning := range warnings {
		t.Errorf("the broker warns: %s", warning.Message)
	}
	return broker
}

func TestEveryVariantPassesLintAndLoads(t *testing.T) {
	for name, values := range variants {
		t.Run(name, func(t *testing.T) {
			_, err := helm(t, values, "lint", "--strict", chart)
			process.Must(t, err)
			loadBroker(t, values, "192.0.2.1")
		})
	}
}

func TestValuesReachTheBroker(t *testing.T) {
	for _, hostIP := range []string{"192.0.2.1", "2001:db8::2"} {
		broker := loadBroker(t, variants["everything"], hostIP)
		var listeners []string
		for _, l := range broker.Listeners {
			listeners = append(listeners, fmt.Sprintf("%s %s %d %s %d", l.Name, l.Protocol, l.Port, l.AdvertisedHost, l.AdvertisedPort))
		}
		const name = "a-name-that-is-as-long-as-the-chart-allows-046"
		got := []any{listeners, broker.KubernetesClusterName, broker.KubernetesWatchNamespaces,
			broker.AdminArgoCDApplication, broker.AdminArgoCDSyncOptions, len(broker.AdminArgoCDCompareOptions)}
		want := []any{[]string{
			"PLAIN PLAINTEXT 9092 " + name + "-0." + name + "-headless.streams.svc.example.test 9092",
			"ON SASL_PLAINTEXT 9093 kafka.example.test 9093",
			"BY_NODE PLAINTEXT 9094 " + hostIP + " 30094",
			"BY_NODE_NAME PLAINTEXT 9095 2001:db8::1 443",
			"BY_ADDRESS PLAINTEXT 9096 192.0.2.7 9096",
			"FOURTEEN_CHARS PLAINTEXT 9097 lb.example.test 19097",
		}, "blue", []string{"shop", "streams", "123"}, "streams", []string{"Prune=false"}, 0}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the broker has\n%q, want\n%q", got, want)
		}
	}
}

func TestConfigStaysText(t *testing.T) {
	want := map[string]string{
		"a.lines":     "first\nlisteners=OTHER://:1\r\n---\nkind: Secret\n",
		"a.quotes":    `name.matches("^a\\.b") ? '' : "no: #1"`,
		"a.backslash": `ends with \`,
		"a.spaces":    "  a\tb\f ",
		"a.template":  "{{ .Release.Name }} $(HOST_IP) %s",
		"a.unicode":   "größe 日本 \U0001F600 \u0085\u2028",
		"a.empty":     "",
		"a.maximum":   "9223372036854775807",
	}
	quoted, err := json.Marshal(want)
	process.Must(t, err)
	values := `{"config": ` + strings.NewReplacer("\u0085", `\u0085`, `"a.empty"`,
		`a.large: 2592000000, a.negative: -1, a.ratio: 0.25, a.no: false, a.zero: 0, a.null: null, a.list: [x, 10000000], "a.empty"`,
	).Replace(string(quoted)) + "}"
	for key, value := range map[string]string{
		"a.large": "2592000000", "a.negative": "-1", "a.ratio": "0.25", "a.no": "false", "a.zero": "0", "a.list": "x,10000000",
		"a.by.set": "9007199254740993",
	} {
		want[key] = value
	}
	text := render(t, values, "--set", "config.a.by.set=9007199254740993")["ConfigMap"][0].Data["server.properties"]
	parsed, err := (&properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}).LoadBytes([]byte(text))
	process.Must(t, err)
	if got := parsed.FilterPrefix("a.").Map(); !reflect.DeepEqual(got, want) {
		t.Errorf("server.properties has\n%q, want\n%q", got, want)
	}
}

func TestOnlyAChangedConfigReplacesThePods(t *testing.T) {
	annotations := func(values, kind string) map[string]string {
		return render(t, values)[kind][0].Spec.Template.Metadata.Annotations
	}
	for _, kind := range []string{"StatefulSet", "Deployment"} {
		before := annotations("{}", kind)
		if reflect.DeepEqual(before, annotations("config: {num.partitions: 3}", kind)) {
			t.Errorf("a new configuration does not change the pods of the %s", kind)
		}
		if !reflect.DeepEqual(before, annotations("networkPolicy: {enabled: true}", kind)) {
			t.Errorf("a NetworkPolicy changes the pods of the %s", kind)
		}
	}
}

func TestRefusedValues(t *testing.T) {
	for values, want := range map[string]string{
		"broker: {replicas: 3}":                        "set storage.accessModes to [ReadWriteMany]",
		"replicas: 3":                                  "'replicas' not allowed",
		"storage: {sise: 1Gi}":                         "'sise' not allowed",
		"storage: {size: 10m}":                         "/storage/size",
		"clusterName: Blue":                            "/clusterName",
		"fullnameOverride: a.b":                        "set fullnameOverride",
		"watchNamespaces: ['a,b']":                     "/watchNamespaces/0",
		"pyroscope: {enabled: true}":                   "needs pyroscope.serverAddress",
		"authorization: {superUsers: ['User:a']}":      "needs authorization.enabled",
		"config: {log.dirs: /tmp}":                     "it follows from storage",
		"config: {advertised: {listeners: x}}":         "it follows from listeners",
		"config: {'a=b': c}":                           "a=b",
		"config: {a.b: 1, a: {b: 2}}":                  "sets a.b twice",
		"config: {node.id: 1}":                         "it follows from the ordinal of the pod",
		"config: {flush.ms: 9223372036854775807}":      "config.flush.ms: put this number in quotes",
		"listeners: []":                                "/listeners",
		"listeners: [{name: a, port: 8080}]":           "taken by the HTTP endpoint",
		"listeners: [{name: headless, port: 9092}]":    "taken by a Service",
		"listeners: [{name: a, port: 9092, tls: yes}]": "/listeners/0/tls",

		"broker: {podLabels: {app.kubernetes.io/name: x}}":                   "selects its pods by that label",
		"listeners: [{name: a, port: 9092}, {name: b, port: 9092}]":          `the port 9092 is taken by listener "a"`,
		"listeners: [{name: a, port: 9092}, {name: a, port: 9093}]":          "the name a is taken",
		"listeners: [{name: a, port: 9092, type: nodePort}]":                 "set nodePort",
		"listeners: [{name: a, port: 9092, type: loadBalancer}]":             "set advertisedHost",
		"listeners: [{name: a, port: 9092, nodePort: 30092}]":                "nodePort does not apply to the type internal",
		"listeners: [{name: a, port: 9092, advertisedHost: 'kafka:9092'}]":   "/listeners/0/advertisedHost",
		"{argocd: {enabled: true}, config: {admin.argocd.application: app}}": "set it already",
	} {
		if _, err := helm(t, values, "template", "kaas", chart); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestRolesHaveNoWildcards(t *testing.T) {
	for name, values := range variants {
		objects := render(t, values)
		if got, want := len(objects["ClusterRole"]) > 0, name == "all namespaces"; got != want {
			t.Errorf("%s: has a ClusterRole: %v, want %v", name, got, want)
		}
		roles := slices.Concat(objects["Role"], objects["ClusterRole"])
		if len(roles) < 2 {
			t.Errorf("%s: %d roles, want at least the broker's and the operator's", name, len(roles))
		}
		for _, role := range roles {
			if text := fmt.Sprint(role.Rules); len(role.Rules) == 0 || strings.Contains(text, "*") {
				t.Errorf("%s: a role has the rules %s", name, text)
			}
		}
	}
}
