package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestKubernetesKeys(t *testing.T) {
	for override, valid := range map[string]bool{
		"kubernetes.cluster.name=blue-1": true, "kubernetes.cluster.name=Blue": false, "kubernetes.cluster.name=a.b": false, "kubernetes.cluster.name=a-": false,
		"kubernetes.watch.namespaces=a, b": true, "kubernetes.watch.namespaces=*": true, "kubernetes.watch.namespaces=team-*": false,
		"kubernetes.namespace.prefixes=a:payments, a:billing.,*:{namespace}.": true, "kubernetes.namespace.prefixes=a:*,*:system:serviceaccount:{namespace}:": true,
		"kubernetes.namespace.prefixes=a": false, "kubernetes.namespace.prefixes=a:": false, "kubernetes.namespace.prefixes=:a": false, "kubernetes.namespace.prefixes=a: b": false,
		"kubernetes.namespace.prefixes=a:pay*": false, "kubernetes.namespace.prefixes=team-*:a": false, "kubernetes.namespace.prefixes=*:{ns}.": false,
	} {
		if _, _, err := LoadBroker(nil, nil, []string{override}); (err == nil) != valid {
			t.Errorf("%s: %v", override, err)
		}
	}
}

func TestMalformedPrefixIsNamed(t *testing.T) {
	for _, entry := range []string{"team-a:pay*", "team-a:{ns}.", "team-a:a;team-b:b", "team-a:a team-b:b", "team-a"} {
		_, _, err := LoadBroker(nil, nil, []string{"kubernetes.namespace.prefixes=x:x.," + entry + ",y:y."})
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("invalid value %q", entry)) {
			t.Errorf("%s: %v", entry, err)
		}
	}
}

func TestEmptyArgoCDOptionsAreLeftOut(t *testing.T) {
	b, _, err := LoadBroker(nil, nil, []string{"admin.argocd.sync.options=", "admin.argocd.compare.options="})
	if err != nil {
		t.Fatal(err)
	}
	if got := b.ArgoCDAnnotations("kaas.io", "KafkaTopic", "shop", "a"); len(got) != 1 || got[ArgoCDTrackingID] != "kaas:kaas.io/KafkaTopic:shop/a" {
		t.Errorf("got %v", got)
	}
}
