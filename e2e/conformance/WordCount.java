import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * The word count of Kafka Streams' own introduction, exactly once: lines come in, and for each word of them its new
 * count goes out. Without a cache each count of a word is one record, so what is lost or counted twice can be seen.
 *
 * <p>usage: WordCount BOOTSTRAP APPLICATION STATE-DIRECTORY INPUT OUTPUT [KEY=VALUE ...]; it runs until it is killed.
 * With application.server, GET /WORD there answers with the word's active port, its standby ports and the local count.
 */
final class WordCount {
    private WordCount() { }

    public static void main(String[] arguments) throws InterruptedException, IOException {
        Properties properties = new Properties();
        properties.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        properties.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[1]);
        properties.put(StreamsConfig.STATE_DIR_CONFIG, arguments[2]);
        properties.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        properties.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 2);
        properties.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        properties.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        // A program that was killed is missed after this time, and its open transaction ends.
        properties.put(StreamsConfig.consumerPrefix("session.timeout.ms"), 6_000);
        properties.put(StreamsConfig.consumerPrefix("heartbeat.interval.ms"), 1_000);
        properties.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
        properties.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 5_000);
        properties.put(StreamsConfig.RECONNECT_BACKOFF_MAX_MS_CONFIG, 200);
        for (String setting : Arrays.copyOfRange(arguments, 5, arguments.length)) {
            properties.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
        }
        if ("streams".equals(properties.get(StreamsConfig.GROUP_PROTOCOL_CONFIG))) { // the broker has these
            properties.remove(StreamsConfig.consumerPrefix("session.timeout.ms"));
            properties.remove(StreamsConfig.consumerPrefix("heartbeat.interval.ms"));
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(arguments[3])
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word, Grouped.as("words"))
            .count(Materialized.as("counts"))
            .toStream()
            .to(arguments[4], Produced.with(Serdes.String(), Serdes.Long()));
        KafkaStreams streams = new KafkaStreams(builder.build(properties), properties);
        streams.setUncaughtExceptionHandler(failure -> {
            System.err.println("a thread is replaced after " + failure);
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
        if (properties.get(StreamsConfig.APPLICATION_SERVER_CONFIG) instanceof String endpoint) {
            serveQueries(streams, HostInfo.buildFromEndpoint(endpoint));
        }
        Thread.currentThread().join();
    }

    private static void serveQueries(KafkaStreams streams, HostInfo own) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(own.host(), own.port()), 0);
        server.createContext("/", exchange -> {
            String answer;
            try {
                answer = query(streams, exchange.getRequestURI().getPath().substring(1));
            } catch (RuntimeException failure) { // during a rebalance
                answer = failure.toString();
            }
            exchange.sendResponseHeaders(200, 0);
            exchange.getResponseBody().write(answer.getBytes(StandardCharsets.UTF_8));
            exchange.close();
        });
        server.start();
    }

    private static String query(KafkaStreams streams, String word) {
        KeyQueryMetadata place = streams.queryMetadataForKey("counts", word, Serdes.String().serializer());
        Object count = streams.store(StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.keyValueStore())
            .withPartition(place.partition()).enableStaleStores()).get(word);
        return place.activeHost().port() + " " + place.standbyHosts().stream().map(HostInfo::port).toList() + " " + count;
    }
}
