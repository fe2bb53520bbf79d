import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs the jobs of TestShareConsumers, all at once: {@code ShareClients < jobs.json}. A record's key says how to
 * acknowledge it. The output maps each topic to its outcome.
 */
public class ShareClients {
    private final JsonNode job;
    private final List<String> deliveries = new ArrayList<>();
    /** When each record that is being renewed was first polled, by offset and delivery count. */
    private final Map<String, Long> renewedSince = new HashMap<>();
    private int largestPoll;

    private ShareClients(JsonNode job) {
        this.job = job;
    }

    public static void main(String[] none) throws Exception {
        ObjectMapper json = new ObjectMapper();
        Map<String, Object> outcomes = new ConcurrentHashMap<>();
        List<Thread> threads = new ArrayList<>();
        for (JsonNode job : json.readTree(System.in)) {
            threads.add(new Thread(() -> outcomes.put(job.get("topic").asText(), new ShareClients(job).run())));
        }
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
        System.out.println(json.writeValueAsString(outcomes));
    }

    private Map<String, Object> run() {
        String error = "";
        try {
            consume();
        } catch (Exception e) {
            error = e + ", caused by " + e.getCause();
        }
        return Map.of("deliveries", deliveries, "largestPoll", largestPoll, "error", error);
    }

    private void consume() throws Exception {
        Map<String, Object> config = new HashMap<>();
        JsonNode properties = job.get("properties");
        properties.fieldNames().forEachRemaining(key -> config.put(key, properties.get(key).asText()));
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            List<Exception> failures = new ArrayList<>();
            consumer.setAcknowledgementCommitCallback((offsets, failure) -> {
                if (failure != null) {
                    failures.add(failure);
                }
            });
            consumer.subscribe(List.of(job.get("topic").asText()));
            long deadline = System.nanoTime() + Duration.ofMinutes(1).toNanos();
            while (deliveries.size() < job.get("deliveries").asInt() && failures.isEmpty()) {
                if (System.nanoTime() > deadline) {
                    throw new TimeoutException();
                }
                var records = consumer.poll(Duration.ofMillis(100));
                largestPoll = Math.max(largestPoll, records.count());
                for (var record : records) {
                    AcknowledgeType type = choose(record);
                    if (job.get("explicit").asBoolean()) {
                        consumer.acknowledge(record, type);
                    }
                    if (type != AcknowledgeType.RENEW) {
                        deliveries.add(name(record) + " " + record.value());
                    }
                }
            }
            consumer.commitSync().values().forEach(failure -> failure.ifPresent(failures::add));
            if (!failures.isEmpty()) {
                throw failures.get(0);
            }
        }
    }

    private static String name(ConsumerRecord<String, String> record) {
        return record.offset() + " " + record.deliveryCount().orElseThrow();
    }

    private AcknowledgeType choose(ConsumerRecord<String, String> record) throws InterruptedException {
        return switch (record.key()) {
            case "release" -> record.deliveryCount().orElseThrow() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
            case "poison" -> AcknowledgeType.RELEASE;
            case "reject" -> AcknowledgeType.REJECT;
            case "renew" -> {
                Thread.sleep(100); // the work that takes longer than the lock
                long now = System.nanoTime();
                long heldMs = (now - renewedSince.computeIfAbsent(name(record), first -> now)) / 1_000_000;
                yield heldMs < job.get("renewMs").asLong() ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            }
            default -> AcknowledgeType.ACCEPT;
        };
    }
}
