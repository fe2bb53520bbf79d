//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// topicChange is one change, and what each way to make it says.
type topicChange struct {
	// name is the topic's. If it is "there", the topic exists with 3 partitions.
	name       string
	partitions int32
	retention  string
	// code and text are those of Kafka's request. reason is that of the condition Ready, and says is a
	// part of its message, which the commands print too.
	code         *kerr.Error
	text         string
	reason, says string
}

// With two faults, Kafka's order of checks decides which one a client sees.
var topicChanges = []topicChange{
	{"a/b", 1, "", kerr.InvalidTopicException, "characters other than ASCII", "InvalidTopicName", "characters other than ASCII"},
	{"a/b", 0, "soon", kerr.InvalidTopicException, "characters other than ASCII", "InvalidTopicName", "characters other than ASCII"},
	{"with_dot", 1, "", kerr.InvalidTopicException, "Topic 'with_dot' collides with existing topic: with.dot", "TopicNameCollision", "collides with"},
	{"with_dot", 1, "soon", kerr.InvalidTopicException, "collides with existing topic", "TopicNameCollision", "collides with"},
	{"new", 1, "soon", kerr.InvalidConfig, "for configuration retention.ms", "InvalidConfig", "for configuration retention.ms"},
	{"new", 0, "soon", kerr.InvalidConfig, "for configuration retention.ms", "InvalidConfig", "for configuration retention.ms"},
	{"new", 0, "", kerr.InvalidPartitions, "invalid non-positive value", "InvalidPartitionCount", "spec.partitions is 0; a topic has at least 1"},
	{"there", 2, "", kerr.InvalidPartitions, "currently has 3 partition(s); 2 would not be an increase", "InvalidPartitionCount", "partitions cannot be removed"},
	{"there", 3, "soon", kerr.InvalidConfig, "for configuration retention.ms", "InvalidConfig", "for configuration retention.ms"},
}

func (c topicChange) manifest() string {
	spec := fmt.Sprintf("topicName: %q, partitions: %d", c.name, c.partitions)
	if c.retention != "" {
		spec += ", config: {retention.ms: " + c.retention + "}"
	}
	name := "other"
	if c.name == "there" {
		name = c.name
	}
	return fmt.Sprintf("apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: %s}\nspec: {%s}\n", name, spec)
}

// request returns the error of the Kafka request that would make the change, and its message.
func (c topicChange) request(t *testing.T, admin *kadm.Client) (message string, _ error) {
	switch {
	case c.name != "there":
		configs := map[string]*string{}
		if c.retention != "" {
			configs["retention.ms"] = &c.retention
		}
		created, err := admin.CreateTopic(t.Context(), c.partitions, -1, configs, c.name)
		return created.ErrMessage, err
	case c.retention != "":
		altered, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: &c.retention}}, c.name)
		must(t, err)
		return altered[0].ErrMessage, altered[0].Err
	}
	grown, err := admin.UpdatePartitions(t.Context(), int(c.partitions), c.name)
	must(t, err)
	return grown[c.name].ErrMessage, grown[c.name].Err
}

func TestEveryPathRefusesTheSameChanges(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, harness.Options{Settings: []string{"auto.create.topics.enable=true"}})
	admin, binary := b.Admin(t), harness.Binary(t)
	const dotted = "---\n{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: with.dot}}\n"
	there := topicChange{name: "there", partitions: 3}.manifest()
	directory := func(manifests string) string {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "all.yaml"), []byte(manifests), 0o600))
		return dir
	}
	old := directory(dotted + "---\n" + there)
	run(t, nil, binary, "apply", old, "-b", b.Address)
	for _, c := range topicChanges {
		t.Run(fmt.Sprint(c.name, " ", c.partitions, " ", c.retention), func(t *testing.T) {
			if message, err := c.request(t, admin); !errors.Is(err, c.code) || !strings.Contains(message, c.text) {
				t.Errorf("the request got %v, %q", err, message)
			}
			dir := directory(dotted + "---\n" + c.manifest())
			commands := [][]string{{"apply", dir, "-b", b.Address}, {"diff", dir, "--against", old, "--allow-data-loss"}}
			if c.says != "partitions cannot be removed" { // one directory does not tell what there is
				commands = append(commands, []string{"validate", dir})
			}
			for _, command := range commands {
				if out, _, err := try(t, nil, binary, command...); err == nil || !strings.Contains(out, c.says) {
					t.Errorf("kaas %s ended with %v:\n%s", command[0], err, out)
				}
			}
			if c.code == kerr.InvalidTopicException {
				request := kmsg.NewPtrMetadataRequest()
				request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &c.name}}, true
				response, err := request.RequestWith(t.Context(), b.Client(t))
				if must(t, err); response.Topics[0].ErrorCode == 0 {
					t.Error("the topic was created on first use")
				}
			}
			c.editFile(t, b, there)
		})
	}
	topics, err := admin.ListTopics(t.Context())
	if must(t, err); !slices.Equal(topics.Names(), []string{"there", "with.dot"}) || len(topics["there"].Partitions) != 3 {
		t.Errorf("the topics are %v", topics)
	}
}

// editFile makes the change in the broker's directory, and takes it back.
func (c topicChange) editFile(t *testing.T, b *harness.Broker, there string) {
	file := "other.yaml"
	if c.name == "there" {
		file = "kafkatopic-there.yaml"
	}
	edit := func(text string, says ...string) {
		temporary := filepath.Join(b.LogDir, "edit")
		must(t, errors.Join(os.WriteFile(temporary, []byte(text), 0o600), os.Rename(temporary, manifestPath(b, file))))
		eventually(t, time.Minute, func() error {
			content := strings.Join(strings.Fields(manifestOf(t, b, file)), " ")
			if slices.ContainsFunc(says, func(part string) bool { return !strings.Contains(content, part) }) {
				return fmt.Errorf("the file lacks %q: %s", says, content)
			}
			return nil
		})
	}
	edit(c.manifest(), "reason: "+c.reason, c.says)
	if c.name == "there" {
		edit(there, "reason: Reconciled")
		return
	}
	must(t, os.Remove(manifestPath(b, file)))
	eventually(t, time.Minute, func() error {
		if strings.Contains(run(t, nil, harness.Binary(t), "topics", "list", "-o", "yaml", "-b", b.Address), "name: other") {
			return errors.New("the refused resource is still there")
		}
		return nil
	})
}
