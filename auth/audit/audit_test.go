package audit

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

type doneSink chan struct{}

func (doneSink) Bytes(b *bufpool.Buf) { b.Release() }
func (s doneSink) Done()              { close(s) }
func (s doneSink) Drop()              { close(s) }
func (s doneSink) CloseConn(error)    { close(s) }

func (doneSink) IsFirst() bool { return true }

// logged serves one request and returns the log, whose level would hide ordinary lines.
func logged(t *testing.T, request kmsg.Request, response kmsg.Response) string {
	var out bytes.Buffer
	log := Start(slog.New(slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelError})), func(key string) bool { return key == "retention.ms" })
	api := log.Wrap([]codec.API{{Key: request.Key(), Name: kmsg.NameForKey(request.Key()), Class: codec.TwoPhase, Handle: func(r *codec.Request) {
		testutil.Must(t, r.Decode(kmsg.RequestForKey(r.Key)))
		r.Respond(response)
	}}})[0]
	request.SetVersion(min(1, request.MaxVersion()))
	body := request.AppendTo(nil)
	frame, sink := bufpool.Get(len(body)), make(doneSink)
	copy(frame.B, body)
	session := &codec.Session{Principal: "User:admin", RemoteHost: "192.0.2.1"}
	api.Handle(codec.NewRequest(&api, codec.Header{Key: api.Key, Version: request.GetVersion()}, frame.B, frame, session, sink, time.Now(), nil))
	<-sink
	log.Close()
	return out.String()
}

func TestChanges(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	for _, c := range []struct {
		request  kmsg.Request
		response kmsg.Response
		want     []string // a part of each line
	}{
		{&kmsg.DeleteGroupsRequest{Groups: []string{"a\n\"b", "c"}},
			&kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{{Group: "c", ErrorCode: kerr.NonEmptyGroup.Code}, {Group: "a\n\"b"}}},
			[]string{`"principal":"User:admin","host":"192.0.2.1","listener":"","clientId":"","request":"DeleteGroups","change":{"groups":"a\n\"b"},"result":"NONE"`, `"c"},"result":"NON_EMPTY_GROUP"`}},
		{&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ResourceName: "t", Principal: "User:a"}, {ResourceName: "t", Principal: "User:b"}}},
			&kmsg.CreateACLsResponse{Results: []kmsg.CreateACLsResponseResult{{ErrorCode: kerr.InvalidRequest.Code}, {}}},
			[]string{`"result":"INVALID_REQUEST"`, `"result":"NONE"`}},
		{&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{Configs: []kmsg.AlterConfigsRequestResourceConfig{
			{Name: "retention.ms", Value: new("5")}, {Name: "ssl.key.password", Value: new(secret)}}}}},
			&kmsg.AlterConfigsResponse{Resources: []kmsg.AlterConfigsResponseResource{{ErrorCode: kerr.InvalidConfig.Code, ErrorMessage: new(secret)}}},
			[]string{`[{"name":"retention.ms","value":"5"},{"name":"ssl.key.password","value":"[hidden]"}],"resourceName":"","resourceType":"UNKNOWN"},"validateOnly":true},"result":"INVALID_CONFIG"`}},
		{&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "a", Salt: []byte(secret), SaltedPassword: []byte(secret)}}},
			&kmsg.AlterUserSCRAMCredentialsResponse{Results: []kmsg.AlterUserSCRAMCredentialsResponseResult{{User: "a"}}},
			[]string{`"name":"a","salt":"[hidden]","saltedPassword":"[hidden]"}},"result":"NONE"`}},
		{&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "k", Value: math.NaN()}}}}},
			&kmsg.AlterClientQuotasResponse{Entries: []kmsg.AlterClientQuotasResponseEntry{{}}}, []string{`"key":"k","remove":false,"value":"NaN"`}},
		// An API that this package has never heard of is audited, without its strings.
		{&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: secret}}}, &kmsg.UpdateFeaturesResponse{}, []string{`"feature":"[hidden]"`}},
		{&kmsg.ListGroupsRequest{}, &kmsg.ListGroupsResponse{}, nil},
	} {
		out := logged(t, c.request, c.response)
		lines := strings.Split(out, "\n")
		if len(lines)-1 != len(c.want) || strings.Contains(out, secret) {
			t.Errorf("%T: want %d lines without the secret:\n%s", c.request, len(c.want), out)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(lines[i], want) {
				t.Errorf("%T: %s\nshould contain %s", c.request, lines[i], want)
			}
		}
	}
}

// blockedOutput takes nothing until open is closed.
type blockedOutput struct {
	open chan struct{}
	bytes.Buffer
}

func (o *blockedOutput) Write(p []byte) (int, error) {
	<-o.open
	return o.Buffer.Write(p)
}

func TestFloodOfDenialsNeverBlocksAndIsCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const denials = 20 * limits.AuditRefusalsPerSecond
		out := &blockedOutput{open: make(chan struct{})}
		log := Start(slog.New(slog.NewJSONHandler(out, nil)), nil)
		authorizer := auth.NewStandardAuthorizer(auth.EmptyDirectory(), nil, false)
		authorizer.OnDenial(log.Denied)
		for range denials {
			auth.Denied(authorizer, "Produce", "User:a", "192.0.2.1", auth.OperationWrite, auth.ResourceTopic, "t")
		}
		close(out.open)
		log.Close()
		written, leftOut := 0, 0
		for text := range strings.Lines(out.String()) {
			var line struct {
				Resource string
				LeftOut  int
			}
			testutil.Must(t, json.Unmarshal([]byte(text), &line))
			if leftOut += line.LeftOut; line.Resource == "Topic:LITERAL:t" {
				written++
			}
		}
		if written != limits.AuditRefusalsPerSecond || written+leftOut != denials {
			t.Errorf("of %d denials, %d were written and %d counted", denials, written, leftOut)
		}
	})
}
