import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs a clientJob of e2e/client_patterns_test.go.
 *
 * <p>usage: ClientPatterns BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS
 */
final class ClientPatterns {
    private static final Duration POLL = Duration.ofSeconds(1);

    private final String bootstrap;
    private final String action;
    private final String topic;
    private final String group;
    private final int records;
    private final double seconds;
    private final double began = now();
    private double first;
    private double busy;
    private int count;

    private ClientPatterns(String[] arguments) {
        bootstrap = arguments[0];
        action = arguments[1];
        topic = arguments[2];
        group = arguments[3];
        records = Integer.parseInt(arguments[4]);
        seconds = Double.parseDouble(arguments[5]);
    }

    public static void main(String[] arguments) throws InterruptedException {
        var job = new ClientPatterns(arguments);
        switch (job.action) {
            case "write" -> job.write();
            case "copy" -> job.copy();
            default -> job.consume();
        }
    }

    private static double now() {
        return System.nanoTime() / 1e9;
    }

    /** Counts n records, unless the job is over. */
    private boolean take(int n) {
        if (count == 0) {
            first = now();
        }
        if (count >= records || now() - first > seconds) {
            return false;
        }
        count += n;
        return true;
    }

    private void report() {
        System.out.println(count + " " + (first - began) + " " + (now() - first) + " " + busy);
    }

    private KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> settings) {
        var all = new HashMap<>(settings);
        all.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", group, "auto.offset.reset", "earliest"));
        var consumer = new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    private KafkaProducer<byte[], byte[]> producer(Map<String, Object> settings) {
        var all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private void write() {
        try (var producer = producer(Map.of())) {
            producer.partitionsFor(topic);
            var value = new byte[200];
            while (take(1)) {
                producer.send(new ProducerRecord<>(topic, Integer.toString(count).getBytes(), value), (_, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                });
            }
            producer.flush();
            report();
        }
    }

    private void consume() throws InterruptedException {
        try (var consumer = consumer(Map.of("enable.auto.commit", !action.equals("commit")))) {
            while (take(0)) {
                for (var record : consumer.poll(POLL)) {
                    if (!take(1)) {
                        break;
                    }
                    if (action.equals("commit")) {
                        var partition = new TopicPartition(topic, record.partition());
                        consumer.commitSync(Map.of(partition, new OffsetAndMetadata(record.offset() + 1)));
                    } else if (action.equals("slow")) {
                        double since = now();
                        Thread.sleep(2);
                        busy += now() - since;
                    }
                }
            }
            report();
        }
    }

    private void copy() {
        try (var producer = producer(Map.of("transactional.id", group));
             var consumer = consumer(Map.of(
                 "enable.auto.commit", false, "isolation.level", "read_committed", "max.poll.records", 100))) {
            producer.initTransactions();
            while (take(0)) {
                var polled = consumer.poll(POLL);
                if (polled.isEmpty() || !take(polled.count())) {
                    continue;
                }
                producer.beginTransaction();
                for (var record : polled) {
                    producer.send(new ProducerRecord<>(topic + "-copy", record.value()));
                }
                producer.sendOffsetsToTransaction(polled.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            }
            report();
        }
    }
}
