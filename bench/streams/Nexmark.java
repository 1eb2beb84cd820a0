import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Properties;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Runs the queries of bench/internal/nexmark with Kafka Streams. Arguments: brokers, state directory. A line "QUERY APPLICATION TOPIC..." on
 * standard input starts one, and the next line stops it. The answer is how many nanoseconds the restoration took. A system property
 * such as streams.producer.batch.size changes the setting after its prefix.
 */
public final class Nexmark {
    private static final Duration WINDOW = Duration.ofSeconds(10);
    private static final Duration GRACE = Duration.ofHours(1);
    private static final Serde<Long> LONGS = Serdes.Long();
    private static final Serde<Event> EVENTS = Serdes.serdeFrom((topic, event) -> event.encode(), (topic, data) -> Event.decode(data));

    private record Event(long id, long person, long price, long kind, String text) {
        byte[] encode() {
            byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            return ByteBuffer.allocate(32 + bytes.length).putLong(id).putLong(person).putLong(price).putLong(kind).put(bytes).array();
        }

        static Event decode(byte[] data) {
            if (data == null) {
                return null;
            }
            ByteBuffer b = ByteBuffer.wrap(data);
            return new Event(b.getLong(), b.getLong(), b.getLong(), b.getLong(), new String(data, 32, data.length - 32, StandardCharsets.UTF_8));
        }

        Event combine(Event seller) {
            return new Event(id, seller.id, price, seller.kind, seller.text);
        }
    }

    /** Measures the time from the start of the first restoration to the end of the last. */
    private static final class RestoreTimer implements StateRestoreListener {
        private volatile long start;
        private volatile long end;

        @Override
        public void onRestoreStart(TopicPartition partition, String store, long from, long to) {
            if (start == 0) {
                start = System.nanoTime();
            }
        }

        @Override
        public void onBatchRestored(TopicPartition partition, String store, long offset, long records) {
        }

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long records) {
            end = System.nanoTime();
        }
    }

    private final StreamsBuilder builder = new StreamsBuilder();

    private Nexmark(String query, String results, String input, String persons) {
        switch (query) {
            case "q1" -> from(input).mapValues(e -> new Event(e.id, e.person, e.price * 908 / 1000, e.kind, e.text))
                .to(results, Produced.with(LONGS, EVENTS));
            case "q2" -> from(input).filter((key, e) -> e.id % 123 == 0).mapValues(Event::price).to(results);
            case "q3" -> from(input).filter((key, e) -> e.kind == 0).selectKey((key, e) -> e.person)
                .join(table(persons, "persons").filter((key, e) -> e.kind < 3), Event::combine, Joined.with(LONGS, EVENTS, EVENTS))
                .to(results, Produced.with(LONGS, EVENTS));
            case "q5" -> highest(from(input).groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW).advanceBy(WINDOW.dividedBy(5))).count(), results);
            case "q7" -> highest(from(input).mapValues(Event::price).groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW)).reduce(Math::max), results);
            case "q8" -> from(input).selectKey((key, e) -> e.person)
                .join(from(persons), Event::combine, JoinWindows.ofTimeDifferenceAndGrace(WINDOW, GRACE), StreamJoined.with(LONGS, EVENTS, EVENTS))
                .to(results, Produced.with(LONGS, EVENTS));
            case "q11" -> from(input).groupBy((key, e) -> e.person, Grouped.with(LONGS, EVENTS))
                .windowedBy(SessionWindows.ofInactivityGapAndGrace(WINDOW, GRACE)).count()
                .toStream().to(results, Produced.with(WindowedSerdes.sessionWindowedSerdeFrom(Long.class), LONGS));
            default -> table(input, "table");
        }
    }

    private KStream<Long, Event> from(String topic) {
        return builder.stream(topic, Consumed.with(LONGS, EVENTS));
    }

    private KTable<Long, Event> table(String topic, String store) {
        return builder.table(topic, Consumed.with(LONGS, EVENTS), Materialized.as(store));
    }

    // EmitStrategy.onWindowClose would also give final results, but its first scan visits every minute since 1970.
    private static void highest(KTable<Windowed<Long>, Long> perAuction, String results) {
        perAuction.suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())).toStream()
            .groupBy((key, n) -> key.window().start(), Grouped.with(LONGS, LONGS)).reduce(Math::max).toStream().to(results);
    }

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split(" ");
            Properties properties = new Properties();
            properties.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
            properties.put(StreamsConfig.STATE_DIR_CONFIG, args[1]);
            properties.put(StreamsConfig.APPLICATION_ID_CONFIG, words[1]);
            properties.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
            properties.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.LongSerde.class);
            properties.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.LongSerde.class);
            for (String name : System.getProperties().stringPropertyNames()) {
                if (name.startsWith("streams.")) {
                    properties.put(name.substring("streams.".length()), System.getProperty(name));
                }
            }
            RestoreTimer timer = new RestoreTimer();
            Nexmark nexmark = new Nexmark(words[0], words[1], words[2], words[words.length - 1]);
            try (KafkaStreams streams = new KafkaStreams(nexmark.builder.build(), properties)) {
                streams.setGlobalStateRestoreListener(timer);
                streams.start();
                in.readLine();
            }
            System.out.println(timer.end - timer.start);
        }
    }
}
