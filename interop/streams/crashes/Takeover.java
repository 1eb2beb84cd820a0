import java.io.IOException;
import java.time.Duration;
import java.util.Properties;

import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TableJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.WindowStore;

/**
 * Runs until standard input is closed, and leaves its state for a Go application to take over.
 * Arguments: brokers, application id, state directory, and the topology, which is "sums" or "windows".
 */
public final class Takeover {
    private Takeover() {
    }

    public static void main(String[] args) throws IOException {
        boolean sums = args[3].equals("sums");
        Properties properties = new Properties();
        properties.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
        properties.put(StreamsConfig.APPLICATION_ID_CONFIG, args[1]);
        properties.put(StreamsConfig.STATE_DIR_CONFIG, args[2]);
        properties.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        properties.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        properties.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        properties.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG,
            sums ? Serdes.LongSerde.class : Serdes.StringSerde.class);
        // Java's instances do not leave their group, which refuses other members until their sessions have timed out.
        properties.put("session.timeout.ms", 6000);

        StreamsBuilder builder = new StreamsBuilder();
        if (sums) {
            sums(builder, args[1]);
        } else {
            windowsAndJoins(builder, args[1]);
        }
        try (KafkaStreams streams = new KafkaStreams(builder.build(), properties)) {
            streams.start();
            System.in.readAllBytes();
        }
    }

    private static void sums(StreamsBuilder builder, String id) {
        builder.<String, Long>stream(id + "-numbers")
            .groupBy((key, number) -> Long.toString(number % 10))
            .reduce(Long::sum, Materialized.as("sums"))
            .toStream()
            .to(id + "-results");
    }

    private static void windowsAndJoins(StreamsBuilder builder, String id) {
        Duration size = Duration.ofSeconds(10);
        Duration grace = Duration.ofHours(1);
        KStream<String, String> left = builder.stream(id + "-left");
        KStream<String, String> right = builder.stream(id + "-right");
        write(id + "-tumbling", left.groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(size, grace))
            .count(Materialized.as("tumbling")));
        // With the default retention, Java drops windows that expire while it waits a second between two rounds of final results.
        write(id + "-final", left.groupByKey()
            .windowedBy(TimeWindows.ofSizeWithNoGrace(size))
            .emitStrategy(EmitStrategy.onWindowClose())
            .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("final").withRetention(grace)));
        write(id + "-sessions", left.groupByKey()
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(2), grace))
            .count(Materialized.as("sessions")));

        JoinWindows window = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(1), grace);
        left.outerJoin(right, Takeover::pair, window, StreamJoined.<String, String, String>as("outer").withName("outer"))
            .selectKey((key, joined) -> joined)
            .to(id + "-outer");

        KTable<String, String> lefts = left.toTable(Named.as("lefts"), Materialized.as("lefts"));
        KTable<String, String> rights = right.toTable(Named.as("rights"), Materialized.as("rights"));
        lefts.join(rights, Takeover::pair).toStream().to(id + "-tables");
        lefts.join(rights, value -> value.substring(0, 2), Takeover::pair, TableJoined.as("foreign"), Materialized.as("foreign"))
            .toStream()
            .to(id + "-foreign");
    }

    private static void write(String topic, KTable<Windowed<String>, Long> counts) {
        counts.toStream((window, count) -> window.key() + "@" + window.window().start())
            .to(topic, Produced.with(Serdes.String(), Serdes.Long()));
    }

    private static String pair(String left, String right) {
        return left + "|" + right;
    }
}
