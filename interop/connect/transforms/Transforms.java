import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;

/** Prints what Kafka's transforms and converters make of each case in a folder's cases.txt, one line of JSON for each. */
public final class Transforms {
    private static final JsonConverter JSON = new JsonConverter();

    private Transforms() {
    }

    /** Takes the folder with cases.txt and inputs.txt. */
    public static void main(String[] args) throws Exception {
        JSON.configure(Map.of("replace.null.with.default", "false"), false);
        Map<String, String> inputs = new HashMap<>();
        for (String line : Files.readAllLines(Path.of(args[0], "inputs.txt"))) {
            String[] parts = line.split(" ", 2);
            inputs.put(parts[0], parts[1]);
        }
        for (String line : Files.readAllLines(Path.of(args[0], "cases.txt"))) {
            String[] parts = line.split(" \\| ");
            String result;
            try {
                result = run(parts, inputs.get(parts[0]));
            } catch (RuntimeException e) {
                result = "\"error\"";
            }
            System.out.write((result + "\n").getBytes(StandardCharsets.UTF_8));
        }
        System.out.flush();
    }

    @SuppressWarnings("unchecked")
    private static String run(String[] parts, String input) throws Exception {
        Map<String, String> config = new HashMap<>();
        for (int i = 2; i < parts.length; i++) {
            String[] property = parts[i].split("=", 2);
            config.put(property[0], property[1]);
        }
        Class<?> type = Class.forName("org.apache.kafka.connect.transforms." + parts[1]);
        Transformation<SinkRecord> transform = (Transformation<SinkRecord>) type.getConstructor().newInstance();
        transform.configure(config);
        SchemaAndValue value = JSON.toConnectData("t", input.getBytes(StandardCharsets.UTF_8));
        SinkRecord record = new SinkRecord("shop.orders", 3, Schema.STRING_SCHEMA, "17", value.schema(), value.value(), 42,
                1735606861002L, TimestampType.CREATE_TIME);
        record.headers().addString("trace", "abc");
        record = transform.apply(record);
        if (record == null) {
            return "\"dropped\"";
        }
        List<String> headers = new ArrayList<>();
        for (Header h : record.headers()) {
            headers.add(h.key() + "=" + text(new SimpleHeaderConverter().fromConnectHeader("t", h.key(), h.schema(), h.value())));
        }
        return "[\"" + record.topic() + "\"," + text(JSON.fromConnectData("t", record.keySchema(), record.key())) + ","
                + text(JSON.fromConnectData("t", record.valueSchema(), record.value())) + ","
                + new ObjectMapper().writeValueAsString(headers) + "]";
    }

    private static String text(byte[] data) {
        return data == null ? "null" : new String(data, StandardCharsets.UTF_8);
    }
}
