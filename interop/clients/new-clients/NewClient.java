import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The checks of ./suite for the Java client. Prints a line "ok NAME" or "FAIL NAME: why" for each. The arguments are the client's version and its log file. */
public class NewClient {
  interface Check { void run() throws Exception; }

  static final String servers = System.getenv("BOOTSTRAP");
  static final short replicas = Short.parseShort(System.getenv().getOrDefault("RF", "1"));
  static final int nodes = Integer.parseInt(System.getenv().getOrDefault("NODES", "1")); // broker N of several is in rack-N
  static final int n = 50;
  static Admin admin;
  static String client;

  public static void main(String[] args) throws Exception {
    client = "java-" + args[0];
    admin = Admin.create(Map.of("bootstrap.servers", servers));
    cell("list-topics", () -> {
      String topic = create("list", 2);
      check(admin.listTopics().names().get().contains(topic), "the new topic is missing");
    });
    for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
      cell(codec, () -> {
        String topic = create(codec, 2);
        produce(topic, codec);
        consume(c -> c.subscribe(List.of(topic)));
      });
    }
    cell("pattern", () -> {
      String topic = create("pattern", 2);
      produce(topic, "none");
      consume(c -> c.subscribe(Pattern.compile(topic.substring(0, topic.length() - 1) + ".*")));
    });
    cell("own-record", () -> {
      TopicPartition p = new TopicPartition(create("end", 1), 0);
      try (Producer<String, String> producer = producer(Map.of("acks", replicas == 1 ? "1" : "all"))) {
        for (int i = 1; i <= 20; i++) {
          producer.send(new ProducerRecord<>(p.topic(), "x")).get(10, TimeUnit.SECONDS);
          long end = admin.listOffsets(Map.of(p, OffsetSpec.latest())).partitionResult(p).get().offset();
          check(end == i, "the end is " + end + " after " + i + " acknowledged records");
        }
      }
    });
    duplicates();
    cell("describe-cluster", () -> {
      DescribeClusterResult d = admin.describeCluster();
      check(d.nodes().get().size() == nodes && d.nodes().get().contains(d.controller().get()), "nodes " + d.nodes().get() + ", controller " + d.controller().get());
    });
    if (nodes > 1) cell("nearest-replica", () -> {
      TopicPartition p = new TopicPartition(create("near", 1), 0);
      produce(p.topic(), "none");
      int near = admin.describeTopics(List.of(p.topic())).allTopicNames().get().get(p.topic()).partitions().get(0).leader().id() % nodes + 1;
      Map<String, Object> config = Map.of("bootstrap.servers", servers, "client.rack", "rack-" + near, "auto.offset.reset", "earliest");
      try (Consumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.assign(List.of(p));
        int got = 0;
        double source = -1;
        for (long end = System.nanoTime() + 20_000_000_000L; (got < n || source != near) && System.nanoTime() < end;) {
          got += consumer.poll(Duration.ofMillis(200)).count();
          for (var m : consumer.metrics().entrySet()) if (m.getKey().name().equals("preferred-read-replica")) source = ((Number) m.getValue().metricValue()).doubleValue();
        }
        check(got == n && source == near, "consumed " + got + " of " + n + ", from " + source + " instead of " + near);
      }
    });
    admin.close();
    cell("no-complaints", () -> {
      List<String> lines = Files.exists(Path.of(args[1])) ? Files.readAllLines(Path.of(args[1])) : List.of();
      check(lines.isEmpty(), lines.isEmpty() ? "" : lines.size() + " lines, first: " + lines.get(0));
    });
  }

  /** An idempotent producer keeps its sequence numbers through dropped records, and a consumer reaches the end. */
  static void duplicates() throws Exception {
    TopicPartition p = new TopicPartition("new-once-" + UUID.randomUUID().toString().substring(0, 8), 0);
    try {
      admin.createTopics(List.of(new NewTopic(p.topic(), 1, replicas).configs(Map.of("klamm.dedup.window.ms", "600000")))).all().get();
    } catch (java.util.concurrent.ExecutionException e) {
      if (!e.getMessage().contains("Unknown topic config name")) throw e;
      System.out.println("skip " + client + "/duplicates"); // Apache Kafka has no windows
      return;
    }

    cell("duplicates", () -> {
      try (Producer<String, String> producer = producer(Map.of("compression.type", "zstd", "linger.ms", 1000))) {
        // The batches lose their first, middle and last records, and several in a row lose all.
        for (String batch : List.of("abc", "ad", "eaf", "ga", "a", "cb", "ab", "h", "ia", "h")) {
          List<java.util.concurrent.Future<RecordMetadata>> sent = new ArrayList<>();
          for (String id : batch.split("")) {
            ProducerRecord<String, String> record = new ProducerRecord<>(p.topic(), id);
            record.headers().add("x-message-id", id.getBytes());
            sent.add(producer.send(record));
          }
          producer.flush();
          for (var s : sent) s.get();
        }
      }

      Map<String, Object> config = Map.of("bootstrap.servers", servers, "auto.offset.reset", "earliest", "fetch.max.wait.ms", 10);
      try (Consumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.assign(List.of(p));
        long last = consumer.endOffsets(List.of(p)).get(p);
        StringBuilder got = new StringBuilder();
        for (long end = System.nanoTime() + 20_000_000_000L; consumer.position(p) < last && System.nanoTime() < end;) {
          for (var r : consumer.poll(Duration.ofMillis(50))) got.append(r.value());
        }
        check(got.toString().equals("abcdefghi"), "consumed " + got);
        check(consumer.position(p) == last, "the consumer stays at offset " + consumer.position(p) + " of " + last);
      }
    });
  }

  static void cell(String what, Check check) {
    long start = System.nanoTime();
    try {
      check.run();
      System.out.printf(Locale.ROOT, "ok %s/%s %.1fs%n", client, what, (System.nanoTime() - start) / 1e9);
    } catch (Throwable e) {
      System.out.println("FAIL " + client + "/" + what + ": " + String.valueOf(e).replace('\n', ' '));
    }
  }

  static void check(boolean holds, String why) {
    if (!holds) throw new AssertionError(why);
  }

  static String create(String kind, int partitions) throws Exception {
    String topic = "new-" + kind + "-" + UUID.randomUUID().toString().substring(0, 8);
    admin.createTopics(List.of(new NewTopic(topic, partitions, replicas))).all().get();
    return topic;
  }

  static Producer<String, String> producer(Map<String, Object> more) {
    Map<String, Object> config = new HashMap<>(more);
    config.put("bootstrap.servers", servers);
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  static void produce(String topic, String codec) throws Exception {
    try (Producer<String, String> producer = producer(Map.of("compression.type", codec))) {
      List<java.util.concurrent.Future<RecordMetadata>> sent = new ArrayList<>();
      for (int i = 0; i < n; i++) sent.add(producer.send(new ProducerRecord<>(topic, "v" + i)));
      for (var s : sent) s.get(10, TimeUnit.SECONDS);
    }
  }

  interface Subscription { void of(Consumer<String, String> consumer); }

  static void consume(Subscription subscription) {
    Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", "new-" + UUID.randomUUID(), "auto.offset.reset", "earliest", "enable.auto.commit", "false");
    try (Consumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      subscription.of(consumer);
      Set<String> got = new HashSet<>();
      for (long end = System.nanoTime() + 20_000_000_000L; got.size() < n && System.nanoTime() < end;) {
        for (var r : consumer.poll(Duration.ofMillis(500))) got.add(r.value());
      }
      check(got.size() == n, "consumed " + got.size() + " of " + n);
      consumer.commitSync();
      long at = consumer.committed(consumer.assignment()).values().stream().filter(Objects::nonNull).mapToLong(OffsetAndMetadata::offset).sum();
      check(at == n, "committed " + at);
    }
  }
}
