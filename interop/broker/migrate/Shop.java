import java.io.FileReader;
import java.io.FileWriter;
import java.io.IOException;
import java.io.Reader;
import java.io.Writer;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;

/** The shop's Java applications: `Shop billing PROPERTIES OUTPUT` and `Shop totals PROPERTIES STATE-DIR`. SIGTERM stops them. */
public class Shop {
  private static volatile boolean stopping;

  public static void main(String[] args) throws IOException {
    Properties properties = new Properties();
    try (Reader file = new FileReader(args[1])) {
      properties.load(file);
    }
    properties.put("session.timeout.ms", "6000");
    properties.put("heartbeat.interval.ms", "1000");
    properties.put("auto.offset.reset", "earliest");

    if (args[0].equals("billing")) {
      billing(properties, args[2]);
    } else {
      totals(properties, args[2]);
    }
  }

  /** An ordinary group. It appends a line with the topic, the partition and the value of each record to a file. */
  private static void billing(Properties properties, String output) throws IOException {
    properties.put("group.id", "billing");
    properties.put("isolation.level", "read_committed");
    properties.put("enable.auto.commit", "false");

    CountDownLatch closed = new CountDownLatch(1);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stopping = true;
      try {
        closed.await();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }));

    try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        Writer out = new FileWriter(output, true)) {
      consumer.subscribe(List.of("orders", "payments", "totals"));
      while (!stopping) {
        for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(200))) {
          out.write(r.topic() + " " + r.partition() + " " + r.value() + "\n");
        }
        out.flush();
        consumer.commitSync();
        pause();
      }
    } finally {
      closed.countDown();
    }
  }

  private static void pause() {
    try {
      Thread.sleep(100);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Adds up the payments of each account, exactly once. A payment is a number, and its account is the remainder of a division by
   * 17. Nothing is cached, so each payment gives one result, ACCOUNT:COUNT:SUM.
   */
  private static void totals(Properties properties, String stateDir) {
    properties.put("application.id", "totals");
    properties.put("state.dir", stateDir);
    properties.put("processing.guarantee", "exactly_once_v2");
    properties.put("commit.interval.ms", "300");
    properties.put("repartition.purge.interval.ms", "3000");
    properties.put("statestore.cache.max.bytes", "0");
    properties.put("default.key.serde", Serdes.StringSerde.class.getName());
    properties.put("default.value.serde", Serdes.StringSerde.class.getName());

    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream("payments")
        .groupBy((key, payment) -> String.valueOf(Long.parseLong(payment) % 17), Grouped.as("by-account"))
        .aggregate(() -> "0:0", (account, payment, total) -> add(total, payment), Materialized.as("sums"))
        .toStream()
        .mapValues((account, total) -> account + ":" + total)
        .to("totals");

    KafkaStreams streams = new KafkaStreams(builder.build(), properties);
    streams.setUncaughtExceptionHandler(e -> {
      e.printStackTrace();
      return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }

  private static String add(String total, String payment) {
    String[] parts = total.split(":");
    return (Long.parseLong(parts[0]) + 1) + ":" + (Long.parseLong(parts[1]) + Long.parseLong(payment));
  }
}
