import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Schedules and receives delayed records with the Java client, as clients.go describes. Arguments: BOOTSTRAP TOPIC. */
public final class ScheduleRecords {
    private static final long DELAY_MS = 1500;

    /** Ends when both records have arrived. */
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            String topic = args[1] + ".later";
            send(producer, topic, "x-delay", "soon", 0);
            send(producer, topic, "x-delay", Long.toString(DELAY_MS), System.currentTimeMillis() + DELAY_MS);
            long due = System.currentTimeMillis() + DELAY_MS;
            send(producer, topic, "x-deliver-at", Long.toString(due), due);
        }

        receive(args[0], args[1]);
    }

    private static void send(KafkaProducer<String, String> producer, String topic, String header, String value, long due)
            throws InterruptedException {
        var record = new ProducerRecord<String, String>(topic, Long.toString(due));
        record.headers().add(header, value.getBytes(StandardCharsets.UTF_8));
        try {
            producer.send(record).get();
        } catch (ExecutionException e) {
            System.out.println("refused " + e.getCause().getMessage());
        }
    }

    private static void receive(String bootstrap, String topic) {
        Map<String, Object> config =
                Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            int received = 0;
            while (received < 2) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("late " + (System.currentTimeMillis() - Long.parseLong(record.value())));
                    received++;
                }
            }
        }
    }
}
