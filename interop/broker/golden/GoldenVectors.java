// Prints authoritative wire bytes, made by Apache Kafka's own serializers: every API, record schema and record batch. See ../../README.md for the line format.
// Run by ./generate, which picks the Kafka version by the class path.
import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.jar.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.record.internal.*;

public class GoldenVectors {
    static int written, n; // lines; and the number that the next filled value is made of
    static boolean extreme;
    static final String LONG = "Größe-数据-".repeat(20); // 340 bytes of UTF-8: its length takes a two-byte varint

    public static void main(String[] args) throws Exception {
        for (ApiMessageType t : ApiMessageType.values()) {
            Schema[][] both = {t.requestSchemas(), t.responseSchemas()};
            for (int r = 0; r < 2; r++) {
                final boolean request = r == 0;
                for (short v = 0; v < both[r].length; v++) {
                    if (both[r][v] == null) continue;
                    String head = "api=" + t.apiKey() + " name=" + t.name + " v=" + v + (request ? " request header=" + t.requestHeaderVersion(v) : " response header=" + t.responseHeaderVersion(v));
                    shapes(head, request ? t::newRequest : t::newResponse, both[r][v], v);
                }
            }
        }
        for (String name : List.of("RequestHeader", "ResponseHeader")) schema("header=" + name, Class.forName("org.apache.kafka.common.message." + name + "Data"));
        for (Class<?> c : recordClasses(args)) schema("record=" + c.getSimpleName(), c);
        batches();
        System.err.println(written + " vectors");
    }

    // The messages that are not requests: consumer protocol, control records, and what the internal topics hold.
    static List<Class<?>> recordClasses(String[] jars) throws Exception {
        Map<String, Class<?>> found = new TreeMap<>();
        for (String jar : jars) try (JarFile f = new JarFile(jar)) {
            for (JarEntry e : Collections.list(f.entries())) {
                if (!e.getName().matches("org/apache/kafka/(common/message|(coordinator|server)/[a-z/]+/generated|common/metadata)/[A-Za-z]+\\.class")) continue;
                Class<?> c = Class.forName(e.getName().replace('/', '.').replace(".class", ""));
                if (!c.isInterface() && ApiMessage.class.isAssignableFrom(c) && !c.getSimpleName().matches(".*(Request|Response|Header)Data")) found.put(c.getSimpleName(), c);
            }
        }
        return new ArrayList<>(found.values());
    }

    static void schema(String head, Class<?> c) throws Exception {
        Schema[] s = (Schema[]) c.getField("SCHEMAS").get(null);
        for (short v = 0; v < s.length; v++) if (s[v] != null) shapes(head + " v=" + v, () -> (ApiMessage) c.getDeclaredConstructor().newInstance(), s[v], v);
    }

    interface Maker { ApiMessage make() throws Exception; }

    // One line per shape; a shape with the same bytes as an earlier one is left out.
    static void shapes(String head, Maker maker, Schema schema, short v) throws Exception {
        Set<String> seen = new HashSet<>();
        for (String shape : List.of("default", "filled", "extreme", "null-inner", "null-outer", "unknown-tags")) {
            ApiMessage m = maker.make();
            n = 0;
            extreme = shape.equals("extreme");
            if (!shape.equals("default")) fill(m, schema);
            if (shape.equals("null-inner")) nulls(m, m, schema, v, true);
            if (shape.equals("null-outer")) nulls(m, m, schema, v, false);
            if (shape.equals("unknown-tags")) { if (tags(schema) == null) continue; unknown(m, schema); }
            String hex = hex(bytes(m, v));
            if (!seen.add(hex)) continue;
            String json = "";
            try {
                Class<?> conv = Class.forName(m.getClass().getName() + "JsonConverter");
                JsonNode node = (JsonNode) conv.getMethod("write", m.getClass(), short.class).invoke(null, m, v);
                json = " json=" + node;
            } catch (ClassNotFoundException e) { /* the headers' and some records' converters are not published */ }
            line(head + " shape=" + shape + " bytes=" + hex + json);
        }
    }

    // --- filling: every field that the schema of this version has

    static void fill(Object msg, Schema schema) throws Exception {
        for (Field f : fields(schema)) set(msg, f);
    }

    static void set(Object msg, Field f) throws Exception {
        Method m = setter(msg, f);
        Class<?> p = m.getParameterTypes()[0];
        n++;
        Object v;
        if (p == boolean.class) v = extreme || n % 2 == 0;
        else if (p == byte.class) v = extreme ? Byte.MIN_VALUE : (byte) (n % 100);
        else if (p == short.class) v = extreme ? Short.MIN_VALUE : (short) (n % 1000);
        else if (p == int.class) v = !extreme ? n : f.type == Type.UINT16 ? 65535 : Integer.MIN_VALUE;
        else if (p == long.class) v = !extreme ? 1_000_000_000L + n : f.type == Type.UNSIGNED_INT32 ? 4294967295L : Long.MIN_VALUE;
        else if (p == double.class) v = extreme ? Double.NEGATIVE_INFINITY : n + 0.5;
        else if (p == String.class) v = extreme ? LONG + n : "s" + n;
        else if (p == Uuid.class) v = extreme ? new Uuid(-1, -n) : new Uuid(n, n + 1L);
        else if (p == byte[].class) v = extreme ? new byte[300] : new byte[] {1, 2, (byte) n};
        else if (p == ByteBuffer.class) v = ByteBuffer.wrap(extreme ? new byte[300] : new byte[] {9, (byte) n});
        else if (BaseRecords.class.isAssignableFrom(p)) v = MemoryRecords.withRecords(0L, Compression.NONE, 3, new SimpleRecord(1_700_000_000_000L, "k".getBytes(), ("v" + n).getBytes()));
        else if (Collection.class.isAssignableFrom(p)) v = collection(m, p, f);
        else { v = p.getDeclaredConstructor().newInstance(); fill(v, inner(f.type)); }
        m.invoke(msg, v);
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    static Object collection(Method m, Class<?> p, Field f) throws Exception {
        boolean list = List.class.isAssignableFrom(p);
        Collection c = list ? new ArrayList() : (Collection) p.getDeclaredConstructor().newInstance();
        java.lang.reflect.Type generic = list ? m.getGenericParameterTypes()[0] : p.getGenericSuperclass();
        Class<?> el = (Class<?>) ((ParameterizedType) generic).getActualTypeArguments()[0];
        for (int i = 0; i < 2; i++) {
            n++;
            if (el == Integer.class) c.add(extreme ? Integer.MAX_VALUE - i : n);
            else if (el == Short.class) c.add((short) (extreme ? Short.MAX_VALUE - i : n));
            else if (el == Byte.class) c.add((byte) n);
            else if (el == Long.class) c.add(extreme ? Long.MAX_VALUE - i : n);
            else if (el == String.class) c.add(extreme ? LONG + n : "e" + n);
            else if (el == Uuid.class) c.add(new Uuid(n, 7));
            else { Object o = el.getDeclaredConstructor().newInstance(); fill(o, inner(f.type)); c.add(o); }
        }
        return c;
    }

    // --- nulls: try each field, and keep the null where the serializer takes it

    static void nulls(ApiMessage root, Object msg, Schema schema, short v, boolean innerOnly) throws Exception {
        for (Field f : fields(schema)) {
            Object value = getter(msg, f).invoke(msg);
            Schema in = inner(f.type);
            if (!setter(msg, f).getParameterTypes()[0].isPrimitive() && !(innerOnly && in != null)) {
                setter(msg, f).invoke(msg, (Object) null);
                try { bytes(root, v); continue; } catch (RuntimeException e) { setter(msg, f).invoke(msg, value); }
            }
            if (in != null) for (Object o : value instanceof Collection ? (Collection<?>) value : List.of(value)) nulls(root, o, in, v, innerOnly);
        }
    }

    // --- tagged fields from the future, in every struct: tag 1000 empty, tag 70000 with three bytes

    static void unknown(Object msg, Schema schema) throws Exception {
        if (tags(schema) != null) ((Message) msg).unknownTaggedFields().addAll(List.of(new RawTaggedField(1000, new byte[0]), new RawTaggedField(70000, new byte[] {1, 2, 3})));
        for (Field f : fields(schema)) {
            Schema in = inner(f.type);
            if (in == null) continue;
            Object value = getter(msg, f).invoke(msg);
            for (Object o : value instanceof Collection ? (Collection<?>) value : List.of(value)) unknown(o, in);
        }
    }

    // The fields of one struct, the tagged ones after the others.
    @SuppressWarnings("unchecked")
    static List<Field> fields(Schema s) throws Exception {
        List<Field> l = new ArrayList<>();
        for (BoundField b : s.fields()) if (!(b.def.type instanceof TaggedFields)) l.add(b.def);
        TaggedFields t = tags(s);
        if (t == null) return l;
        java.lang.reflect.Field f = TaggedFields.class.getDeclaredField("fields");
        f.setAccessible(true);
        l.addAll(((Map<Integer, Field>) f.get(t)).values());
        return l;
    }

    static TaggedFields tags(Schema s) {
        for (BoundField f : s.fields()) if (f.def.type instanceof TaggedFields) return (TaggedFields) f.def.type;
        return null;
    }

    static Schema inner(Type t) {
        if (t instanceof Schema) return (Schema) t;
        return t.arrayElementType().map(GoldenVectors::inner).orElse(null);
    }

    static Method setter(Object msg, Field f) { return method(msg, "set" + f.name.replace("_", ""), 1); }
    static Method getter(Object msg, Field f) { return method(msg, f.name.replace("_", ""), 0); }
    static Method method(Object msg, String name, int params) {
        for (Method x : msg.getClass().getMethods()) if (x.getName().equalsIgnoreCase(name) && x.getParameterCount() == params) return x;
        throw new IllegalStateException(msg.getClass() + " has no " + name);
    }

    static byte[] bytes(ApiMessage m, short v) {
        ObjectSerializationCache cache = new ObjectSerializationCache();
        ByteBuffer b = ByteBuffer.allocate(m.size(cache, v));
        m.write(new ByteBufferAccessor(b), cache, v);
        return b.array();
    }

    // --- record batches and the older message sets

    static void batches() {
        for (byte magic = 0; magic <= 2; magic++)
            for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
                if (magic < 2 && codec.equals("zstd")) continue;
                for (TimestampType time : magic == 0 ? List.of(TimestampType.CREATE_TIME) : List.of(TimestampType.CREATE_TIME, TimestampType.LOG_APPEND_TIME)) {
                    String kind = time == TimestampType.CREATE_TIME ? "create-time" : "append-time";
                    batch(magic, codec, kind, builder(magic, codec, time, -1L, (short) -1, -1, false, false), small(magic));
                }
                batch(magic, codec, "many", builder(magic, codec, TimestampType.CREATE_TIME, -1L, (short) -1, -1, false, false), many(magic));
                batch(magic, codec, "gaps", builder(magic, codec, TimestampType.CREATE_TIME, -1L, (short) -1, -1, false, false), gaps());
                if (magic < 2) continue;
                batch(magic, codec, "idempotent", builder(magic, codec, TimestampType.CREATE_TIME, 4000L, (short) 5, Integer.MAX_VALUE - 1, false, false), small(magic));
                batch(magic, codec, "transactional", builder(magic, codec, TimestampType.CREATE_TIME, 4000L, (short) 5, 17, true, false), small(magic));
            }
        for (ControlRecordType type : List.of(ControlRecordType.COMMIT, ControlRecordType.ABORT))
            emit((byte) 2, "none", "control-" + type.name().toLowerCase(), MemoryRecords.withEndTransactionMarker(77L, 1_700_000_000_000L, 3, 4000L, (short) 5, new EndTransactionMarker(type, 9)));
        LeaderChangeMessage leader = new LeaderChangeMessage().setLeaderId(2).setVoters(List.of(new LeaderChangeMessage.Voter().setVoterId(1), new LeaderChangeMessage.Voter().setVoterId(2)));
        emit((byte) 2, "none", "control-leader-change", MemoryRecords.withLeaderChangeMessage(0L, 1_700_000_000_000L, 3, ByteBuffer.allocate(256), leader));
        ByteBuffer empty = ByteBuffer.allocate(DefaultRecordBatch.RECORD_BATCH_OVERHEAD); // what compaction leaves of a producer's last batch
        DefaultRecordBatch.writeEmptyHeader(empty, (byte) 2, 4000L, (short) 5, 17, 100L, 105L, 3, TimestampType.CREATE_TIME, 1_700_000_000_000L, true, false);
        empty.flip();
        emit((byte) 2, "none", "empty", MemoryRecords.readableRecords(empty));
    }

    static MemoryRecordsBuilder builder(byte magic, String codec, TimestampType time, long pid, short epoch, int seq, boolean txn, boolean control) {
        return MemoryRecords.builder(ByteBuffer.allocate(1 << 16), magic, Compression.of(codec).build(), time, 100L, 1_700_000_999_000L, pid, epoch, seq, txn, control, 3);
    }

    record Rec(long offset, long time, byte[] key, byte[] value, Header... headers) { }

    static List<Rec> small(byte magic) {
        Header[] none = {}, some = {new RecordHeader("h", "1".getBytes()), new RecordHeader("h", null), new RecordHeader("größe", new byte[0])};
        long t = magic == 0 ? -1L : 1_700_000_000_000L;
        return List.of(new Rec(100, t, utf("k1"), utf("v1"), none), new Rec(101, magic == 0 ? -1 : t + 300, null, utf("no key"), magic == 2 ? some : none),
            new Rec(102, magic == 0 ? -1 : t - 5, utf(""), null, none), new Rec(103, magic == 0 ? -1 : t, null, null, none), new Rec(104, magic == 0 ? -1 : t, utf("k"), utf(""), none));
    }

    static List<Rec> many(byte magic) {
        List<Rec> l = new ArrayList<>();
        for (int i = 0; i < 100; i++) l.add(new Rec(100 + i, magic == 0 ? -1 : 1_700_000_000_000L + 1000L * i, utf("key" + i % 7), utf("value ".repeat(i % 30) + i)));
        return l;
    }

    static List<Rec> gaps() { return List.of(new Rec(100, -1, utf("a"), utf("1")), new Rec(103, -1, utf("b"), utf("2")), new Rec(107, -1, utf("c"), utf("3"))); }

    static void batch(byte magic, String codec, String kind, MemoryRecordsBuilder b, List<Rec> records) {
        for (Rec r : records) b.appendWithOffset(r.offset, r.time, r.key, r.value, r.headers);
        emit(magic, codec, kind, b.build());
    }

    static void emit(byte magic, String codec, String kind, MemoryRecords m) {
        StringBuilder j = new StringBuilder();
        for (RecordBatch b : m.batches()) {
            j.append(j.length() == 0 ? "[" : ",").append("{\"base\":").append(b.baseOffset()).append(",\"last\":").append(b.lastOffset());
            if (magic == 2) j.append(",\"leaderEpoch\":").append(b.partitionLeaderEpoch()).append(",\"producerId\":").append(b.producerId()).append(",\"producerEpoch\":").append(b.producerEpoch())
                .append(",\"baseSequence\":").append(b.baseSequence()).append(",\"transactional\":").append(b.isTransactional()).append(",\"control\":").append(b.isControlBatch()).append(",\"maxTimestamp\":").append(b.maxTimestamp());
            j.append(",\"timestampType\":\"").append(b.timestampType()).append("\",\"records\":[");
            String sep = "";
            for (org.apache.kafka.common.record.internal.Record r : b) {
                j.append(sep).append("{\"offset\":").append(r.offset()).append(",\"timestamp\":").append(r.timestamp()).append(",\"key\":").append(quote(r.key())).append(",\"value\":").append(quote(r.value()));
                if (r.headers().length > 0) {
                    List<String> hs = new ArrayList<>();
                    for (Header h : r.headers()) hs.add("[\"" + h.key() + "\"," + (h.value() == null ? "null" : "\"" + hex(h.value()) + "\"") + "]");
                    j.append(",\"headers\":[").append(String.join(",", hs)).append("]");
                }
                j.append("}");
                sep = ",";
            }
            j.append("]}");
        }
        byte[] all = new byte[m.sizeInBytes()];
        m.buffer().duplicate().get(all);
        line("batch magic=" + magic + " codec=" + codec + " kind=" + kind + " bytes=" + hex(all) + " json=" + j + "]");
    }

    static byte[] utf(String s) { return s.getBytes(StandardCharsets.UTF_8); }
    static String quote(ByteBuffer b) { if (b == null) return "null"; byte[] x = new byte[b.remaining()]; b.duplicate().get(x); return "\"" + hex(x) + "\""; }
    static String hex(byte[] b) { return HexFormat.of().formatHex(b); }
    static void line(String s) { System.out.println(s); written++; }
}
