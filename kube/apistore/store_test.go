package apistore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

var home = scope{namespace: "home", others: []string{"shop"}}

func decodeTopic(t *testing.T, metadata, rest string) *item {
	t.Helper()
	decoded, err := home.decode(meta.KindTopic, fmt.Appendf(nil, `{"metadata":{%s}%s}`, metadata, rest))
	testutil.Must(t, err)
	return decoded
}

func version(t *testing.T, name, uid string, resourceVersion int) *item {
	return decodeTopic(t, fmt.Sprintf(`"namespace":"home","name":%q,"uid":%q,"resourceVersion":"%d"`, name, uid, resourceVersion), "")
}

const someMetadata = `"namespace":"home","name":"a","uid":"u","resourceVersion":"1"`

func TestStatusesOfTheAPIServer(t *testing.T) {
	denied := errors.New("denied")
	named := func(kind, name string) *metav1.StatusDetails { return &metav1.StatusDetails{Kind: kind, Name: name} }
	for _, c := range []struct {
		status metav1.Status
		want   error
	}{
		{metav1.Status{Code: 403, Message: `kafkatopics.kaas.io is forbidden: User "u" cannot create resource "kafkatopics"`}, meta.ErrForbidden},
		{metav1.Status{Code: 401}, meta.ErrForbidden},
		{metav1.Status{Code: 403, Message: `kafkatopics.kaas.io "a" is forbidden: exceeded quota: q`}, denied},
		{metav1.Status{Code: 400, Message: `admission webhook "w" denied the request: no`}, denied},
		{metav1.Status{Code: 403, Message: `admission webhook "w" denied the request: User "u" cannot do that`}, denied},
		{metav1.Status{Code: 422, Message: `ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no`}, denied},
		{metav1.Status{Code: 500, Message: `failed calling webhook "w"`}, meta.ErrUnavailable},
		{metav1.Status{Code: 403, Message: `unable to create new content in namespace home because it is being terminated`}, meta.ErrUnavailable},
		{metav1.Status{Code: 404, Details: named("kafkatopics", "a")}, meta.ErrNotFound},
		{metav1.Status{Code: 404, Details: named("namespaces", "a")}, meta.ErrUnavailable},
		{metav1.Status{Code: 404}, meta.ErrUnavailable}, // no CRD
		{metav1.Status{Code: 409, Reason: metav1.StatusReasonAlreadyExists}, meta.ErrAlreadyExists},
		{metav1.Status{Code: 409, Reason: metav1.StatusReasonConflict}, meta.ErrConflict},
		{metav1.Status{Code: 422}, meta.ErrInvalid},
		{metav1.Status{Code: 429}, meta.ErrUnavailable},
	} {
		err := translateStatus(location{meta.KindTopic, "home", "a"}, c.status)
		if policy, ok := errors.AsType[*meta.DeniedError](err); ok && policy.Message == c.status.Message {
			err = denied
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%d %s: got %q, want %q", c.status.Code, c.status.Message, err, c.want)
		}
	}
}

func TestNames(t *testing.T) {
	for name, valid := range map[string]bool{"a": true, "shop/a": true, "other/a": false, "../a": false, "shop/a/status": false, "/a": false, "": false} {
		if _, err := home.locate(meta.KindTopic, name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
	everywhere := scope{namespace: "home", others: []string{"*"}}
	for _, kind := range []meta.Kind{meta.KindBrokerConfig, meta.KindGroupConfig, meta.KindClientMetrics, meta.KindSecret} {
		if _, err := everywhere.locate(kind, "shop/a"); err == nil {
			t.Errorf("a %s of another namespace is accepted", kind)
		}
	}
	long := location{kind: meta.KindTopic, name: strings.Repeat("a", 199) + "." + strings.Repeat("b", 49)}
	blue, green := scope{cluster: "blue"}.preferredName(long), scope{cluster: "green"}.preferredName(long)
	if !meta.IsResourceName(blue) || blue == green {
		t.Errorf("names for a long topic: %s and %s", blue, green)
	}
}

func TestUndecodableFields(t *testing.T) {
	id := meta.NewUUID()
	status := fmt.Sprintf(`,"status":{"topicId":%q,"topicName":"A","partitionCount":2}`, id)
	good := decodeTopic(t, someMetadata, `,"spec":{"partitions":"many","topicName":"A"}`+status)
	topic := good.object.(*meta.KafkaTopic)
	if _, inForce := topic.InForce(); !inForce || topic.Spec.TopicName != "A" || topic.Spec.Partitions != nil || len(topic.Spec.Unresolved) != 1 {
		t.Errorf("with a bad spec: %+v", topic)
	}
	c := newKindCache(meta.KindTopic, []string{"home"})
	c.apply("home", good, false)
	c.apply("home", decodeTopic(t, `"namespace":"home","name":"a","uid":"u","resourceVersion":"2"`, `,"status":{"topicId":7}`), false)
	if got := c.lookup("a").(*meta.KafkaTopic); got.Status.TopicID != id || got.Metadata.ResourceVersion != "2" {
		t.Errorf("with a bad status: %+v", got)
	}
}

func TestStrimziAnnotationsPauseTheSpec(t *testing.T) {
	for annotation, want := range map[string]int{`"strimzi.io/managed":"False"`: 1, `"strimzi.io/managed":"true"`: 0, `"strimzi.io/pause-reconciliation":"true"`: 1} {
		topic := decodeTopic(t, someMetadata+`,"annotations":{`+annotation+`}`, "").object.(*meta.KafkaTopic)
		if len(topic.Spec.Unresolved) != want {
			t.Errorf("%s: %q", annotation, topic.Spec.Unresolved)
		}
	}
}

func TestUpdateSendsOnlyTheDifference(t *testing.T) {
	current := decodeTopic(t, someMetadata+`,"annotations":{"a":"1"}`, `,"spec":{"partitions":1,"config":{"flush.ms":1,"segment.ms":2}}`).object.(*meta.KafkaTopic)
	wanted := current.Copy()
	wanted.Metadata.Annotations, wanted.Spec.Unresolved = nil, []string{"never written"}
	wanted.Spec.Config = map[string]any{"segment.ms": 2, "retention.ms": json.Number("9223372036854775807")}
	patch, err := updatePatch(current, wanted)
	testutil.Must(t, err)
	if want := `{"metadata":{"annotations":{"a":null},"resourceVersion":"1"},"spec":{"config":{"flush.ms":null,"retention.ms":9223372036854775807}}}`; string(patch) != want {
		t.Errorf("got %s", patch)
	}
}

func TestNewListBecomesEvents(t *testing.T) {
	c := newKindCache(meta.KindTopic, []string{"home", "shop"})
	c.apply("shop", decodeTopic(t, `"namespace":"shop","name":"deleted","resourceVersion":"1"`, ""), false)
	c.replace("home", []*item{version(t, "same", "1", 1), version(t, "changed", "2", 2), version(t, "deleted", "3", 3), version(t, "again", "4", 4)}, nil, "4")
	_, _, revision := c.snapshot()
	c.replace("home", []*item{version(t, "same", "1", 1), version(t, "changed", "2", 5), version(t, "again", "5", 6), version(t, "new", "6", 7)}, nil, "8")
	changes, _, _ := c.changesAfter(revision)
	var got []string
	for _, change := range changes {
		got = append(got, fmt.Sprint(change.eventType, " ", change.object.Meta().Name, " ", change.object.Meta().UID))
	}
	if want := []string{"Deleted deleted 3", "Modified changed 2", "Deleted again 4", "Added again 5", "Added new 6"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestListWaitsForWhatTheStoreHasSeen(t *testing.T) {
	c := newKindCache(meta.KindTopic, []string{"home"})
	wantWaiting := func(when string, want bool) {
		t.Helper()
		if changed, err := c.check(c.expectations()); err != nil || (changed != nil) != want {
			t.Errorf("%s: waiting is %v, error %v", when, changed != nil, err)
		}
	}
	wantWaiting("before the first list", true)
	c.replace("home", nil, nil, "1")
	c.setState("home", true, nil)
	wantWaiting("after it", false)

	a := version(t, "a", "u", 2)
	c.expectVersion("home", "2")
	wantWaiting("after a write", true)
	c.apply("home", a, false)
	wantWaiting("after its event", false)
	c.expectGone(a.object.Meta())
	wantWaiting("after a deletion", true)
	c.apply("home", version(t, "a", "u", 3), true)
	wantWaiting("after its event", false)

	c.expectVersion("home", "100")
	c.beginList("home")
	c.replace("home", nil, nil, "50")
	c.setState("home", true, nil)
	wantWaiting("after a restore of etcd", false)

	c.setState("home", false, &readError{errors.New("refused")})
	if err := c.awaitCurrent(t.Context(), nil); !errors.Is(err, meta.ErrUnavailable) {
		t.Errorf("after a failure: %v", err)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	c := newKindCache(meta.KindTopic, []string{"home"})
	for i := range 3 {
		large := version(t, "a", "u", i+1)
		large.size = kubernetesHistoryBytes / 2
		c.apply("home", large, false)
	}
	for revision, want := range []bool{false, true, true, true, false} {
		if _, _, remembered := c.changesAfter(uint64(revision)); remembered != want {
			t.Errorf("revision %d: remembered is %v", revision, remembered)
		}
	}
}

func TestBatchEndsAfterATimeout(t *testing.T) {
	sent := make(chan struct{}, 1000)
	errs := inParallel(cap(sent), func(int) error {
		sent <- struct{}{}
		return translate(t.Context(), location{}, context.DeadlineExceeded)
	})
	if len(sent) > kubernetesParallelWrites || slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, meta.ErrUnavailable) }) {
		t.Errorf("%d writes were sent; the last error is %v", len(sent), errs[len(errs)-1])
	}
}

func TestPrincipalIsTheSameInEveryNamespace(t *testing.T) {
	for spec, want := range map[string]string{
		`{"authentication":{"type":"tls"}}`:                        "CN=billing",
		`{"authentication":{"type":"tls-external"}}`:               "CN=billing",
		`{"authentication":{"type":"tls"},"userName":"CN=b,O=us"}`: "CN=b,O=us",
		`{"authentication":{"type":"scram-sha-512"}}`:              "billing",
	} {
		for _, namespace := range []string{"home", "shop"} {
			const format = `{"metadata":{"namespace":%q,"name":"billing","resourceVersion":"1"},"spec":%s}`
			decoded, err := home.decode(meta.KindUser, fmt.Appendf(nil, format, namespace, spec))
			testutil.Must(t, err)
			if got := decoded.object.KafkaName(); got != want {
				t.Errorf("%s in the namespace %s is %q, want %q", spec, namespace, got, want)
			}
		}
	}
}
