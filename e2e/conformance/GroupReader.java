import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Reads each partition of a topic, as the only member of a group, up to a record with the value LAST.
 * It prints "PARTITION OFFSET" for each record, commits what it has printed, and leaves the group.
 *
 * <p>usage: GroupReader BOOTSTRAP GROUP PROTOCOL TOPIC PARTITIONS LAST
 */
final class GroupReader {
    private GroupReader() { }

    public static void main(String[] arguments) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", arguments[0]);
        properties.put("group.id", arguments[1]);
        properties.put("group.protocol", arguments[2]);
        properties.put("enable.auto.commit", false);
        properties.put("auto.offset.reset", "earliest");
        int partitions = Integer.parseInt(arguments[4]);
        Map<TopicPartition, OffsetAndMetadata> finished = new HashMap<>();
        try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(arguments[3]));
            while (finished.size() < partitions) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                    TopicPartition partition = new TopicPartition(record.topic(), record.partition());
                    if (finished.containsKey(partition)) {
                        continue;
                    }
                    System.out.println(record.partition() + " " + record.offset());
                    if (arguments[5].equals(record.value())) {
                        finished.put(partition, new OffsetAndMetadata(record.offset() + 1, record.leaderEpoch(), ""));
                    }
                }
            }
            consumer.commitSync(finished);
        }
    }
}
