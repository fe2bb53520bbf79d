package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestManifestHasOnlyWhatItsAuthorWrites(t *testing.T) {
	t.Parallel()
	own, team := meta.NewKafkaTopic("a"), meta.NewKafkaTopic("b")
	own.Metadata = meta.ObjectMeta{
		Name: "a", Namespace: "kaas", UID: "u", ResourceVersion: "7", Generation: 2, CreationTimestamp: time.Now(),
		Annotations: map[string]string{"owner": "shop", meta.TopicIDAnnotation: "x", "kaas.io/created-by-set": "main"},
	}
	own.Spec.Config = map[string]any{"mirror.state": "following"}
	own.Status.PartitionCount = 3
	team.Metadata = meta.ObjectMeta{Name: "team/b", Namespace: "team"}
	team.Spec.TopicName = "b"
	var out strings.Builder
	s := &Session{Options: Options{Out: &out, Err: &out}}
	testutil.Must(t, s.printManifests([]meta.Object{team, own}))
	const head = "---\napiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata:\n"
	want := head + "  name: a\n  annotations:\n    owner: shop\nspec: {}\n" +
		head + "  name: b\n  namespace: team\nspec:\n  topicName: b\n"
	if out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}

func TestOverridesOfAnotherCluster(t *testing.T) {
	t.Parallel()
	var notices strings.Builder
	s := &Session{Options: Options{Err: &notices}}
	own, topic := kmsg.ConfigSourceDynamicTopicConfig.String(), ConfigResource{TopicConfigs, "t"}
	values, err := s.acceptedOverrides(topic, s.overrides(topic, []configEntry{
		{Name: "retention.ms", Value: new("5"), Source: own},
		{Name: "segment.ms", Value: new("5"), Source: kmsg.ConfigSourceDynamicDefaultBrokerConfig.String()},
		{Name: "vendor.key", Value: new("5"), Source: own},
		{Name: "vendor.token", Value: new("hunter2"), Source: own, Sensitive: true},
		{Name: "remote.storage.enable", Value: new("true"), Source: own},
	}), checkTopicValue)
	if got := fmt.Sprint(values, err); got != "map[retention.ms:5] <nil>" || strings.Count(notices.String(), "is left out") != 3 {
		t.Errorf("got %s and\n%s", got, &notices)
	}
	// Without its policy, the topic's records would expire.
	_, err = s.acceptedOverrides(topic, map[string]string{"cleanup.policy": "archive"}, checkTopicValue)
	if err == nil {
		t.Error("a cleanup policy was left out")
	}
}

func TestUnsetCompatibilityOfARegistryThatIgnoresNull(t *testing.T) {
	t.Parallel()
	got := against(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodDelete:
			t.Error("the subject's other settings were deleted")
		case r.URL.Path == "/config":
			fmt.Fprint(w, `{"compatibilityLevel":"BACKWARD"}`)
		default:
			fmt.Fprint(w, `{"compatibilityLevel":"NONE","normalize":true}`)
		}
	}, func(ctx context.Context, s *SchemaSession) error { return s.UnsetCompatibility(ctx, "s") })
	if !strings.Contains(got, "use --set instead") {
		t.Error(got)
	}
}
