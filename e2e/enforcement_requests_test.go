//go:build e2e

package e2e

import (
	"maps"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// enforcementRow describes the request of one API in TestEnforcementMatrix. The request has one
// element in each list, and the resource's name in each field that names a topic, a group or a
// transactional id.
type enforcementRow struct {
	// set has values for other fields, at any depth, by their names in kmsg. nil leaves a field empty.
	set fieldValues
	// variants are further requests, each with these values over set.
	variants []fieldValues
	// open says that the API has no authorization error: it needs no rights, or lists only what is allowed.
	open          bool
	minVersion    int16
	ownConnection bool // the request changes the connection's state
	onlyKaas      bool // Kafka serves the API only with a plug-in
}

type fieldValues map[string]any

// theTopicID stands for the id that the topic has on each broker.
const theTopicID = "id"

// shareMemberID is a UUID, as Kafka requires of a share consumer.
const shareMemberID = "AAAAAAAAAAAAAAAAAAAAQg"

var (
	aclFields    = fieldValues{"ResourceType": 2, "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3, "Principal": "User:nobody", "Host": "*"}
	configFields = fieldValues{"ResourceType": 2, "Name": "retention.ms", "Value": "1000"}
	allTopics    = []fieldValues{{"Topics": nil}}
	// A broker, its loggers, client metrics and a group.
	configVariants = []fieldValues{{"ResourceType": 4, "ResourceName": "1"}, {"ResourceType": 8, "ResourceName": "1", "Name": "root", "Value": "INFO"}, {"ResourceType": 16}, {"ResourceType": 32}}
)

var enforcementRows = map[kmsg.Key]enforcementRow{
	kmsg.Produce:                      {minVersion: 3, set: fieldValues{"Acks": -1, "TransactionID": nil, "Records": rawBatch(1, nil, "v")}, variants: []fieldValues{{"TransactionID": guardedName}}},
	kmsg.Fetch:                        {set: fieldValues{"ForgottenTopics": nil, "SessionEpoch": -1}, variants: []fieldValues{{"ReplicaID": 2}}},
	kmsg.ListOffsets:                  {set: fieldValues{"Timestamp": -1}},
	kmsg.Metadata:                     {set: fieldValues{"TopicID": nil, "AllowAutoTopicCreation": true, "IncludeClusterAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true}, variants: allTopics},
	kmsg.OffsetCommit:                 {},
	kmsg.OffsetFetch:                  {variants: allTopics},
	kmsg.FindCoordinator:              {variants: []fieldValues{{"CoordinatorType": 1}}},
	kmsg.JoinGroup:                    {set: fieldValues{"SessionTimeoutMillis": 10_000, "ProtocolType": "consumer", "Name": "range"}},
	kmsg.Heartbeat:                    {},
	kmsg.LeaveGroup:                   {},
	kmsg.SyncGroup:                    {set: fieldValues{"ProtocolType": "consumer", "Protocol": "range"}},
	kmsg.DescribeGroups:               {set: fieldValues{"IncludeAuthorizedOperations": true}},
	kmsg.ListGroups:                   {open: true},
	kmsg.SASLHandshake:                {open: true, minVersion: 1, ownConnection: true, set: fieldValues{"Mechanism": "SCRAM-SHA-512"}},
	kmsg.ApiVersions:                  {open: true, set: fieldValues{"ClientSoftwareName": "e2e", "ClientSoftwareVersion": "1"}},
	kmsg.CreateTopics:                 {set: fieldValues{"NumPartitions": 1, "ReplicationFactor": 1, "ReplicaAssignment": nil, "Configs": nil}},
	kmsg.DeleteTopics:                 {set: fieldValues{"TopicID": nil}, variants: []fieldValues{{"Topic": nil, "TopicID": theTopicID}}},
	kmsg.DeleteRecords:                {},
	kmsg.InitProducerID:               {set: fieldValues{"TransactionTimeoutMillis": 10_000}, variants: []fieldValues{{"TransactionalID": nil}}},
	kmsg.OffsetForLeaderEpoch:         {},
	kmsg.AddPartitionsToTxn:           {},
	kmsg.AddOffsetsToTxn:              {},
	kmsg.EndTxn:                       {},
	kmsg.WriteTxnMarkers:              {},
	kmsg.TxnOffsetCommit:              {},
	kmsg.DescribeACLs:                 {set: aclFields},
	kmsg.CreateACLs:                   {set: aclFields},
	kmsg.DeleteACLs:                   {set: aclFields},
	kmsg.DescribeConfigs:              {set: configFields, variants: configVariants},
	kmsg.AlterConfigs:                 {set: configFields, variants: configVariants},
	kmsg.AlterReplicaLogDirs:          {set: fieldValues{"Dir": "/missing"}},
	kmsg.DescribeLogDirs:              {variants: allTopics},
	kmsg.SASLAuthenticate:             {open: true, ownConnection: true},
	kmsg.CreatePartitions:             {set: fieldValues{"Count": 2, "Assignment": nil}},
	kmsg.DeleteGroups:                 {},
	kmsg.ElectLeaders:                 {variants: allTopics},
	kmsg.IncrementalAlterConfigs:      {set: configFields, variants: configVariants},
	kmsg.AlterPartitionAssignments:    {},
	kmsg.ListPartitionReassignments:   {variants: allTopics},
	kmsg.OffsetDelete:                 {},
	kmsg.DescribeClientQuotas:         {set: fieldValues{"EntityType": "user", "MatchType": 2}},
	kmsg.AlterClientQuotas:            {set: fieldValues{"Type": "user", "Name": "nobody", "Key": "producer_byte_rate", "Value": 1000}},
	kmsg.DescribeUserSCRAMCredentials: {set: fieldValues{"Name": "nobody"}}, // Kafka does not answer a denied request for all users
	kmsg.AlterUserSCRAMCredentials:    {set: fieldValues{"Name": "nobody", "Mechanism": 2, "Upsertions": nil}},
	kmsg.DescribeQuorum:               {},
	kmsg.DescribeCluster:              {open: true, set: fieldValues{"IncludeClusterAuthorizedOperations": true}},
	kmsg.DescribeProducers:            {},
	kmsg.DescribeTransactions:         {},
	kmsg.ListTransactions:             {open: true},
	kmsg.ConsumerGroupHeartbeat:       {set: fieldValues{"MemberID": "member", "RebalanceTimeoutMillis": 10_000}},
	kmsg.ConsumerGroupDescribe:        {set: fieldValues{"IncludeAuthorizedOperations": true}},
	kmsg.ListConfigResources:          {},
	kmsg.DescribeTopicPartitions:      {variants: allTopics},
	kmsg.GetTelemetrySubscriptions:    {open: true, onlyKaas: true},
	kmsg.PushTelemetry:                {open: true, onlyKaas: true},
	kmsg.ShareGroupHeartbeat:          {set: fieldValues{"MemberID": shareMemberID, "SubscribedTopicNames": guardedName}},
	kmsg.ShareGroupDescribe:           {set: fieldValues{"IncludeAuthorizedOperations": true}},
	kmsg.ShareFetch:                   {set: fieldValues{"MemberID": shareMemberID, "AcknowledgementBatches": nil, "ForgottenTopicsData": nil, "MaxRecords": 1}},
	kmsg.ShareAcknowledge:             {set: fieldValues{"MemberID": shareMemberID, "ShareSessionEpoch": 1, "AcknowledgeTypes": 1}},
	kmsg.StreamsGroupHeartbeat:        {set: fieldValues{"MemberID": "member", "MemberEpoch": 1}},
	kmsg.StreamsGroupDescribe:         {set: fieldValues{"IncludeAuthorizedOperations": true}},
	kmsg.DescribeShareGroupOffsets:    {variants: allTopics},
	kmsg.AlterShareGroupOffsets:       {},
	kmsg.DeleteShareGroupOffsets:      {},

	kmsg.StreamsGroupTopologyDescriptionUpdate: {set: fieldValues{"MemberID": "member"}},
}

var resourceNameFields = strings.Fields("Topic Topics TopicNames Group Groups GroupID GroupIDs TransactionalID TransactionalIDs ResourceName CoordinatorKey CoordinatorKeys")

func (row enforcementRow) request(key, version int16, variant fieldValues, resource string, topicID [16]byte) kmsg.Request {
	values := fieldValues{"TopicID": theTopicID, "Partitions": 0}
	for _, name := range resourceNameFields {
		values[name] = resource
	}
	maps.Copy(values, row.set)
	maps.Copy(values, variant)
	if values["TopicID"] == theTopicID {
		values["TopicID"] = topicID
	}
	request := kmsg.RequestForKey(key)
	values.fill(reflect.ValueOf(request).Elem())
	request.SetVersion(version)
	return request
}

func (values fieldValues) fill(message reflect.Value) {
	message.Addr().Interface().(interface{ Default() }).Default()
	for i := range message.NumField() {
		field := message.Field(i)
		value, given := values[message.Type().Field(i).Name]
		nested := field.Kind() == reflect.Slice && field.Type().Elem().Kind() == reflect.Struct
		if given && value == nil || !given && !nested {
			continue
		}
		if _, isBytes := value.([]byte); field.Kind() == reflect.Slice && !isBytes {
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
			field = field.Index(0)
		} else if field.Kind() == reflect.Pointer {
			field.Set(reflect.New(field.Type().Elem()))
			field = field.Elem()
		}
		if nested {
			values.fill(field)
		} else {
			field.Set(reflect.ValueOf(value).Convert(field.Type()))
		}
	}
}
