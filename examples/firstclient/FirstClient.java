import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class FirstClient {
    public static void main(String[] args) throws Exception {
        String brokers = System.getenv().getOrDefault("KLAMM_BROKERS", "localhost:9092");

        Map<String, Object> producing = Map.of("bootstrap.servers", brokers);
        try (var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("greetings", "java", "hello from Java")).get();
        }

        Map<String, Object> consuming = Map.of("bootstrap.servers", brokers, "group.id", "java", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("greetings"));
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofMinutes(1));
            records.forEach(record -> System.out.println(record.value()));
        } // closing commits the group's position
    }
}
