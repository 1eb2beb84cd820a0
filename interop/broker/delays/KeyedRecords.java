import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces and consumes keyed records with the Java client, as growth.go describes. Arguments: BOOTSTRAP TOPIC. */
public final class KeyedRecords {
    private static final String NAME = "java";

    /** Runs until it is killed. */
    public static void main(String[] args) throws IOException {
        Thread.ofPlatform().start(() -> consume(args[0], args[1]));

        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "metadata.max.age.ms", 3000, "linger.ms", 500);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            var lines = new BufferedReader(new InputStreamReader(System.in));
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                String key = line.split(" ")[1];
                producer.send(new ProducerRecord<>(args[1], key, line), (written, error) -> {
                    if (error != null) {
                        System.out.println("failed " + error);
                    }
                });
            }
        }
    }

    private static void consume(String servers, String topic) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", servers,
            "group.id", NAME,
            "group.protocol", "consumer",
            "auto.commit.interval.ms", 500,
            "max.poll.records", 10);

        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.partition() + " " + record.value());
                }
            }
        }
    }
}
