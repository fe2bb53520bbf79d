import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.MetricsReporter;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.server.telemetry.ClientTelemetryExporter;
import org.apache.kafka.server.telemetry.ClientTelemetryExporterProvider;

/** Writes three records, and then keeps a producer and a consumer open until it is killed. Arguments: address, topic. */
public class ClientMetrics {
    public static void main(String[] arguments) throws Exception {
        String address = arguments[0], topic = arguments[1];
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", address, "client.id", "app-java-producer"),
            new StringSerializer(), new StringSerializer());
        for (int i = 0; i < 3; i++) {
            producer.send(new ProducerRecord<>(topic, "value")).get();
        }
        var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", address, "client.id", "app-java-consumer",
            "group.id", "readers", "auto.offset.reset", "earliest"), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            consumer.poll(Duration.ofMillis(100));
        }
    }

    /** Apache Kafka serves the telemetry requests only with a plug-in. This one discards what is pushed. */
    public static class Discard implements MetricsReporter, ClientTelemetryExporterProvider {
        @Override public ClientTelemetryExporter clientTelemetryExporter() { return (context, payload) -> { }; }
        @Override public void configure(Map<String, ?> configs) { }
        @Override public void init(List<KafkaMetric> metrics) { }
        @Override public void metricChange(KafkaMetric metric) { }
        @Override public void metricRemoval(KafkaMetric metric) { }
        @Override public void close() { }
    }
}
