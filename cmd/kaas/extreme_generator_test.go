package main

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// site is one value inside a message.
type site struct {
	path  string
	value reflect.Value
}

// sitesOf lists the strings, numbers, bytes and lists in v; a list comes after what is in it.
func sitesOf(v reflect.Value, path string) (sites []site) {
	switch {
	case v.Type() == reflect.TypeFor[kmsg.Tags](), path == ".Version":
		return nil
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			sites = append(sites, sitesOf(v.Field(i), path+"."+v.Type().Field(i).Name)...)
		}
		return sites
	case v.Kind() == reflect.Pointer && v.Type().Elem().Kind() == reflect.Struct && !v.IsNil():
		return sitesOf(v.Elem(), path)
	case isList(v):
		for i := range v.Len() {
			sites = append(sites, sitesOf(v.Index(i), path)...)
		}
	}
	return append(sites, site{path, v})
}

func isList(v reflect.Value) bool {
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8
}

// validValues are values that exist on the broker, by the name of a field or by "API.field". kmsg
// names fields alike in all requests, so a new API finds most of its values here.
func (f *fixture) validValues(consumerProtocol bool) map[string]any {
	group, member, generation := f.classicGroup, f.classicID, f.generation
	if consumerProtocol {
		group, member, generation = f.consumerGroup, f.consumerID, f.consumerEpoch
	}
	return map[string]any{
		"Topic": f.topic, "TopicNames": f.topic, "SubscribedTopicNames": f.topic, "TopicID": f.topicID, "ResourceName": f.topic,
		"Group": group, "Groups": group, "CoordinatorKey": group, "CoordinatorKeys": group, "MemberID": member, "Generation": generation, "MemberEpoch": generation,
		"TransactionalID": f.transactionalID, "TransactionalIDs": f.transactionalID, "ProducerID": f.producerID, "ProducerEpoch": f.producerEpoch,
		"TimeoutMillis": 5_000, "SessionTimeoutMillis": 10_000, "RebalanceTimeoutMillis": 100, "TransactionTimeoutMillis": 600_000,
		"ProtocolType": "consumer", "Protocol": "range", "JoinGroup.Name": "range", "JoinGroup.Metadata": f.subscription(0),
		"SubscribedTopicRegex": "topic-1", "TransactionalIDPattern": "txn.*", "StateFilters": "Ongoing", "StatesFilter": "Stable", "TypesFilter": "classic",
		"Acks": -1, "Records": testutil.SampleBatch(), "MaxBytes": 1 << 20, "PartitionMaxBytes": 1 << 20, "ReplicaID": -1, "CurrentLeaderEpoch": -1,
		"CreateTopics.Topic": "new-" + f.topic, "NumPartitions": -1, "ReplicationFactor": -1, "Count": 2, "Replicas": 1, "ResponsePartitionLimit": 100,
		"ResourceType": 2, "ResourceTypes": 2, "Name": "retention.ms", "Value": "86400000", "ConfigNames": "retention.ms",
		"ResourcePatternType": 3, "Principal": "User:alice", "Host": "*", "Operation": 3, "PermissionType": 3,
		"DeleteACLs.ResourceName": nil, "DescribeACLs.ResourceName": nil, "DeleteTopics.TopicID": nil, "Metadata.TopicID": nil,
		"DescribeUserSCRAMCredentials.Name": "alice", "AlterUserSCRAMCredentials.Name": "alice", "AlterUserSCRAMCredentials.Deletions": nil,
		"AlterUserSCRAMCredentials.Mechanism": 2, "Iterations": 4096, "Salt": []byte("salt"), "SaltedPassword": make([]byte, 64),
		"EntityType": "user", "Match": "alice", "Type": "user", "Key": "producer_byte_rate", "ClientSoftwareName": "test", "ClientSoftwareVersion": "1",
		"GroupID": f.shareGroup, "GroupIDs": f.shareGroup, "AlterShareGroupOffsets.GroupID": "empty-" + f.shareGroup, "DeleteShareGroupOffsets.GroupID": "empty-" + f.shareGroup,
		"ShareGroupHeartbeat.MemberID": shareMemberID, "ShareFetch.MemberID": shareMemberID, "ShareAcknowledge.MemberID": shareMemberID, "ShareGroupHeartbeat.MemberEpoch": f.shareEpoch,
		"ShareSessionEpoch": 1, "MaxRecords": 5, "BatchSize": 5, "AcknowledgeTypes": 1, "ShareFetch.ForgottenTopicsData": nil,
		// A join, since only that has a topology.
		"StreamsGroupHeartbeat.Group": f.streamsGroup, "StreamsGroupDescribe.Groups": f.streamsGroup, "StreamsGroupHeartbeat.MemberID": "second", "StreamsGroupHeartbeat.MemberEpoch": 0,
		"Topology": true, "UserEndpoint": true, "SubtopologyID": "0", "ProcessID": "process", "SourceTopics": f.topic, "SourceTopicRegex": nil, "RepartitionSinkTopics": nil, "RepartitionSourceTopics": nil,
		"StateChangelogTopics": nil, "ActiveTasks": emptyList{}, "StandbyTasks": emptyList{}, "WarmupTasks": emptyList{},
	}
}

// emptyList is the value of a list that has no element and is not null.
type emptyList struct{}

// validRequest has one element in each list and names what exists.
func validRequest(key, version int16, values map[string]any) kmsg.Request {
	request := kmsg.RequestForKey(key)
	fillValid(reflect.ValueOf(request).Elem(), kmsg.NameForKey(key), "", values)
	request.SetVersion(version)
	return request
}

func fillValid(v reflect.Value, api, name string, values map[string]any) {
	value, known := values[api+"."+name]
	if !known {
		value, known = values[name]
	}
	switch {
	case known && value == nil, v.Type() == reflect.TypeFor[kmsg.Tags]():
	case v.Kind() == reflect.Struct:
		if defaulter, ok := v.Addr().Interface().(interface{ Default() }); ok {
			defaulter.Default()
		}
		for i := range v.NumField() {
			fillValid(v.Field(i), api, v.Type().Field(i).Name, values)
		}
	case known && reflect.TypeOf(value) == reflect.TypeFor[emptyList]():
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case isList(v):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillValid(v.Index(0), api, name, values)
	case v.Kind() == reflect.Pointer && known:
		v.Set(reflect.New(v.Type().Elem()))
		fillValid(v.Elem(), api, name, values)
	case known && (v.Kind() == reflect.ValueOf(value).Kind() || v.CanInt() && reflect.ValueOf(value).CanInt()):
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	}
}

// generator makes valid requests extreme.
type generator struct {
	*rand.Rand
	// repeats are the lengths that a list may get.
	repeats []int
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// extremeBodyBytes bounds the requests that the generator makes.
const extremeBodyBytes = 4 << 20

// distort changes up to four places of the request that its version has, and describes them.
func (g *generator) distort(request kmsg.Request) (changes []string) {
	sites := sitesOf(reflect.ValueOf(request).Elem(), "")
	var chosen []int
	wanted := 1 + g.IntN(4)
	for _, i := range g.Perm(len(sites)) {
		if len(chosen) < wanted && g.isEncoded(request, sites[i].value) {
			chosen = append(chosen, i)
		}
	}
	slices.Sort(chosen) // a list is repeated after what is in it was changed
	for _, i := range chosen {
		changes = append(changes, sites[i].path+": "+g.change(request, sites[i].value))
	}
	return changes
}

func (g *generator) isEncoded(request kmsg.Request, v reflect.Value) bool {
	original, before := reflect.ValueOf(v.Interface()), request.AppendTo(nil)
	defer v.Set(original)
	if isList(v) {
		v.SetZero()
	} else {
		g.change(request, v)
	}
	return !bytes.Equal(before, request.AppendTo(nil))
}

func (g *generator) change(request kmsg.Request, v reflect.Value) string {
	switch {
	case isList(v):
		return g.repeat(request, v)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return g.change(request, v.Elem())
	case v.Kind() == reflect.String:
		v.SetString(g.text())
		return fmt.Sprintf("%d bytes of %.16q", v.Len(), v.String())
	case v.Kind() == reflect.Slice:
		v.SetBytes(bytes.Repeat([]byte{pick[byte](g, 0, 0x7f, 0xff)}, pick(g, 0, 3, 70_000, 1_100_000)))
		return fmt.Sprint(v.Len(), " bytes")
	case v.Kind() == reflect.Bool:
		v.SetBool(!v.Bool())
	case v.CanInt():
		most := int64(1)<<(v.Type().Bits()-1) - 1
		v.SetInt(pick(g, most, most-1, -most-1, -2, -1, 0, 1, 4, 16, 32))
	case v.CanFloat():
		v.SetFloat(pick(g, math.MaxFloat64, math.Inf(1), math.NaN(), math.SmallestNonzeroFloat64, -1))
	default:
		v.SetZero()
	}
	return fmt.Sprint(v.Interface())
}

// text is mostly as long as a string may be: a longer one does not get past the decoder.
func (g *generator) text() string {
	n := pick(g, 0, 249, 5_000, limits.GroupMemberIDPrefixBytes, limits.StringBytes, limits.StringBytes)
	unit := pick(g, "x", "x", "x", "\x00\n", "\xff", "é", "a,", `(?i)[B-\x{1e942}]`, "a{0,999}", `\pL|`)
	return strings.Repeat(unit, n/len(unit))
}

// repeat fills a list with copies of its element, or with elements whose names differ.
func (g *generator) repeat(request kmsg.Request, list reflect.Value) string {
	if list.Len() == 0 {
		return "empty"
	}
	element, with := list.Index(0), len(request.AppendTo(nil))
	list.SetZero()
	elementBytes := max(with-len(request.AppendTo(nil)), 1)
	n, distinct := min(pick(g, g.repeats...), extremeBodyBytes/(elementBytes+8)), g.IntN(3) == 0
	if distinct && n > 20 {
		// Thousands of valid changes are slow because they are carried out.
		if only := reflect.ValueOf(request).Elem().FieldByName("ValidateOnly"); only.IsValid() && g.isEncoded(request, only) {
			only.SetBool(true)
		} else if strings.HasPrefix(kmsg.NameForKey(request.Key()), "Create") {
			n = 20
		}
	}
	list.Set(reflect.MakeSlice(list.Type(), n, n))
	for i := range n {
		list.Index(i).Set(element)
		if distinct && i > 0 {
			makeDistinct(list.Index(i), i)
		}
	}
	return fmt.Sprintf("%d elements, distinct %v", n, distinct)
}

// makeDistinct makes an element differ from its copies by its first string, or else by its first field.
func makeDistinct(v reflect.Value, i int) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint(i, v.String()[min(v.Len(), 7):]))
	case v.CanInt():
		v.SetInt(int64(i))
	case v.Kind() == reflect.Struct:
		for j := range v.NumField() {
			if v.Field(j).Kind() == reflect.String {
				makeDistinct(v.Field(j), i)
				return
			}
		}
		makeDistinct(v.Field(0), i)
	}
}
