import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.GetTelemetrySubscriptionsRequestData;
import org.apache.kafka.common.message.GetTelemetrySubscriptionsResponseData;
import org.apache.kafka.common.message.IncrementalAlterConfigsRequestData;
import org.apache.kafka.common.message.PushTelemetryRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/** Client metrics, KIP-714. */
final class TelemetryCases {
    private static final String PREFIX = "org.apache.kafka.conformance.";

    private final Cases cases;

    TelemetryCases(Cases cases) {
        this.cases = cases;
    }

    void register(Map<ApiKeys, Cases.Case> into) {
        into.put(ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS, this::subscriptions);
        into.put(ApiKeys.PUSH_TELEMETRY, this::push);
    }

    /** Subscribes to PREFIX, and returns what a new client instance is told then. */
    private GetTelemetrySubscriptionsResponseData subscribe(Wire wire, short version) throws IOException {
        var resource = new IncrementalAlterConfigsRequestData.AlterConfigsResource().setResourceType(ConfigResource.Type.CLIENT_METRICS.id())
            .setResourceName("conformance");
        resource.configs().add(new IncrementalAlterConfigsRequestData.AlterableConfig().setName("metrics").setValue(PREFIX));
        var request = new IncrementalAlterConfigsRequestData();
        request.resources().add(resource);
        wire.exchange(ApiKeys.INCREMENTAL_ALTER_CONFIGS, cases.best(ApiKeys.INCREMENTAL_ALTER_CONFIGS), request).ok();
        return Cases.until("the subscription", (GetTelemetrySubscriptionsResponseData last) ->
                wire.exchange(ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS, version, new GetTelemetrySubscriptionsRequestData()).ok().as(),
            answer -> answer.requestedMetrics().equals(List.of(PREFIX)));
    }

    private void subscriptions(Wire wire, short version) throws IOException {
        GetTelemetrySubscriptionsResponseData answer = subscribe(wire, version);
        Cases.check(!answer.clientInstanceId().equals(Uuid.ZERO_UUID), "a new instance id", answer);
        Cases.check(answer.pushIntervalMs() == 300_000 && answer.telemetryMaxBytes() == 1 << 20, "the default interval and size", answer);
        wire.exchange(ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS, version,
            new GetTelemetrySubscriptionsRequestData().setClientInstanceId(answer.clientInstanceId())).fails(Errors.THROTTLING_QUOTA_EXCEEDED);
    }

    private PushTelemetryRequestData pushRequest(Wire wire) throws IOException {
        GetTelemetrySubscriptionsResponseData subscribed = subscribe(wire, cases.best(ApiKeys.GET_TELEMETRY_SUBSCRIPTIONS));
        return new PushTelemetryRequestData().setClientInstanceId(subscribed.clientInstanceId()).setSubscriptionId(subscribed.subscriptionId())
            .setMetrics(ByteBuffer.allocate(0));
    }

    private void push(Wire wire, short version) throws IOException {
        PushTelemetryRequestData request = pushRequest(wire);
        wire.exchange(ApiKeys.PUSH_TELEMETRY, version, request).ok();
        wire.exchange(ApiKeys.PUSH_TELEMETRY, version, request).fails(Errors.THROTTLING_QUOTA_EXCEEDED);
        request = pushRequest(wire);
        wire.exchange(ApiKeys.PUSH_TELEMETRY, version, request.setSubscriptionId(request.subscriptionId() + 1)).fails(Errors.UNKNOWN_SUBSCRIPTION_ID);
        wire.exchange(ApiKeys.PUSH_TELEMETRY, version, pushRequest(wire).setCompressionType((byte) 9)).fails(Errors.UNSUPPORTED_COMPRESSION_TYPE);
        wire.exchange(ApiKeys.PUSH_TELEMETRY, version, pushRequest(wire).setMetrics(ByteBuffer.allocate((1 << 20) + 1))).fails(Errors.TELEMETRY_TOO_LARGE);
    }
}
