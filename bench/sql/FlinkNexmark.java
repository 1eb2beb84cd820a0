import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * Runs the queries of worker/queries.go with Flink SQL. Arguments: brokers, state directory. A line "QUERY APPLICATION TOPIC..." on
 * standard input runs one to the end of its input, and is then answered. A system property such as flink.table.exec.mini-batch.enabled
 * changes the setting after its prefix.
 */
public final class FlinkNexmark {
    private static final String COLUMNS = "ID BIGINT, Person BIGINT, Price BIGINT, Kind BIGINT, Text STRING";
    private static final String SELLERS =
        "SELECT p.ID, a.ID, p.ID, a.Price, p.Kind, p.Text FROM events a JOIN persons p ON a.Person = p.ID WHERE ";
    private static final String HIGHEST = """
        SELECT millis(window_start), CAST(MAX(n) AS STRING)
        FROM (SELECT window_start, window_end, %s AS n FROM TABLE(%s) GROUP BY ID, window_start, window_end)
        GROUP BY window_start, window_end""";
    private static final Map<String, String> QUERIES = Map.of(
        "q1", "SELECT ID, ID, Person, Price * 908 / 1000, Kind, Text FROM events",
        "q2", "SELECT ID, CAST(Price AS STRING) FROM events WHERE MOD(ID, 123) = 0",
        "q3", SELLERS + "a.Kind = 0 AND p.Kind < 3",
        "q5", HIGHEST.formatted("COUNT(*)", "HOP(TABLE events, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND)"),
        "q7", HIGHEST.formatted("MAX(Price)", "TUMBLE(TABLE events, DESCRIPTOR(ts), INTERVAL '10' SECOND)"),
        "q8", SELLERS + "a.ts BETWEEN p.ts - INTERVAL '10' SECOND AND p.ts + INTERVAL '10' SECOND",
        "q11", """
            SELECT session_key(Person, millis(window_start), millis(window_end) - 10000), CAST(COUNT(*) AS STRING)
            FROM TABLE(SESSION(TABLE events PARTITION BY Person, DESCRIPTOR(ts), INTERVAL '10' SECOND))
            GROUP BY Person, window_start, window_end""");

    /** The milliseconds of a window's bound. */
    public static final class Millis extends ScalarFunction {
        private static final long serialVersionUID = 1;

        public Long eval(LocalDateTime time) {
            return time.toInstant(ZoneOffset.UTC).toEpochMilli();
        }
    }

    /** The key of a session, as package streams writes it. */
    public static final class SessionKey extends ScalarFunction {
        private static final long serialVersionUID = 1;

        public byte[] eval(Long key, Long first, Long last) {
            return ByteBuffer.allocate(24).putLong(key).putLong(last).putLong(first).array();
        }
    }

    private FlinkNexmark() {
    }

    public static void main(String[] args) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            TableEnvironment flink = TableEnvironment.create(settings(args[1]));
            if (words[0].equals("changing")) {
                runChanging(flink, words, args[0]);
                System.out.println(0);
                continue;
            }

            flink.createTemporarySystemFunction("millis", Millis.class);
            flink.createTemporarySystemFunction("session_key", SessionKey.class);
            flink.executeSql(source("events", words[2], args[0]));
            flink.executeSql(source("persons", words[words.length - 1], args[0]));
            flink.executeSql(sink(words[0], words[1], args[0]));
            flink.executeSql("INSERT INTO results " + QUERIES.get(words[0])).await();
            System.out.println(0);
        }
        System.exit(0);
    }

    /** Joins and sums two tables, as the view in worker/server.go does. */
    private static void runChanging(TableEnvironment flink, String[] words, String brokers) throws Exception {
        String table = """
            CREATE TABLE %s (id STRING PRIMARY KEY NOT ENFORCED, %s) WITH (
                'connector' = 'upsert-kafka', 'topic' = '%s', 'properties.bootstrap.servers' = '%s',
                'key.format' = 'raw', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY',
                'properties.isolation.level' = 'read_committed', 'scan.bounded.mode' = 'latest-offset')""";
        flink.executeSql(table.formatted("orders", "customer STRING, amount INT, status STRING", words[2], brokers));
        flink.executeSql(table.formatted("customers", "region INT, name STRING", words[3], brokers));

        // The sink's buffer saves most writes, as the cuts of a view do.
        flink.executeSql("""
            CREATE TABLE totals (region INT PRIMARY KEY NOT ENFORCED, n BIGINT, total BIGINT) WITH (
                'connector' = 'upsert-kafka', 'topic' = '%s', 'properties.bootstrap.servers' = '%s',
                'key.format' = 'json', 'value.format' = 'json',
                'sink.buffer-flush.max-rows' = '10000', 'sink.buffer-flush.interval' = '1 s',
                'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = '%1$s',
                'properties.transaction.timeout.ms' = '600000')""".formatted(words[1], brokers));
        flink.executeSql("""
            INSERT INTO totals SELECT region, COUNT(*), SUM(CAST(amount AS BIGINT))
            FROM orders o JOIN customers c ON o.customer = c.id GROUP BY region""").await();
    }

    private static Configuration settings(String dir) {
        Map<String, String> settings = new HashMap<>(Map.of(
            "parallelism.default", "1",
            "pipeline.object-reuse", "true",
            "execution.checkpointing.interval", "1 s",
            "execution.checkpointing.dir", "file://" + dir + "/checkpoints",
            "restart-strategy.type", "none",
            "table.local-time-zone", "UTC",
            "io.tmp.dirs", dir,
            "rest.bind-address", "127.0.0.1"));
        for (String name : System.getProperties().stringPropertyNames()) {
            if (name.startsWith("flink.")) {
                settings.put(name.substring("flink.".length()), System.getProperty(name));
            }
        }
        return Configuration.fromMap(settings);
    }

    private static String source(String name, String topic, String brokers) {
        return """
            CREATE TABLE %s (%s, ts TIMESTAMP_LTZ(3) METADATA FROM 'timestamp', WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) WITH (
                'connector' = 'kafka', 'topic' = '%s', 'properties.bootstrap.servers' = '%s', 'format' = 'json',
                'properties.group.id' = 'flink', 'properties.isolation.level' = 'read_committed',
                'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset')""".formatted(name, COLUMNS, topic, brokers);
    }

    /** The results are events, or numbers whose digits are their JSON. */
    private static String sink(String query, String topic, String brokers) {
        boolean events = Set.of("q1", "q3", "q8").contains(query);
        return """
            CREATE TABLE results (k %s, %s) WITH (
                'connector' = 'kafka', 'topic' = '%s', 'properties.bootstrap.servers' = '%s',
                'key.format' = 'raw', 'key.fields' = 'k', 'value.format' = '%s', 'value.fields-include' = 'EXCEPT_KEY',
                'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = '%3$s',
                'properties.transaction.timeout.ms' = '600000')"""
            .formatted(query.equals("q11") ? "BYTES" : "BIGINT", events ? COLUMNS : "n STRING", topic, brokers, events ? "json" : "raw");
    }
}
