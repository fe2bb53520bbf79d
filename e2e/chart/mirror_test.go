//go:build kubernetes

package chart

import (
	"fmt"
	"strings"
	"testing"
)

const mirroring = `mirror: {sourceSecret: old-kafka, topics: 'orders|payments\..*', groups: "", maxBytesPerSecond: 5000000000}`

func TestMirrorSourceReachesTheBrokers(t *testing.T) {
	for values, want := range map[string]string{
		mirroring:                           `/etc/kaas-mirror/client.properties "orders|payments\\..*" "" 5000000000`,
		"mirror: {sourceSecret: old-kafka}": `/etc/kaas-mirror/client.properties ".*" ".*" 0`,
	} {
		b := loadBroker(t, values, "192.0.2.1")
		if got := fmt.Sprintf("%s %q %q %d", b.MirrorSourceConfig, b.MirrorTopics, b.MirrorGroups, b.MirrorMaxBytesPerSecond); got != want {
			t.Errorf("the broker has %s, want %s", got, want)
		}
	}
	b := loadBroker(t, `mirror: {sourceSecret: s, topicsExclude: 'tmp\..*', groupsExclude: a|b}`, "192.0.2.1")
	if b.MirrorTopicsExclude != `tmp\..*` || b.MirrorGroupsExclude != "a|b" {
		t.Errorf("the broker excludes %q and %q", b.MirrorTopicsExclude, b.MirrorGroupsExclude)
	}
	mounts := renderWorkload(t, mirroring, "broker.yaml").Spec.Template.Spec.Containers[0].VolumeMounts
	if !strings.Contains(fmt.Sprint(mounts), "{/etc/kaas-mirror}") {
		t.Errorf("the broker mounts %v", mounts)
	}
	if text := template(t, mirroring); strings.Count(text, "old-kafka") != 1 {
		t.Errorf("only the broker must get the Secret:\n%s", text)
	}
	if text := template(t, "{}"); strings.Contains(text, "mirror") || text != template(t, "mirror: null") {
		t.Errorf("a release without a source has parts of one:\n%s", text)
	}
}

func TestRefusedValuesOfTheMirror(t *testing.T) {
	for values, want := range map[string]string{
		"mirror: {sourceSecret: Not_A_Name}":                        "/mirror/sourceSecret",
		"mirror: {sourceSecret: s, maxBytesPerSecond: 50Mi}":        "/mirror/maxBytesPerSecond",
		"mirror: {sourceSecret: s, topics: [a, b]}":                 "/mirror/topics",
		"config: {mirror.source.config: /tmp/file}":                 "it follows from mirror.sourceSecret",
		"{mirror: {sourceSecret: s}, config: {mirror.topics: a.*}}": "cannot set mirror.topics",
	} {
		if _, err := helm(t, values, "template", "kaas", chart); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}
