import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The load of the Java client, as load.go describes it. Arguments: BOOTSTRAP TOPIC PARTITIONS RATE BYTES. */
public final class SteadyLoad {
    private static volatile boolean stopping;

    /** Produces until standard input ends, and consumes until the process is killed. */
    public static void main(String[] args) throws IOException {
        int partitions = Integer.parseInt(args[2]);
        long nanosBetween = 1_000_000_000L / Integer.parseInt(args[3]);
        String value = "x".repeat(Integer.parseInt(args[4]));

        new Thread(() -> produce(args[0], args[1], partitions, nanosBetween, value)).start();
        new Thread(() -> consume(args[0], args[1])).start();
        System.in.readAllBytes();
        stopping = true;
    }

    private static void produce(String bootstrap, String topic, int partitions, long nanosBetween, String value) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.partitionsFor(topic);
            long start = System.nanoTime();
            for (long n = 0; !stopping; n++) {
                long due = start + n * nanosBetween;
                while (System.nanoTime() < due) {
                    LockSupport.parkNanos(due - System.nanoTime());
                }

                String key = Long.toString(n);
                producer.send(new ProducerRecord<>(topic, (int) (n % partitions), key, value), (place, error) -> {
                    long micros = (System.nanoTime() - due) / 1000;
                    System.out.println(error == null ? "acked " + key + " " + micros : "refused " + key + ": " + error);
                });
            }
        }
        System.out.println("flushed");
    }

    private static void consume(String bootstrap, String topic) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", bootstrap,
            "group.id", topic,
            "group.protocol", "consumer",
            "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println("read " + record.key()));
            }
        }
    }
}
