import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs until it is killed, or until the library reports an error that ends an application.
 *
 * <p>In the role "produce" it sends rising numbers, and prints those that are acknowledged. In the
 * roles "classic" and "consumer" it is a member with that protocol, and prints the offsets that it
 * reads. "uncommitted" is "consumer" without commits.
 *
 * <p>usage: RunningClient BOOTSTRAP TOPIC ROLE GROUP
 */
final class RunningClient {
    private RunningClient() { }

    public static void main(String[] arguments) throws InterruptedException {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        // As the mirroring guide advises: a classic consumer can hang after REBOOTSTRAP_REQUIRED.
        properties.put("metadata.cluster.check.enable", false);
        if (arguments[2].equals("produce")) {
            produce(properties, arguments[1]);
        } else {
            consume(properties, arguments[1], arguments[2], arguments[3]);
        }
    }

    private static void produce(Properties properties, String topic) throws InterruptedException {
        try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; ; n++) {
                try {
                    producer.send(new ProducerRecord<>(topic, String.valueOf(n))).get();
                    System.out.println(n);
                } catch (ExecutionException e) {
                    System.err.println(e);
                }
                Thread.sleep(100);
            }
        }
    }

    private static void consume(Properties properties, String topic, String role, String group) {
        properties.put("group.id", group);
        properties.put("group.protocol", role.equals("classic") ? "classic" : "consumer");
        properties.put("enable.auto.commit", !role.equals("uncommitted"));
        properties.put("auto.commit.interval.ms", 500);
        properties.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> System.out.println(record.offset()));
            }
        }
    }
}
