import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Java's producer with its defaults. The type programs in bench/everyday describes its input and output. */
public final class EverydayProducer {
    private EverydayProducer() {}

    /** Sends as many records as each line of the input says. */
    public static void main(String[] args) throws Exception {
        String topic = System.getenv("TOPIC");
        int keys = Integer.parseInt(System.getenv("KEYS"));
        List<byte[]> values = Files.readAllLines(Path.of(System.getenv("VALUES"))).stream().map(EverydayProducer::bytes).toList();

        List<Header> headers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(System.getenv("HEADERS")); i++) {
            headers.add(new RecordHeader("header-" + i, bytes("value-" + i)));
        }

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try (var producer = new KafkaProducer<>(settings(), new ByteArraySerializer(), new ByteArraySerializer())) {
            int sent = 0;
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                for (int end = sent + Integer.parseInt(line); sent < end; sent++) {
                    byte[] key = keys == 0 ? null : bytes("key-" + sent % keys);
                    byte[] value = values.get(sent % values.size());
                    producer.send(new ProducerRecord<>(topic, null, key, value, headers), EverydayProducer::check);
                }

                producer.flush();
                System.out.println("done");
            }
        }
    }

    private static Properties settings() {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", System.getenv("BROKER"));
        settings.put("compression.type", System.getenv("CODEC"));
        settings.put("max.request.size", System.getenv("LARGEST_REQUEST"));

        settings.put("security.protocol", System.getenv("SECURITY"));
        settings.put("ssl.truststore.type", "PEM");
        settings.put("ssl.truststore.location", System.getenv("TRUSTED"));
        settings.put("ssl.keystore.type", "PEM");
        settings.put("ssl.keystore.location", System.getenv("IDENTITY"));

        String account = "username=\"%s\" password=\"%<s\";".formatted(System.getenv("LOGIN"));
        settings.put("sasl.mechanism", "SCRAM-SHA-512");
        settings.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required " + account);
        return settings;
    }

    private static void check(RecordMetadata metadata, Exception error) {
        if (error != null) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
