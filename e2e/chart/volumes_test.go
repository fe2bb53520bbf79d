//go:build kubernetes

package chart

import (
	"fmt"
	"strings"
	"testing"
)

const extraVolumes = `
objectStorage: {url: "s3://backups/shop"}
restore: {enabled: true}
broker:
  extraVolumes:
    - {name: extra-vault, secret: {secretName: vault, defaultMode: 0440}}
    - {name: extra-ca, secret: {secretName: authority}}
  extraVolumeMounts:
    - {name: extra-vault, mountPath: /etc/kaas/vault, readOnly: true}
    - {name: extra-ca, mountPath: /database/ca.crt, subPath: ca.crt}
operator:
  extraVolumes: [{name: extra-vault, secret: {secretName: other}}]
  extraVolumeMounts: [{name: extra-vault, mountPath: /etc/kaas/vault}]
`

func TestExtraVolumesReachThePods(t *testing.T) {
	text := template(t, extraVolumes+"config: {ssl.key.password: '${file:/etc/kaas/vault/keys:password}'}")
	for kind, want := range map[string][]string{
		"StatefulSet": {"vault at /etc/kaas/vault", "authority at /database/ca.crt"},
		"Job":         {"vault at /etc/kaas/vault", "authority at /database/ca.crt"},
		"Deployment":  {"other at /etc/kaas/vault"},
	} {
		pod := podOf(t, text, kind).Spec
		var got []string
		for _, volume := range pod.Volumes {
			for _, mount := range pod.Containers[0].VolumeMounts {
				if mount.Name == volume.Name && strings.HasPrefix(mount.Name, "extra-") {
					got = append(got, volume.Secret.SecretName+" at "+mount.MountPath)
				}
			}
		}
		checkLines(t, "the mounts of the "+kind, got, want...)
	}
}

func TestRefusedExtraVolumes(t *testing.T) {
	const mirror = "mirror: {sourceSecret: source}\n"
	volumes := func(list string) string {
		return fmt.Sprintf("broker: {extraVolumes: [%s]}\n", list)
	}
	mounts := func(list string) string {
		return fmt.Sprintf("broker: {extraVolumes: [{name: a}], extraVolumeMounts: [%s]}\n", list)
	}
	checkRefusals(t, chart, map[string]string{
		volumes("{name: data}"):                      `"data" is taken by the chart's volume at /data`,
		volumes("{name: tls-open}") + secured:        "volume at /etc/kaas-tls/open",
		volumes("{name: mirror-source}") + mirror:    "volume at /etc/kaas-mirror",
		volumes("{name: a}, {name: a}"):              `"a" is used twice`,
		volumes("{emptyDir: {}}"):                    "/broker/extraVolumes/0",
		"operator: {extraVolumes: [{name: config}]}": `operator.extraVolumes: the name "config"`,

		mounts("{name: b, mountPath: /mnt}"):        `needs a volume "b"`,
		mounts("{name: a, mountPath: mnt}"):         "/broker/extraVolumeMounts/0/mountPath",
		mounts("{name: a, mountPath: /etc//kaas/}"): "volume at /etc/kaas;",
		mounts("{name: a, mountPath: /data/kaas}"):  "volume at /data;",

		mounts("{name: a, mountPath: /etc/kaas/f, subPath: f}"):              "volume at /etc/kaas;",
		mounts("{name: a, mountPath: /m}, {name: a, mountPath: /m/}"):        `"/m" is used twice`,
		mounts("{name: a, mountPath: /m}") + "config: {a: '${file:/m/f:k}'}": "operator.extraVolumes",
		mounts("{name: a, mountPath: /m/f}") + "config: {a: '${dir:/m:f}'}":  "operator.extraVolumes",
	})
}
