import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.Function;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Runs the topologies of topologies.go in Kafka's TopologyTestDriver. It reads the lines "start TOPOLOGY STORES" and
 * "TOPIC KEY VALUE TIME" from a file. After each event it prints the records of all topics, and then a dot.
 */
public final class Reference {
    private static final Duration DAY = Duration.ofDays(1);

    private final StreamsBuilder builder = new StreamsBuilder();
    private final Map<String, KStream<String, String>> streams = new HashMap<>();

    private Reference() {}

    public static void main(String[] args) throws IOException {
        PrintWriter out = new PrintWriter(new BufferedWriter(new OutputStreamWriter(System.out, StandardCharsets.UTF_8)));
        Map<String, TestInputTopic<String, String>> inputs = new HashMap<>();
        Map<String, TestOutputTopic<byte[], byte[]>> outputs = new HashMap<>();
        TopologyTestDriver driver = null;
        try (BufferedReader events = Files.newBufferedReader(Path.of(args[0]))) {
            for (String line; (line = events.readLine()) != null; ) {
                String[] f = line.split(" ");
                if (f[0].equals("start")) {
                    if (driver != null) {
                        driver.close();
                    }
                    driver = start(f[1], f[2], args[1]);
                    inputs.clear();
                    outputs.clear();
                    continue;
                }
                TopologyTestDriver d = driver;
                inputs.computeIfAbsent(f[0], t -> d.createInputTopic(t, Serdes.String().serializer(), Serdes.String().serializer()))
                    .pipeInput(orNull(f[1]), orNull(f[2]), Long.parseLong(f[3]));
                for (String topic : d.producedTopicNames()) {
                    TestOutputTopic<byte[], byte[]> output = outputs.computeIfAbsent(topic,
                        t -> d.createOutputTopic(t, Serdes.ByteArray().deserializer(), Serdes.ByteArray().deserializer()));
                    while (!output.isEmpty()) {
                        TestRecord<byte[], byte[]> r = output.readRecord();
                        out.println(topic + " " + hex(r.key()) + " " + hex(r.value()) + " " + r.timestamp());
                    }
                }
                out.println(".");
            }
        }
        out.flush();
        if (driver != null) {
            driver.close();
        }
    }

    @SuppressWarnings("deprecation")
    private static TopologyTestDriver start(String topology, String stores, String dir) {
        Properties p = new Properties();
        p.put("application.id", "test");
        p.put("bootstrap.servers", "unused:9092");
        p.put("state.dir", dir);
        p.put("statestore.cache.max.bytes", 0);
        p.put("default.key.serde", Serdes.StringSerde.class);
        p.put("default.value.serde", Serdes.StringSerde.class);
        p.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_WINDOWED_AGGREGATION, 0L);
        p.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_OUTER_JOIN_SPURIOUS_RESULTS_FIX, 0L);
        if (stores.equals("memory")) {
            p.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        }
        Reference r = new Reference();
        r.define(topology.split("/"));
        return new TopologyTestDriver(r.builder.build(p), p, Instant.EPOCH);
    }

    private void define(String[] name) {
        switch (name[0]) {
            case "stateless" -> stateless();
            case "process" -> process();
            case "aggregate" -> aggregate(name[1]);
            case "table" -> tables(name[1]);
            case "windows" -> windows(name[1], name[2], name[3]);
            case "suppress" -> suppress(name[1].equals("full"));
            case "cogroup" -> cogroup(name[1]);
            case "stream-table" -> streamTable(name[1].equals("left"), name[2]);
            case "global" -> global(name[1].equals("left"));
            case "table-table" -> tableTable(name[1], name[2]);
            case "stream-stream" -> streamStream(name[1], name[2]);
            case "foreign-key" -> foreignKey(name[1].equals("left"), name[2]);
            default -> throw new IllegalArgumentException(name[0]);
        }
    }

    private void stateless() {
        Map<String, KStream<String, String>> branches = stream("a").merge(stream("b"))
            .peek((k, v) -> {})
            .filter((k, v) -> !text(v).startsWith("0"))
            .split(Named.as("b"))
            .branch((k, v) -> text(v).compareTo("3") < 0, Branched.as("0"))
            .branch((k, v) -> text(v).compareTo("6") < 0, Branched.as("1"))
            .defaultBranch(Branched.as("2"));
        branches.get("b0").map((k, v) -> KeyValue.pair(text(v), v == null ? null : text(k) + v)).to("mapped");
        branches.get("b0").mapValues(v -> v == null ? null : v + v).to("values");
        branches.get("b1").flatMap((k, v) -> List.of(KeyValue.pair(v, text(k)), KeyValue.pair(text(k), v))).to("flat");
        branches.get("b1").flatMapValues(v -> List.of(v.split(""))).to((k, v, context) -> "out-" + v.charAt(0) % 2);
        branches.get("b2").filter((k, v) -> v != null).selectKey((k, v) -> head(v)).repartition(Repartitioned.as("r")).to("out");
    }

    private void process() {
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("s"), Serdes.String(), Serdes.String()));
        stream("a").process(() -> new Processor<String, String, String, String>() {
            private KeyValueStore<String, String> store;

            @Override
            public void init(ProcessorContext<String, String> context) {
                store = context.getStateStore("s");
                context.schedule(ms(25), PunctuationType.STREAM_TIME, now -> {
                    try (KeyValueIterator<String, String> all = store.range("a", "b")) {
                        all.forEachRemaining(e -> context.forward(new Record<>(e.key, e.value, now)));
                    }
                });
            }

            @Override
            public void process(Record<String, String> r) {
                store.put(text(r.key()), r.value() == null ? null : add(store.get(text(r.key())), r.value()));
            }
        }, "s").to("out");
    }

    private void aggregate(String how) {
        KGroupedStream<String, String> g = stream("a").groupByKey();
        switch (how) {
            case "count" -> g.count(as("s")).toStream().to("out");
            case "reduce" -> g.reduce(Reference::add, as("s")).toStream().to("out");
            default -> stream("a").groupBy((k, v) -> head(v), Grouped.as("g"))
                .aggregate(() -> "", (k, v, a) -> add(a, k + v), as("s")).toStream().to("out");
        }
    }

    private void suppress(boolean full) {
        Suppressed.BufferConfig<?> buffer = full ? Suppressed.BufferConfig.maxRecords(2) : Suppressed.BufferConfig.unbounded();
        KTable<String, String> suppressed = table("a", "plain").suppress(Suppressed.<String>untilTimeLimit(ms(10), buffer).withName("s"));
        suppressed.toStream().to("out");
        stream("b").leftJoin(suppressed, Reference::pair).to("joined");
    }

    private void tables(String how) {
        KTable<String, String> t = how.equals("to-table")
            ? stream("a").selectKey((k, v) -> text(k) + head(v)).toTable(Named.as("a"), as("a"))
            : table("a", how);
        KTable<String, String> view = t.filter((k, v) -> v.compareTo("3") > 0).mapValues((k, v) -> v + k);
        view.toStream().to("view");
        if (how.equals("materialize")) {
            t.mapValues((k, v) -> k + v, as("m")).toStream().to("out");
        } else if (!how.equals("to-table")) {
            KGroupedTable<String, String> g = view.groupBy((k, v) -> KeyValue.pair(head(v), v), Grouped.as("g"));
            g.count(as("count")).toStream().to("count");
            g.reduce(Reference::add, (a, v) -> add(a, "-" + v), as("reduce")).toStream().to("reduce");
            g.aggregate(() -> "", (k, v, a) -> add(a, v), (k, v, a) -> add(a, "-" + v), as("fold")).toStream().to("fold");
        }
    }

    private void windows(String kind, String how, String mode) {
        KGroupedStream<String, String> g = stream("a").groupByKey();
        Duration grace = ms(mode.equals("strict") ? 0 : 7);
        boolean last = mode.equals("final");
        EmitStrategy emit = last ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
        if (kind.equals("session")) {
            SessionWindowedKStream<String, String> w =
                g.windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(10), grace)).emitStrategy(emit);
            switch (how) {
                case "count" -> w.count(retained(last)).toStream().to("out");
                case "reduce" -> w.reduce(Reference::add, retained(last)).toStream().to("out");
                default -> w.aggregate(() -> "", (k, v, a) -> add(a, v), (k, a, s) -> add(a, "+" + s), retained(last)).toStream().to("out");
            }
            return;
        }
        TimeWindowedKStream<String, String> w = kind.equals("sliding")
            ? g.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(10), grace))
            : g.windowedBy(TimeWindows.ofSizeAndGrace(ms(10), grace).advanceBy(ms(kind.equals("hopping") ? 3 : 10)));
        w = w.emitStrategy(emit);
        switch (how) {
            case "count" -> w.count(retained(last)).toStream().to("out");
            case "reduce" -> w.reduce(Reference::add, retained(last)).toStream().to("out");
            default -> w.aggregate(() -> "", (k, v, a) -> add(a, v), retained(last)).toStream().to("out");
        }
    }

    private void cogroup(String kind) {
        CogroupedKStream<String, String> c = stream("a").groupByKey().<String>cogroup((k, v, a) -> add(a, v))
            .cogroup(stream("b").groupByKey(), (k, v, a) -> add(a, "b" + text(v)));
        switch (kind) {
            case "hopping" -> c.windowedBy(TimeWindows.ofSizeAndGrace(ms(10), DAY).advanceBy(ms(3)))
                .aggregate(() -> "", as("s")).toStream().to("out");
            case "sliding" -> c.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(10), DAY))
                .aggregate(() -> "", as("s")).toStream().to("out");
            case "session" -> c.windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(10), DAY))
                .aggregate(() -> "", (k, a, s) -> add(a, "+" + s), as("s")).toStream().to("out");
            default -> c.aggregate(() -> "", as("s")).toStream().to("out");
        }
    }

    private void streamTable(boolean left, String how) {
        KStream<String, String> s = stream("a");
        Joined<String, String, String> joined = Joined.as("j");
        if (how.equals("rekeyed")) {
            s = s.selectKey((k, v) -> foreign(text(v) + "1"));
        } else if (how.equals("grace")) {
            s = s.filter((k, v) -> k != null); // Java's buffer throws for a null key
            joined = joined.withGracePeriod(ms(7));
        }
        KTable<String, String> t = table("b", how).filter((k, v) -> !v.startsWith("0"));
        (left ? s.leftJoin(t, Reference::pair, joined) : s.join(t, Reference::pair, joined)).to("out");
    }

    private void global(boolean left) {
        GlobalKTable<String, String> t = builder.globalTable("b", as("b"));
        KeyValueMapper<String, String, String> key = (k, v) -> foreign(text(v) + "1");
        ValueJoiner<String, String, String> join = Reference::pair;
        (left ? stream("a").leftJoin(t, key, join) : stream("a").join(t, key, join)).to("out");
    }

    private void tableTable(String kind, String how) {
        KTable<String, String> l = table("a", how);
        KTable<String, String> r = table("b", how);
        KTable<String, String> joined = switch (kind) {
            case "inner" -> l.join(r, Reference::pair);
            case "left" -> l.leftJoin(r, Reference::pair);
            default -> l.outerJoin(r, Reference::pair);
        };
        joined.toStream().to("out");
        if (how.equals("chained")) {
            joined.groupBy((k, v) -> KeyValue.pair(head(v), v), Grouped.as("g")).count(as("count")).toStream().to("count");
            table("c", how).leftJoin(joined, Reference::pair).toStream().to("chained");
        }
    }

    private void streamStream(String kind, String how) {
        KStream<String, String> l = stream("a");
        KStream<String, String> r = stream("b");
        JoinWindows w = JoinWindows.ofTimeDifferenceAndGrace(ms(10), ms(how.equals("strict") ? 0 : 7));
        if (how.equals("skewed")) {
            w = w.before(ms(2));
            r = r.selectKey((k, v) -> foreign(text(v) + "1"));
        }
        StreamJoined<String, String, String> names = StreamJoined.<String, String, String>as("j").withName("j");
        switch (kind) {
            case "inner" -> l.join(r, Reference::pair, w, names).to("out");
            case "left" -> l.leftJoin(r, Reference::pair, w, names).to("out");
            default -> l.outerJoin(r, Reference::pair, w, names).to("out");
        }
    }

    private void foreignKey(boolean left, String how) {
        KTable<String, String> l = table("a", how).mapValues(v -> v.repeat(1 + v.charAt(1) % 10 * 2));
        KTable<String, String> r = table("b", how);
        Function<String, String> key = v -> v.startsWith("0") ? null : foreign(v);
        KTable<String, String> joined = left
            ? l.leftJoin(r, key, Reference::pair, TableJoined.as("j"), as("j"))
            : l.join(r, key, Reference::pair, TableJoined.as("j"), as("j"));
        joined.toStream().to("out");
    }

    private KStream<String, String> stream(String topic) {
        return streams.computeIfAbsent(topic, builder::stream);
    }

    private KTable<String, String> table(String topic, String how) {
        if (how.equals("versioned") || how.equals("grace")) {
            return builder.table(topic, Materialized.as(Stores.persistentVersionedKeyValueStore(topic, ms(20))));
        }
        return builder.table(topic, as(topic));
    }

    private static <V, S extends StateStore> Materialized<String, V, S> as(String name) {
        return Materialized.<String, V, S>as(name).withKeySerde(Serdes.String());
    }

    /** Without a long retention, Java's stores lose final results when the time jumps. */
    private static <V, S extends StateStore> Materialized<String, V, S> retained(boolean last) {
        return last ? Reference.<V, S>as("s").withRetention(DAY) : as("s");
    }

    private static Duration ms(long n) {
        return Duration.ofMillis(n);
    }

    private static String text(String s) {
        return s == null ? "" : s;
    }

    private static String head(String s) {
        return s == null ? "" : s.substring(0, 1);
    }

    private static String foreign(String value) {
        return List.of("a", "ab", "b", "c").get(value.charAt(0) % 4);
    }

    private static String add(String aggregate, String value) {
        String s = text(aggregate) + text(value);
        return s.substring(Math.max(s.length() - 24, 0));
    }

    private static String pair(String left, String right) {
        return left + "|" + right;
    }

    private static String orNull(String s) {
        return s.equals("null") ? null : s;
    }

    private static String hex(byte[] b) {
        return b == null ? "null" : "x" + HexFormat.of().formatHex(b);
    }
}
