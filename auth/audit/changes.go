package audit

import (
	"log/slog"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/codec/extension"
	"kaas/internal/limits"
)

// exempt lists the APIs that are not admin changes.
var exempt = map[kmsg.Key]bool{
	// What producers and consumers send.
	kmsg.Produce: true, kmsg.Fetch: true, kmsg.ListOffsets: true, kmsg.Metadata: true, kmsg.OffsetForLeaderEpoch: true,
	kmsg.ApiVersions: true, kmsg.SASLHandshake: true, kmsg.SASLAuthenticate: true, kmsg.FindCoordinator: true,
	kmsg.OffsetCommit: true, kmsg.OffsetFetch: true, kmsg.JoinGroup: true, kmsg.Heartbeat: true, kmsg.LeaveGroup: true,
	kmsg.SyncGroup: true, kmsg.ConsumerGroupHeartbeat: true, kmsg.InitProducerID: true, kmsg.AddPartitionsToTxn: true,
	kmsg.AddOffsetsToTxn: true, kmsg.EndTxn: true, kmsg.TxnOffsetCommit: true,
	kmsg.GetTelemetrySubscriptions: true, kmsg.PushTelemetry: true, kmsg.ShareGroupHeartbeat: true, kmsg.ShareFetch: true,
	kmsg.ShareAcknowledge: true, kmsg.StreamsGroupHeartbeat: true, kmsg.StreamsGroupTopologyDescriptionUpdate: true,
	// What only reads.
	kmsg.DescribeGroups: true, kmsg.ListGroups: true, kmsg.DescribeACLs: true, kmsg.DescribeConfigs: true, kmsg.DescribeLogDirs: true,
	kmsg.ListPartitionReassignments: true, kmsg.DescribeClientQuotas: true, kmsg.DescribeUserSCRAMCredentials: true,
	kmsg.DescribeCluster: true, kmsg.DescribeProducers: true, kmsg.DescribeTransactions: true, kmsg.ListTransactions: true,
	kmsg.ConsumerGroupDescribe: true, kmsg.ListConfigResources: true, kmsg.DescribeTopicPartitions: true, kmsg.DescribeQuorum: true,
	kmsg.ShareGroupDescribe: true, kmsg.DescribeShareGroupOffsets: true, kmsg.StreamsGroupDescribe: true,
}

// Wrap changes the handlers of all APIs that are not exempt, so that their requests are logged.
func (l *Log) Wrap(apis []codec.API) []codec.API {
	for i := range apis {
		if l == nil || exempt[kmsg.Key(apis[i].Key)] {
			continue
		}
		handle := apis[i].Handle
		apis[i].Handle = func(r *codec.Request) {
			r.Record(&recorder{Sink: r.Sink, log: l, mayBlock: r.API.Class == codec.Pool, caller: []slog.Attr{
				slog.String("principal", clip(r.Session.Principal)), slog.String("host", r.Session.RemoteHost),
				slog.String("listener", r.Session.Listener), slog.String("clientId", clip(string(r.ClientID))), slog.String("request", r.API.Name),
			}})
			handle(r)
		}
	}
	return apis
}

// resultUnknown is the result of a request whose connection was closed instead of a response.
const resultUnknown = "NO_RESPONSE"

// recorder follows one request. It belongs to whoever owns the request.
type recorder struct {
	codec.Sink
	log      *Log
	mayBlock bool
	caller   []slog.Attr

	request reflect.Value // the decoded struct
	entries []entry
	// validateOnly is set for a request whose struct has no such field.
	validateOnly bool
}

// ValidateOnly implements codec.Recorder.
func (r *recorder) ValidateOnly() { r.validateOnly = true }

// Decoded implements codec.Recorder. It lists the entries at once, because handlers may reorder them.
func (r *recorder) Decoded(request kmsg.Request) {
	r.request = reflect.ValueOf(request).Elem()
	if alter, ok := request.(*kmsg.IncrementalAlterConfigsRequest); ok && len(alter.Resources) == 0 {
		if _, found := extension.WriteResources.In(&alter.UnknownTags); found {
			return // the handler of that call logs each of its changes
		}
	}
	r.entries = entriesOf(r.request)
}

// Responding implements codec.Recorder.
func (r *recorder) Responding(response kmsg.Response) {
	setResults(r.entries, reflect.ValueOf(response).Elem())
}

// Done implements codec.Sink.
func (r *recorder) Done() { r.finish(r.Sink.Done) }

// CloseConn implements codec.Sink.
func (r *recorder) CloseConn(err error) { r.finish(func() { r.Sink.CloseConn(err) }) }

// finish logs the request and then calls respond. Holding the response back slows down a client
// whose changes come faster than the log takes them.
func (r *recorder) finish(respond func()) {
	changed := false
	for i := range r.entries {
		changed = changed || !r.entries[i].failed
	}
	if !changed {
		r.eachLine(r.log.admit, r.log.enqueue)
		respond()
		return
	}
	write := func() {
		r.eachLine(func() bool { return true }, r.log.write)
		respond()
	}
	if r.mayBlock {
		write()
	} else {
		go write()
	}
}

func (r *recorder) eachLine(admit func() bool, emit func(slog.Record)) {
	failed := 0
	for i := range r.entries {
		e := &r.entries[i]
		if e.failed {
			if failed++; failed > limits.AuditFailedEntries {
				r.log.overflow.Add(1)
				continue
			}
		}
		if admit() {
			line, change := newLine("change", r.caller...), describeEntry(r.request, e, r.log.publicConfig)
			if r.validateOnly {
				change["validateOnly"] = true
			}
			line.AddAttrs(slog.Any("change", change), slog.String("result", e.result))
			emit(line)
		}
	}
}

// Change logs a change that was not made by an admin request. result is the name of a Kafka error, or NONE.
func (l *Log) Change(principal, host, listener, request string, change map[string]any, result string) {
	if l != nil {
		l.write(changeLine(principal, host, listener, request, change, result))
	}
}

// RefusedChange is Change for an attempt that has changed nothing. Such lines are limited as denials are.
func (l *Log) RefusedChange(principal, host, listener, request string, change map[string]any, result string) {
	if l != nil && l.admit() {
		l.enqueue(changeLine(principal, host, listener, request, change, result))
	}
}

func changeLine(principal, host, listener, request string, change map[string]any, result string) slog.Record {
	for key, value := range change {
		if text, ok := value.(string); ok {
			change[key] = clip(text)
		}
	}
	return newLine("change", slog.String("principal", clip(principal)), slog.String("host", host), slog.String("listener", listener),
		slog.String("request", request), slog.Any("change", change), slog.String("result", result))
}
