import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client, as library.go describes it. Arguments: BOOTSTRAP TOPIC PARTITIONS RECORDS. */
public final class Transactions {
    private static String bootstrap;
    private static String topic;
    private static int partitions;
    private static int records;
    private static int next;
    private static volatile boolean stopping;

    /** Obeys the commands on standard input. */
    public static void main(String[] args) throws IOException, InterruptedException {
        bootstrap = args[0];
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        records = Integer.parseInt(args[3]);
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> System.out.println("failed " + error));

        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        List<Thread> running = List.of();
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            if (words[0].equals("start")) {
                stopping = false;
                running = List.of(new Thread(Transactions::write), new Thread(Transactions::follow));
                running.forEach(Thread::start);
            } else if (words[0].equals("stop")) {
                stopping = true;
                for (Thread thread : running) {
                    thread.join();
                }
                System.out.println("stopped");
            } else {
                new Thread(() -> sum(words[1])).start();
            }
        }
    }

    private static void write() {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "transactional.id", topic);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            insist(producer::initTransactions);
            for (; !stopping; next++) {
                System.out.println((transact(producer, next) ? "committed " : "aborted ") + next);
                LockSupport.parkNanos(20_000_000);
            }
        }
    }

    private static boolean transact(KafkaProducer<String, String> producer, int number) {
        producer.beginTransaction();
        try {
            for (int i = 0; i < records; i++) {
                String key = number + ":" + i;
                producer.send(new ProducerRecord<>(topic, i % partitions, key, (key + " ").repeat(1000)));
            }
            producer.flush();
            if (number % 3 != 2) {
                insist(producer::commitTransaction);
                return true;
            }
        } catch (KafkaException error) {
            System.err.println("transaction " + number + ": " + error);
        }
        insist(producer::abortTransaction);
        return false;
    }

    /** Repeats a step until its outcome is known. */
    private static void insist(Runnable step) {
        while (true) {
            try {
                step.run();
                return;
            } catch (TimeoutException error) {
                System.err.println("trying again: " + error);
            }
        }
    }

    private static void follow() {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", bootstrap,
            "group.id", topic,
            "group.protocol", "consumer",
            "isolation.level", "read_committed",
            "auto.commit.interval.ms", 200,
            "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!stopping) {
                consumer.poll(Duration.ofMillis(200));
            }
        }
    }

    private static void sum(String name) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", bootstrap,
            "isolation.level", "read_committed",
            "auto.offset.reset", "none");
        var all = IntStream.range(0, partitions).mapToObj(i -> new TopicPartition(name, i)).toList();
        var sums = all.stream().map(p -> new CRC32()).toList();
        long[] counts = new long[partitions];

        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(all);
            all.forEach(p -> consumer.seek(p, 0));
            var ends = consumer.endOffsets(all);
            while (all.stream().anyMatch(p -> consumer.position(p) < ends.get(p))) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    String text = record.offset() + " " + record.key() + " " + record.value();
                    sums.get(record.partition()).update(text.getBytes(StandardCharsets.UTF_8));
                    counts[record.partition()]++;
                }
            }
        }

        var line = new StringBuilder("sum " + name);
        for (int i = 0; i < partitions; i++) {
            line.append(" ").append(counts[i]).append(":").append(sums.get(i).getValue());
        }
        System.out.println(line);
    }
}
