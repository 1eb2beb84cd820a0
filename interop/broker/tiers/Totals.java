import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * A Kafka Streams application with exactly_once_v2. For each input record with the key N:I, it writes the key I and the value
 * COUNT:SUM of all such N so far. Arguments: BOOTSTRAP INPUT OUTPUT STATE-DIRECTORY.
 */
public final class Totals {
    /** Runs until it is killed. */
    public static void main(String[] args) throws InterruptedException {
        var builder = new StreamsBuilder();
        builder.<String, String>stream(args[1])
            .map((key, value) -> KeyValue.pair(key.split(":")[1], key.split(":")[0]))
            .groupByKey()
            .aggregate(() -> "0:0", (key, number, totals) -> add(totals, number), Materialized.as("totals"))
            .toStream()
            .to(args[2]);

        var config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("application.id", "totals");
        config.put("state.dir", args[3]);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("replication.factor", 3);
        config.put("statestore.cache.max.bytes", 0);
        config.put("repartition.purge.interval.ms", 500);
        config.put("session.timeout.ms", 6000);
        config.put("heartbeat.interval.ms", 500);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);

        new KafkaStreams(builder.build(), config).start();
        Thread.currentThread().join();
    }

    private static String add(String totals, String number) {
        String[] parts = totals.split(":");
        return (Long.parseLong(parts[0]) + 1) + ":" + (Long.parseLong(parts[1]) + Long.parseLong(number));
    }
}
