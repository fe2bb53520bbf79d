package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func startQuotaServer(t *testing.T, dir string, settings ...string) *Server {
	t.Helper()
	return mustStart(t, loadConfig(t, append(settings, "log.dirs="+dir)...))
}

// callAs uses a new connection, so that an earlier throttle does not delay the request.
func callAs(t *testing.T, s *Server, clientID string, request kmsg.Request) kmsg.Response {
	t.Helper()
	response, err := tryCallAs(s, clientID, request)
	testutil.Must(t, err)
	return response
}

func tryCallAs(s *Server, clientID string, request kmsg.Request) (kmsg.Response, error) {
	conn, err := net.Dial("tcp", s.Addr("PLAINTEXT").String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, err
	}
	body := make([]byte, int(size[1])<<16|int(size[2])<<8|int(size[3]))
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}
	response, headerBytes := request.ResponseKind(), 4
	if response.IsFlexible() {
		headerBytes++
	}
	return response, response.ReadFrom(body[headerBytes:])
}

func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// setQuota takes an entity such as "user=alice client-id", where a type without a name is the
// default. A value of 0 removes the key.
func setQuota(t *testing.T, s *Server, entity, key string, value float64) {
	t.Helper()
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}}}
	for _, text := range strings.Fields(entity) {
		entityType, name, named := strings.Cut(text, "=")
		part := kmsg.AlterClientQuotasRequestEntryEntity{Type: entityType}
		if named {
			part.Name = &name
		}
		entry.Entity = append(entry.Entity, part)
	}
	response := callAs(t, s, "admin", &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
	if result := response.(*kmsg.AlterClientQuotasResponse).Entries[0]; result.ErrorCode != 0 {
		t.Fatalf("%s: %v: %s", entity, kerr.ErrorForCode(result.ErrorCode), *result.ErrorMessage)
	}
}

func mustHaveResources(t *testing.T, s *Server, kind meta.Kind, want int) {
	t.Helper()
	if objects, _, err := s.resources.List(t.Context(), kind); err != nil || len(objects) != want {
		t.Errorf("%d resources of kind %s, want %d: %v", len(objects), kind, want, err)
	}
}

func TestEveryQuotaEntityThrottlesWithoutLogins(t *testing.T) {
	t.Parallel()
	s := startQuotaServer(t, t.TempDir(), "admin.compatibility=kafka", "auto.create.topics.enable=false")
	throttled := func(clientID string) bool {
		request := &kmsg.ProduceRequest{Version: 7, Acks: 1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 5000)}}},
		}}
		return callAs(t, s, clientID, request).(*kmsg.ProduceResponse).ThrottleMillis > 0
	}
	for _, entity := range []string{
		"user=ANONYMOUS client-id=app", "user=ANONYMOUS client-id", "user=ANONYMOUS",
		"user client-id=app", "user client-id", "user", "client-id=app", "client-id",
	} {
		setQuota(t, s, entity, "producer_byte_rate", 2000)
		setQuota(t, s, entity, "producer_byte_rate", 1000)
		if app, other := throttled("app"), throttled("other"); !app || other == strings.HasSuffix(entity, "=app") {
			t.Errorf("%s: app is throttled: %v, other: %v", entity, app, other)
		}
		if setQuota(t, s, entity, "producer_byte_rate", 0); throttled("app") {
			t.Errorf("%s: throttled after the removal", entity)
		}
	}
	mustHaveResources(t, s, meta.KindQuota, 0)
	mustHaveResources(t, s, meta.KindUser, 0)
}

func TestIPQuotaDelaysConnections(t *testing.T) {
	t.Parallel()
	for _, entity := range []string{"ip=127.0.0.1", "ip"} {
		t.Run(entity, func(t *testing.T) {
			t.Parallel()
			s := startQuotaServer(t, t.TempDir())
			setQuota(t, s, entity, "connection_creation_rate", 1)
			// The quota refuses one of these, unless they take nearly a second each.
			began := time.Now()
			var err error
			served := 0
			for ; served < 100; served++ {
				if _, err = tryCallAs(s, "app", &kmsg.ApiVersionsRequest{}); err != nil {
					break
				}
			}
			if refused := s.network.Stats().RefusedByRate; served == 0 || refused != 1 || !isClosedByPeer(err) {
				t.Fatalf("%d connections were served and %d refused for their rate: %v", served, refused, err)
			}
			// The close is delayed until the quota has room for one more than its burst.
			if took := time.Since(began); took < time.Second {
				t.Errorf("the refused connection was closed after %v", took)
			}
		})
	}
}

func TestQuotasAreDescribedAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := startQuotaServer(t, dir, "admin.compatibility=kafka")
	for _, entity := range []string{"user=alice", "user", "user=alice client-id=a/b", "client-id", "client-id=<default>"} {
		setQuota(t, s, entity, "consumer_byte_rate", 1<<60)
	}
	setQuota(t, s, "ip=0::9", "connection_creation_rate", 9)
	testutil.Must(t, s.Shutdown(t.Context()))
	s = startQuotaServer(t, dir)
	type filter = []kmsg.DescribeClientQuotasRequestComponent
	anyUser := filter{{EntityType: "user", MatchType: kmsg.QuotasMatchTypeAny}}
	for _, c := range []struct {
		filter filter
		strict bool
		want   string
	}{
		{nil, false, "[client-id=<default>] [client-id] [ip=::9] [user] [user=alice] [user=alice client-id=a/b]"},
		{nil, true, ""},
		{anyUser, false, "[user] [user=alice] [user=alice client-id=a/b]"},
		{anyUser, true, "[user] [user=alice]"},
		{filter{{EntityType: "client-id", MatchType: kmsg.QuotasMatchTypeDefault}}, false, "[client-id]"},
		{filter{{EntityType: "client-id", Match: new("")}}, false, ""},
		{filter{{EntityType: "client-id", Match: new("a/b")}}, false, "[user=alice client-id=a/b]"},
		{filter{{EntityType: "client-id", Match: new("a/b")}}, true, ""},
		{filter{{EntityType: "ip", Match: new("0::9")}}, true, "[ip=0::9]"},
	} {
		var got []string
		response := callAs(t, s, "admin", &kmsg.DescribeClientQuotasRequest{Components: c.filter, Strict: c.strict})
		for _, entry := range response.(*kmsg.DescribeClientQuotasResponse).Entries {
			var parts []string
			for _, part := range entry.Entity {
				if part.Name != nil {
					part.Type += "=" + *part.Name
				}
				parts = append(parts, part.Type)
			}
			if got = append(got, fmt.Sprint(parts)); entry.Values[0].Value != 1<<60 && entry.Values[0].Value != 9 {
				t.Errorf("%v has %v", parts, entry.Values)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestControllerMutationRate(t *testing.T) {
	t.Parallel()
	s := startQuotaServer(t, t.TempDir())
	setQuota(t, s, "client-id=app", "controller_mutation_rate", 0.001)
	const timeoutMs = 30_000
	create := func(version int16, topic string, validateOnly bool) (int16, int32) {
		r := callAs(t, s, "app", &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: timeoutMs, ValidateOnly: validateOnly,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}}).(*kmsg.CreateTopicsResponse)
		return r.Topics[0].ErrorCode, r.ThrottleMillis
	}
	grow := func(version int16) (int16, int32) {
		r := callAs(t, s, "app", &kmsg.CreatePartitionsRequest{Version: version, TimeoutMillis: timeoutMs,
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 2}}}).(*kmsg.CreatePartitionsResponse)
		return r.Topics[0].ErrorCode, r.ThrottleMillis
	}
	remove := func(version int16) (int16, int32) {
		r := callAs(t, s, "app", &kmsg.DeleteTopicsRequest{Version: version, TimeoutMillis: timeoutMs, TopicNames: []string{"a"}}).(*kmsg.DeleteTopicsResponse)
		return r.Topics[0].ErrorCode, r.ThrottleMillis
	}
	expect := func(wantCode int16, wantThrottle bool) func(int16, int32) {
		return func(code int16, throttleMs int32) {
			t.Helper()
			if code != wantCode || throttleMs > 0 != wantThrottle {
				t.Errorf("%v with a throttle of %d ms", kerr.ErrorForCode(code), throttleMs)
			}
		}
	}
	accepted, refused, delayed := expect(0, false), expect(kerr.ThrottlingQuotaExceeded.Code, true), expect(0, true)
	accepted(create(6, "a", true))
	accepted(create(6, "a", false)) // it overdraws the quota
	refused(create(6, "b", false))
	refused(grow(3))
	refused(remove(5))
	delayed(create(5, "b", false))
	delayed(grow(2))
	delayed(remove(4))
}
