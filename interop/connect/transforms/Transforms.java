import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.debezium.converters.CloudEventsConverter;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.data.Field;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;

/** Prints what Java's transforms and converters make of each case in a folder's cases.txt, one line of JSON for each. */
public final class Transforms {
    private static final long TIMESTAMP = 1735606861002L;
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
        SchemaAndValue value = JSON.toConnectData("t", input.getBytes(StandardCharsets.UTF_8));
        if (parts[1].equals("CloudEventsConverter")) {
            return cloudEvent(config, value);
        }

        Class<?> type = find(parts[1]);
        Transformation<SinkRecord> transform = (Transformation<SinkRecord>) type.getConstructor().newInstance();
        transform.configure(config);
        SinkRecord record = new SinkRecord("shop.orders", 3, Schema.STRING_SCHEMA, "17", value.schema(), value.value(), 42,
                TIMESTAMP, TimestampType.CREATE_TIME);
        record.headers().addString("trace", "abc");
        record = transform.apply(record);
        if (record == null) {
            return "\"dropped\"";
        }
        List<String> headers = new ArrayList<>();
        for (Header h : record.headers()) {
            headers.add(h.key() + "=" + text(new SimpleHeaderConverter().fromConnectHeader("t", h.key(), h.schema(), h.value())));
        }
        if (record.timestamp() != TIMESTAMP) {
            headers.add("(timestamp)=" + record.timestamp());
        }
        return "[\"" + record.topic() + "\"," + text(JSON.fromConnectData("t", record.keySchema(), record.key())) + ","
                + text(JSON.fromConnectData("t", record.valueSchema(), record.value())) + ","
                + new ObjectMapper().writeValueAsString(headers) + "]";
    }

    private static Class<?> find(String name) throws ClassNotFoundException {
        try {
            return Class.forName("org.apache.kafka.connect.transforms." + name);
        } catch (ClassNotFoundException e) {
            return Class.forName("com.github.jcustenborder.kafka.connect.transform.common." + name);
        }
    }

    /** Converts a record whose headers have all the metadata that the converter may ask for. */
    private static String cloudEvent(Map<String, String> config, SchemaAndValue value) {
        RecordHeaders headers = new RecordHeaders();
        for (String name : List.of("id", "type", "traceparent", "dataSchemaName")) {
            headers.add(name, JSON.fromConnectData("t", Schema.STRING_SCHEMA, "my-" + name));
        }
        if (value.value() instanceof Struct event) {
            for (Field field : event.schema().fields()) {
                headers.add(field.name(), JSON.fromConnectData("t", field.schema(), event.get(field)));
            }
        }

        CloudEventsConverter converter = new CloudEventsConverter();
        converter.configure(config, false);
        return text(converter.fromConnectData("t", headers, value.schema(), value.value()));
    }

    private static String text(byte[] data) {
        return data == null ? "null" : new String(data, StandardCharsets.UTF_8);
    }
}
