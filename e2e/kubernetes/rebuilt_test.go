//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"kaas/meta"
)

func TestRestoredTopicsRefuseAnEmptyVolume(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	d.apply(topicManifest("orders", 1))
	id := d.awaitTopic("orders", 1)
	d.awaitTopic(meta.TransactionStateTopic, 3)
	d.awaitTopic(meta.ConsumerOffsetsTopic, 3)

	// launch starts the broker on an empty volume, in a Kubernetes without its Leases.
	launch := func() (dir string) {
		d.Kill(firstNode)
		d.kubectl("delete", "lease", "-l", "kaas.io/broker-of=kaas")
		dir = t.TempDir()
		d.Overrides = []string{"log.dirs=" + dir}
		d.Launch(firstNode)
		return dir
	}
	// awaitRefusal returns the arguments of the command that the broker names.
	awaitRefusal := func(dir, topic string) (command []string) {
		d.await("the broker refuses the volume", func() error {
			found := regexp.MustCompile(`topic ` + topic + `.* with: kubectl ([^"]*)`).FindStringSubmatch(d.first.LatestLog())
			if found != nil {
				command = strings.Fields(found[1])
			}
			return expect("refused", found != nil, true)
		})
		if entries, err := os.ReadDir(dir); len(entries) > 0 || err != nil {
			t.Errorf("the empty volume has %v (%v)", entries, err)
		}
		return command
	}
	awaitRefusal(launch(), "__")

	t.Log("only a topic's status is restored, with the instruction of an earlier loss")
	d.Kill(firstNode)
	d.Operator.Kill()
	former := d.get("kafkatopics", "orders").part("metadata")["uid"]
	d.kubectl("delete", "kafkatopics", "--all")
	d.apply(topicManifest("orders", 1))
	d.kubectl("annotate", "kt/orders", fmt.Sprint("kaas.io/start-empty=", former))
	d.kubectl("patch", "kt/orders", "--subresource=status", "--type=merge", "-p",
		fmt.Sprintf(`{"status":{"topicId":%q,"topicName":"orders","partitionCount":1}}`, idText(id)))
	d.replaceOperator()
	d.run(awaitRefusal(launch(), "orders")...)
	d.first.AwaitReady()
	must(t, expect("the id", d.awaitTopic("orders", 1), id))

	t.Log("a first installation whose topics have their ids before a broker starts")
	d.Kill(firstNode)
	d.kubectl("delete", "kafkatopics", "--all")
	d.apply(topicManifest("early", 1))
	d.kubectl("wait", "kt/early", "--for=condition=Ready", "--timeout=3m")
	launch()
	d.first.AwaitReady()
	d.awaitTopic("early", 1)
}
