import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/**
 * The checks of ./kafka-streams. `Streams check PROTOCOL DIR` writes seeded lines of text, runs the application below on them, kills it twice midway,
 * and compares its output with the truth. `Streams run ID PROTOCOL DIR` is the application: it counts words, counts lines per user and window, and joins
 * two tables. Nothing is cached, so each input is one output, and a word that occurs n times is reported with 1, 2, … n. A record that is processed twice or
 * not at all breaks this sequence.
 */
public class Streams {
  static final String servers = System.getenv("BOOTSTRAP");
  static final short replicas = Short.parseShort(System.getenv().getOrDefault("RF", "1"));
  static final int lines = 4000, words = 3, users = 40, partitions = 3;
  static final long window = 10_000, seed = Long.parseLong(System.getenv().getOrDefault("SEED", "1"));

  public static void main(String[] args) throws Exception {
    if (args[0].equals("run")) run(args[1], args[2], args[3]);
    else check(args[1], Files.createDirectories(Path.of(args[2], args[1])));
  }

  /** The application. The same id finds its committed offsets and state again after a crash. */
  static void run(String id, String protocol, String dir) {
    StreamsBuilder b = new StreamsBuilder();
    KStream<String, String> in = b.stream(id + "-lines");
    in.peek((user, line) -> pause()).flatMapValues(line -> List.of(line.split(" "))).groupBy((user, word) -> word).count(Named.as("words"))
        .toStream().mapValues(String::valueOf).to(id + "-words");
    in.groupByKey().windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(window), Duration.ofHours(1))).count(Named.as("windows"))
        .toStream((w, n) -> w.key() + "@" + w.window().start()).mapValues(String::valueOf).to(id + "-windows");
    b.<String, String>table(id + "-names").join(b.<String, String>table(id + "-cities"), (name, city) -> name + " of " + city).toStream().to(id + "-joined");

    Properties p = new Properties();
    p.putAll(Map.of("application.id", id, "bootstrap.servers", servers, "processing.guarantee", "exactly_once_v2", "group.protocol", protocol, "state.dir", dir,
        "num.stream.threads", protocol.equals("classic") ? 1 : 2, "replication.factor", (int) replicas, "commit.interval.ms", 200, "statestore.cache.max.bytes", 0));
    p.putAll(Map.of("default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class, "auto.offset.reset", "earliest", "producer.transaction.timeout.ms", 4000,
        "max.poll.records", 200));
    if (protocol.equals("classic")) p.putAll(Map.of("session.timeout.ms", 3000, "heartbeat.interval.ms", 500));
    KafkaStreams app = new KafkaStreams(b.build(p), p);
    app.setUncaughtExceptionHandler(e -> {
      e.printStackTrace();
      return org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    Runtime.getRuntime().addShutdownHook(new Thread(() -> app.close(Duration.ofSeconds(10))));
    app.start();
  }

  static int seen;

  /** Makes the application slow enough to be killed midway. */
  static synchronized void pause() {
    if (++seen % 4 != 0) return;
    try {
      Thread.sleep(1);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  static void check(String protocol, Path dir) throws Exception {
    String id = "streams-" + protocol + "-" + UUID.randomUUID().toString().substring(0, 8);
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
      admin.createTopics(List.of("lines", "names", "cities", "words", "windows", "joined").stream().map(t -> new NewTopic(id + "-" + t, partitions, replicas)).toList()).all().get();
    }
    Map<String, Integer> counts = new HashMap<>(), windows = new HashMap<>();
    Map<String, String> names = new HashMap<>(), cities = new HashMap<>(), joined = new HashMap<>();
    write(id, counts, windows, names, cities);
    for (String k : names.keySet()) if (cities.containsKey(k)) joined.put(k, names.get(k) + " of " + cities.get(k));

    Output out = new Output(id);
    Process app = start(id, protocol, dir);
    try {
      for (int kill = 1; kill <= 2; kill++) {
        int enough = lines * words * kill / 4;
        cell(protocol + "/runs-" + kill, app, () -> out.until(o -> o.words >= enough, 180));
        app.destroyForcibly().waitFor();
        out.until(o -> true, 1);
        if (out.words >= lines * words) throw new AssertionError("the application had finished before it was killed");
        if (kill == 2) delete(dir.resolve("state")); // it has forgotten the name of its open transactions, so they have to time out
        app = start(id, protocol, dir);
      }
      cell(protocol + "/finishes", app, () -> out.until(o -> o.words >= lines * words && o.lines >= lines && o.joined.equals(joined), 180));
      app.destroy();
      boolean ended = app.waitFor(20, TimeUnit.SECONDS);
      cell(protocol + "/stops", null, () -> { if (!ended) throw new AssertionError("it did not stop within 20 s"); });
      out.until(o -> false, 1);
      cell(protocol + "/words", null, () -> same(counts, out.counts));
      cell(protocol + "/windows", null, () -> same(windows, out.windows));
      cell(protocol + "/joined", null, () -> same(joined, out.joined));
    } finally {
      app.destroyForcibly();
      out.consumer.close();
    }
  }

  /** Writes the input, and fills the maps with what is to be computed from it. */
  static void write(String id, Map<String, Integer> counts, Map<String, Integer> windows, Map<String, String> names, Map<String, String> cities) {
    Random random = new Random(seed);
    try (Producer<String, String> producer = new KafkaProducer<>(Map.of("bootstrap.servers", servers, "linger.ms", 20), new StringSerializer(), new StringSerializer())) {
      for (int i = 0; i < lines; i++) {
        String user = "user" + random.nextInt(users);
        StringJoiner line = new StringJoiner(" ");
        for (int w = 0; w < words; w++) {
          String word = "word" + (int) Math.abs(random.nextGaussian() * 30);
          line.add(word);
          counts.merge(word, 1, Integer::sum);
        }
        long time = 1_700_000_000_000L + i * 20L - random.nextInt(15_000); // out of order
        windows.merge(user + "@" + (time - time % window), 1, Integer::sum);
        producer.send(new ProducerRecord<>(id + "-lines", null, time, user, line.toString()));
        if (i % 10 != 0) continue;
        Map<String, String> table = random.nextBoolean() ? names : cities;
        table.put(user, "v" + i);
        producer.send(new ProducerRecord<>(id + (table == names ? "-names" : "-cities"), null, time, user, "v" + i));
      }
    }
  }

  static void delete(Path dir) throws Exception {
    try (var files = Files.walk(dir)) {
      for (Path f : files.sorted(Comparator.reverseOrder()).toList()) Files.delete(f);
    }
  }

  static Process start(String id, String protocol, Path dir) throws Exception {
    List<String> command = new ArrayList<>(List.of(ProcessHandle.current().info().command().get()));
    command.addAll(java.lang.management.ManagementFactory.getRuntimeMXBean().getInputArguments());
    command.addAll(List.of("-cp", System.getProperty("java.class.path"), "Streams", "run", id, protocol, dir.resolve("state").toString()));
    return new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(dir.resolve("log").toFile())).start();
  }

  /** What the application has committed so far. */
  static class Output {
    final Consumer<String, String> consumer;
    final String id;
    final Map<String, Integer> counts = new HashMap<>(), windows = new HashMap<>();
    final Map<String, String> joined = new HashMap<>();
    int words, lines;
    String wrong;

    Output(String id) {
      this.id = id;
      consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", servers, "isolation.level", "read_committed", "auto.offset.reset", "earliest", "enable.auto.commit", "false"),
          new StringDeserializer(), new StringDeserializer());
      List<TopicPartition> all = new ArrayList<>();
      for (String t : List.of("words", "windows", "joined")) for (int p = 0; p < partitions; p++) all.add(new TopicPartition(id + "-" + t, p));
      consumer.assign(all);
    }

    void until(java.util.function.Predicate<Output> enough, int seconds) {
      long end = System.nanoTime() + seconds * 1_000_000_000L;
      while (!enough.test(this) && wrong == null && System.nanoTime() < end) {
        for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(100))) {
          if (r.topic().endsWith("-joined")) joined.put(r.key(), r.value());
          else if (r.topic().endsWith("-words")) { words++; next(counts, r); }
          else { lines++; next(windows, r); }
        }
      }
      if (wrong != null) throw new AssertionError(wrong);
      if (!enough.test(this) && seconds > 1) throw new AssertionError("after " + seconds + " s there are " + words + " counts of words, " + lines + " of lines and " + joined.size() + " joined rows");
    }

    void next(Map<String, Integer> counts, ConsumerRecord<String, String> r) {
      int now = Integer.parseInt(r.value()), before = counts.getOrDefault(r.key(), 0);
      if (now != before + 1 && wrong == null) wrong = r.key() + " is counted as " + now + " after " + before + ", at " + r.topic() + "-" + r.partition() + "@" + r.offset();
      counts.put(r.key(), now);
    }
  }

  static void same(Map<?, ?> want, Map<?, ?> got) {
    for (var e : want.entrySet()) if (!e.getValue().equals(got.get(e.getKey()))) throw new AssertionError(e.getKey() + " is " + got.get(e.getKey()) + " instead of " + e.getValue());
    if (want.size() != got.size()) throw new AssertionError(got.size() + " keys instead of " + want.size());
  }

  static void cell(String name, Process app, Runnable check) {
    long start = System.nanoTime();
    try {
      check.run();
      System.out.printf(Locale.ROOT, "ok %s %.1fs%n", name, (System.nanoTime() - start) / 1e9);
    } catch (AssertionError e) {
      System.out.println("FAIL " + name + ": " + e.getMessage() + (app == null || app.isAlive() ? "" : "; the application ended with " + app.exitValue()));
    }
  }
}
