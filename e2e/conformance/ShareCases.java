import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.AlterShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.AlterShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DeleteShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsRequestData;
import org.apache.kafka.common.message.DescribeShareGroupOffsetsResponseData;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareAcknowledgeResponseData;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.message.ShareFetchResponseData;
import org.apache.kafka.common.message.ShareGroupDescribeRequestData;
import org.apache.kafka.common.message.ShareGroupDescribeResponseData;
import org.apache.kafka.common.message.ShareGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ShareGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;

/** Share groups: membership, fetches, acknowledgements and start offsets. */
final class ShareCases {
    private static final byte ACCEPT = 1;
    private static final byte RELEASE = 2;
    private static final byte RENEW = 4;

    /** A group at offset 0 of a topic of the same name, which has one batch of two records. */
    private record Queue(String name, Uuid topicId, String member) { }

    private final Cases cases;

    ShareCases(Cases cases) {
        this.cases = cases;
    }

    void register(Map<ApiKeys, Cases.Case> into) {
        into.put(ApiKeys.SHARE_GROUP_HEARTBEAT, this::heartbeat);
        into.put(ApiKeys.SHARE_GROUP_DESCRIBE, this::describe);
        into.put(ApiKeys.SHARE_FETCH, this::fetch);
        into.put(ApiKeys.SHARE_ACKNOWLEDGE, this::acknowledge);
        into.put(ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS, this::describeOffsets);
        into.put(ApiKeys.ALTER_SHARE_GROUP_OFFSETS, this::alterOffsets);
        into.put(ApiKeys.DELETE_SHARE_GROUP_OFFSETS, this::deleteOffsets);
    }

    private Queue queue(Wire wire) throws IOException {
        String name = cases.fresh("share");
        Queue queue = new Queue(name, cases.createTopic(wire, name, 1), Uuid.randomUuid().toString());
        DataCases.produce(cases, wire, cases.best(ApiKeys.PRODUCE), name, queue.topicId(), 0, DataCases.plainRecords(0)).ok();
        alter(wire, cases.best(ApiKeys.ALTER_SHARE_GROUP_OFFSETS), name, name, 0).ok();
        return queue;
    }

    private static Wire.Reply alter(Wire wire, short version, String group, String topic, long offset) throws IOException {
        AlterShareGroupOffsetsRequestData request = new AlterShareGroupOffsetsRequestData().setGroupId(group);
        request.topics().add(new AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestTopic().setTopicName(topic)
            .setPartitions(List.of(new AlterShareGroupOffsetsRequestData.AlterShareGroupOffsetsRequestPartition().setStartOffset(offset))));
        return wire.exchange(ApiKeys.ALTER_SHARE_GROUP_OFFSETS, version, request);
    }

    private static Wire.Reply beat(Wire wire, short version, Queue queue, int epoch) throws IOException {
        return wire.exchange(ApiKeys.SHARE_GROUP_HEARTBEAT, version, new ShareGroupHeartbeatRequestData().setGroupId(queue.name())
            .setMemberId(queue.member()).setMemberEpoch(epoch).setSubscribedTopicNames(epoch == 0 ? List.of(queue.name()) : null));
    }

    /** Joins, and returns the first answer with partitions. */
    private static ShareGroupHeartbeatResponseData join(Wire wire, short version, Queue queue) throws IOException {
        return Cases.until("an assignment", (ShareGroupHeartbeatResponseData last) -> beat(wire, version, queue, last == null ? 0 : last.memberEpoch()).ok().as(),
            answer -> answer.assignment() != null && !answer.assignment().topicPartitions().isEmpty());
    }

    private void heartbeat(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        ShareGroupHeartbeatResponseData answer = join(wire, version, queue);
        var assigned = answer.assignment().topicPartitions().get(0);
        Cases.check(assigned.topicId().equals(queue.topicId()) && assigned.partitions().equals(List.of(0)), "the topic's partition", answer);
        Cases.check(queue.member().equals(answer.memberId()) && answer.heartbeatIntervalMs() == 5_000, "the member and its interval", answer);
        beat(wire, version, queue, answer.memberEpoch() + 1).fails(Errors.FENCED_MEMBER_EPOCH);
        beat(wire, version, queue, -1).ok();
        beat(wire, version, queue, answer.memberEpoch()).fails(Errors.UNKNOWN_MEMBER_ID);
    }

    private void describe(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        join(wire, cases.best(ApiKeys.SHARE_GROUP_HEARTBEAT), queue);
        ShareGroupDescribeResponseData answer = wire.exchange(ApiKeys.SHARE_GROUP_DESCRIBE, version,
            new ShareGroupDescribeRequestData().setGroupIds(List.of(queue.name())).setIncludeAuthorizedOperations(true)).ok().as();
        var group = answer.groups().get(0);
        Cases.check(group.groupState().equals("Stable") && group.assignorName().equals("simple") && group.authorizedOperations() > 0, "a stable group", answer);
        Cases.check(group.members().size() == 1 && group.members().get(0).assignment().topicPartitions().get(0).topicName().equals(queue.name()),
            "one member with its assignment", answer);
        beat(wire, cases.best(ApiKeys.SHARE_GROUP_HEARTBEAT), queue, -1).ok();
        wire.exchange(ApiKeys.SHARE_GROUP_DESCRIBE, version,
            new ShareGroupDescribeRequestData().setGroupIds(List.of(cases.fresh("no-such-group")))).fails(Errors.GROUP_ID_NOT_FOUND);
    }

    /** With types, the request acknowledges both records. */
    private static ShareFetchRequestData fetchRequest(Queue queue, Uuid topicId, int epoch, Byte... types) {
        var partition = new ShareFetchRequestData.FetchPartition();
        if (types.length > 0) {
            partition.acknowledgementBatches().add(new ShareFetchRequestData.AcknowledgementBatch().setLastOffset(1).setAcknowledgeTypes(List.of(types)));
        }
        var topic = new ShareFetchRequestData.FetchTopic().setTopicId(topicId);
        topic.partitions().add(partition);
        ShareFetchRequestData request = new ShareFetchRequestData().setGroupId(queue.name()).setMemberId(queue.member()).setShareSessionEpoch(epoch)
            .setMaxWaitMs(Cases.TIMEOUT_MS).setMinBytes(1).setMaxRecords(10).setBatchSize(10);
        request.topics().add(topic);
        return request;
    }

    private static void mustAcquire(Wire wire, short version, ShareFetchRequestData request, long first, long last, int count) throws IOException {
        ShareFetchResponseData answer = wire.exchange(ApiKeys.SHARE_FETCH, version, request).ok().as();
        var partition = answer.responses().iterator().next().partitions().get(0);
        Cases.check(partition.acknowledgeErrorCode() == 0 && answer.acquisitionLockTimeoutMs() == 30_000, "no error, and the default lock", answer);
        Cases.check(partition.acquiredRecords().equals(List.of(new ShareFetchResponseData.AcquiredRecords().setFirstOffset(first).setLastOffset(last)
            .setDeliveryCount((short) count))), "delivery " + count + " of the offsets " + first + " to " + last, answer);
        var batch = ((MemoryRecords) partition.records()).batches().iterator().next();
        Cases.check(batch.isValid() && batch.lastOffset() == 1, "the whole batch", batch);
    }

    private void fetch(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        wire.exchange(ApiKeys.SHARE_FETCH, version, fetchRequest(queue, queue.topicId(), 1)).fails(Errors.SHARE_SESSION_NOT_FOUND);
        mustAcquire(wire, version, fetchRequest(queue, queue.topicId(), 0), 0, 1, 1);
        mustAcquire(wire, version, fetchRequest(queue, queue.topicId(), 1, ACCEPT, RELEASE), 1, 1, 2);
        wire.exchange(ApiKeys.SHARE_FETCH, version, fetchRequest(queue, queue.topicId(), 7)).fails(Errors.INVALID_SHARE_SESSION_EPOCH);
        wire.exchange(ApiKeys.SHARE_FETCH, version, fetchRequest(queue, Cases.UNKNOWN_ID, 0).setMaxWaitMs(0)).fails(Errors.UNKNOWN_TOPIC_ID);
        if (version >= 2) {
            queue = queue(wire);
            mustAcquire(wire, version, fetchRequest(queue, queue.topicId(), 0).setShareAcquireMode((byte) 1).setMaxRecords(1), 0, 0, 1);
        }
    }

    private static Wire.Reply ack(Wire wire, short version, Queue queue, int epoch, long offset, byte type) throws IOException {
        var partition = new ShareAcknowledgeRequestData.AcknowledgePartition();
        partition.acknowledgementBatches().add(new ShareAcknowledgeRequestData.AcknowledgementBatch().setFirstOffset(offset).setLastOffset(offset)
            .setAcknowledgeTypes(List.of(type)));
        var topic = new ShareAcknowledgeRequestData.AcknowledgeTopic().setTopicId(queue.topicId());
        topic.partitions().add(partition);
        ShareAcknowledgeRequestData request = new ShareAcknowledgeRequestData().setGroupId(queue.name()).setMemberId(queue.member())
            .setShareSessionEpoch(epoch).setIsRenewAck(type == RENEW);
        request.topics().add(topic);
        return wire.exchange(ApiKeys.SHARE_ACKNOWLEDGE, version, request);
    }

    private void acknowledge(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        ack(wire, version, queue, 0, 1, ACCEPT).fails(Errors.INVALID_SHARE_SESSION_EPOCH);
        mustAcquire(wire, cases.best(ApiKeys.SHARE_FETCH), fetchRequest(queue, queue.topicId(), 0), 0, 1, 1);
        ack(wire, version, queue, 1, 1, ACCEPT).ok();
        ack(wire, version, queue, 2, 1, ACCEPT).fails(Errors.INVALID_RECORD_STATE);
        if (version >= 2) {
            ShareAcknowledgeResponseData answer = ack(wire, version, queue, 3, 0, RENEW).ok().as();
            Cases.check(answer.acquisitionLockTimeoutMs() == 30_000, "the default lock", answer);
        }
        ack(wire, version, queue, -1, 0, ACCEPT).ok();
        ack(wire, version, queue, 4, 0, ACCEPT).fails(Errors.SHARE_SESSION_NOT_FOUND);
    }

    private static List<DescribeShareGroupOffsetsResponseData.DescribeShareGroupOffsetsResponseTopic> offsets(Wire wire, short version, String group)
        throws IOException {
        DescribeShareGroupOffsetsResponseData answer = wire.exchange(ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS, version, new DescribeShareGroupOffsetsRequestData()
            .setGroups(List.of(new DescribeShareGroupOffsetsRequestData.DescribeShareGroupOffsetsRequestGroup().setGroupId(group).setTopics(null)))).ok().as();
        return answer.groups().get(0).topics();
    }

    private void describeOffsets(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        var topics = offsets(wire, version, queue.name());
        Cases.check(topics.size() == 1 && topics.get(0).topicId().equals(queue.topicId()), "the group's topic", topics);
        var partition = topics.get(0).partitions().get(0);
        Cases.check(partition.startOffset() == 0 && (version < 1 || partition.lag() == 2), "the start offset and the lag", topics);
    }

    private void alterOffsets(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        AlterShareGroupOffsetsResponseData answer = alter(wire, version, queue.name(), queue.name(), 1).ok().as();
        Cases.check(answer.responses().find(queue.name()).topicId().equals(queue.topicId()), "the topic's id", answer);
        alter(wire, version, queue.name(), Cases.MISSING, 1).fails(Errors.UNKNOWN_TOPIC_OR_PARTITION);
        mustAcquire(wire, cases.best(ApiKeys.SHARE_FETCH), fetchRequest(queue, queue.topicId(), 0), 1, 1, 1);
        join(wire, cases.best(ApiKeys.SHARE_GROUP_HEARTBEAT), queue);
        alter(wire, version, queue.name(), queue.name(), 0).fails(Errors.NON_EMPTY_GROUP);
        beat(wire, cases.best(ApiKeys.SHARE_GROUP_HEARTBEAT), queue, -1).ok();
    }

    private void deleteOffsets(Wire wire, short version) throws IOException {
        Queue queue = queue(wire);
        DeleteShareGroupOffsetsRequestData request = new DeleteShareGroupOffsetsRequestData().setGroupId(queue.name())
            .setTopics(List.of(new DeleteShareGroupOffsetsRequestData.DeleteShareGroupOffsetsRequestTopic().setTopicName(queue.name())));
        DeleteShareGroupOffsetsResponseData answer = wire.exchange(ApiKeys.DELETE_SHARE_GROUP_OFFSETS, version, request).ok().as();
        Cases.check(answer.responses().size() == 1 && answer.responses().get(0).topicId().equals(queue.topicId()), "the topic's id", answer);
        var topics = offsets(wire, cases.best(ApiKeys.DESCRIBE_SHARE_GROUP_OFFSETS), queue.name());
        Cases.check(topics.isEmpty(), "no offsets are left", topics);
        wire.exchange(ApiKeys.DELETE_SHARE_GROUP_OFFSETS, version, request.setGroupId(cases.fresh("no-such-group"))).fails(Errors.GROUP_ID_NOT_FOUND);
    }
}
