import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.StreamsGroupDescribeRequestData;
import org.apache.kafka.common.message.StreamsGroupDescribeResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.message.StreamsGroupTopologyDescriptionUpdateRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** The streams protocol of KIP-1071. A group has one member, whose id is the group's. */
final class StreamsCases {
    private final Cases cases;

    StreamsCases(Cases cases) {
        this.cases = cases;
    }

    void register(Map<ApiKeys, Cases.Case> into) {
        into.put(ApiKeys.STREAMS_GROUP_HEARTBEAT, this::heartbeat);
        into.put(ApiKeys.STREAMS_GROUP_DESCRIBE, this::describe);
        into.put(ApiKeys.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, this::updateDescription);
    }

    private static Wire.Reply beat(Wire wire, short version, String group, int epoch) throws IOException {
        var request = new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId(group).setMemberEpoch(epoch);
        if (epoch == 0) {
            var subtopology = new StreamsGroupHeartbeatRequestData.Subtopology().setSubtopologyId("0").setSourceTopics(List.of(Cases.TOPIC))
                .setStateChangelogTopics(List.of(new StreamsGroupHeartbeatRequestData.TopicInfo().setName(group + "-changelog")));
            request.setRebalanceTimeoutMs(Cases.TIMEOUT_MS).setProcessId(Uuid.randomUuid().toString())
                .setTopology(new StreamsGroupHeartbeatRequestData.Topology().setSubtopologies(List.of(subtopology)))
                .setActiveTasks(List.of()).setStandbyTasks(List.of()).setWarmupTasks(List.of())
                .setUserEndpoint(new StreamsGroupHeartbeatRequestData.Endpoint().setHost("app.test").setPort(8080));
        }
        return wire.exchange(ApiKeys.STREAMS_GROUP_HEARTBEAT, version, request);
    }

    /** Joins, and returns the first answer with tasks. Those need the changelog topic, which the broker creates. */
    private static StreamsGroupHeartbeatResponseData join(Wire wire, short version, String group) throws IOException {
        return Cases.until("tasks", (StreamsGroupHeartbeatResponseData last) -> beat(wire, version, group, last == null ? 0 : last.memberEpoch()).ok().as(),
            answer -> answer.activeTasks() != null && !answer.activeTasks().isEmpty());
    }

    private void heartbeat(Wire wire, short version) throws IOException {
        String group = cases.fresh("streams");
        StreamsGroupHeartbeatResponseData answer = join(wire, version, group);
        Cases.check(answer.activeTasks().get(0).partitions().size() == 2 && answer.standbyTasks().isEmpty(), "a task for each partition", answer);
        Cases.check(answer.heartbeatIntervalMs() == 5_000 && (answer.status() == null || answer.status().isEmpty()), "the interval, and no status", answer);
        beat(wire, version, group, answer.memberEpoch() + 1).fails(Errors.FENCED_MEMBER_EPOCH);
        beat(wire, version, group, -1).ok();
        beat(wire, version, group, answer.memberEpoch()).fails(Errors.UNKNOWN_MEMBER_ID);
    }

    private void describe(Wire wire, short version) throws IOException {
        String id = cases.fresh("streams");
        join(wire, cases.best(ApiKeys.STREAMS_GROUP_HEARTBEAT), id);
        StreamsGroupDescribeResponseData answer = wire.exchange(ApiKeys.STREAMS_GROUP_DESCRIBE, version, new StreamsGroupDescribeRequestData()
            .setGroupIds(List.of(id)).setIncludeAuthorizedOperations(true).setIncludeTopologyDescription(version >= 1)).ok().as();
        var group = answer.groups().get(0);
        Cases.check(group.groupState().equals("Stable") && group.authorizedOperations() > 0, "a stable group", answer);
        Cases.check(group.topology().subtopologies().get(0).stateChangelogTopics().get(0).partitions() == 2, "a changelog partition for each task", answer);
        Cases.check(group.members().size() == 1 && group.members().get(0).userEndpoint().port() == 8080, "one member with its endpoint", answer);
        beat(wire, cases.best(ApiKeys.STREAMS_GROUP_HEARTBEAT), id, -1).ok();
        wire.exchange(ApiKeys.STREAMS_GROUP_DESCRIBE, version,
            new StreamsGroupDescribeRequestData().setGroupIds(List.of(cases.fresh("no-such-group")))).fails(Errors.GROUP_ID_NOT_FOUND);
    }

    /** Kafka stores descriptions only with a plug-in. */
    private void updateDescription(Wire wire, short version) throws IOException {
        wire.exchange(ApiKeys.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, version,
            new StreamsGroupTopologyDescriptionUpdateRequestData().setGroupId(cases.fresh("streams")).setMemberId("member")).fails(Errors.UNSUPPORTED_VERSION);
    }
}
