import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints a number of bids. Usage: java -cp JARS BidConsumer.java BROKERS TOPIC BIDS */
public class BidConsumer {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0],
            "group.id", "bids",
            "auto.offset.reset", "earliest",
            "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            int left = Integer.parseInt(args[2]);
            while (left > 0) {
                for (var bid : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("Java received item " + bid.key() + ": " + bid.value());
                    left--;
                }
                consumer.commitSync();
            }
        }
    }
}
