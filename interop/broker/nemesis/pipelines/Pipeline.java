import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The pipeline of the Java client, as pipeline.go describes it. Arguments: BOOTSTRAP SOURCE SINK PARTITIONS. */
public final class Pipeline {
    private final String bootstrap;
    private final String source;
    private final String sink;
    private final int partitions;
    private volatile boolean stopping;

    private Pipeline(String[] args) {
        bootstrap = args[0];
        source = args[1];
        sink = args[2];
        partitions = Integer.parseInt(args[3]);
    }

    /** Produces until standard input ends, and copies until the process is killed. */
    public static void main(String[] args) throws IOException {
        Pipeline pipeline = new Pipeline(args);
        new Thread(pipeline::produce).start();
        new Thread(pipeline::copyForever).start();
        System.in.readAllBytes();
        pipeline.stopping = true;
    }

    private Map<String, Object> config(Map<String, Object> more) {
        Map<String, Object> all = new HashMap<>(more);
        all.put("bootstrap.servers", bootstrap);
        all.put("request.timeout.ms", 5000);
        return all;
    }

    private KafkaProducer<String, String> producer(Map<String, Object> more) {
        return new KafkaProducer<>(config(more), new StringSerializer(), new StringSerializer());
    }

    private void produce() {
        try (KafkaProducer<String, String> producer = producer(Map.of("delivery.timeout.ms", 600_000, "max.block.ms", 600_000))) {
            for (long n = 0; !stopping; n++) {
                String value = Long.toString(n);
                producer.send(new ProducerRecord<>(source, (int) (n % partitions), null, value), (place, error) -> {
                    if (error == null) {
                        System.out.println("acked " + place.partition() + " " + place.offset() + " " + value);
                    } else {
                        System.out.println("refused " + value + ": " + error);
                    }
                });
                Thread.sleep(10);
            }
        } catch (InterruptedException | KafkaException error) {
            System.out.println("refused: " + error);
        }
        System.out.println("flushed");
    }

    private void copyForever() {
        while (true) {
            try {
                copy();
            } catch (KafkaException | IllegalStateException error) {
                System.err.println("the copier starts again: " + error);
            }
        }
    }

    private void copy() {
        Map<String, Object> reading = Map.of(
            "group.id", sink,
            "group.protocol", "consumer",
            "isolation.level", "read_committed",
            "enable.auto.commit", false,
            "auto.offset.reset", "earliest");
        KafkaProducer<String, String> producer = producer(Map.of("transactional.id", sink, "transaction.timeout.ms", 30_000));
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config(reading), new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(source));
            for (int n = 0; ; ) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(200));
                if (records.isEmpty()) {
                    continue;
                }
                if (++n % 5 == 0) {
                    write(producer, consumer, records);
                    producer.flush();
                    producer.abortTransaction();
                    System.out.println("aborted");
                }
                write(producer, consumer, records);
                producer.commitTransaction();
                System.out.println("committed");
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    private void write(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer, ConsumerRecords<String, String> records) {
        producer.beginTransaction();
        for (ConsumerRecord<String, String> record : records) {
            producer.send(new ProducerRecord<>(sink, record.partition(), null, record.value()));
        }
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
    }
}
