package example;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.transforms.Transformation;

/** A transform that harms its JVM at the first record, in the way that its key "by" names. */
public class Crash<R extends ConnectRecord<R>> implements Transformation<R> {
  private final List<Object> kept = new ArrayList<>();
  private String by;

  @Override
  public void configure(Map<String, ?> config) {
    by = String.valueOf(config.get("by"));
  }

  @Override
  public R apply(R record) {
    switch (by) {
      case "heap" -> kept.add(new byte[1 << 30]);
      case "direct" -> kept.add(ByteBuffer.allocateDirect(1 << 30));
      case "exit" -> System.exit(0);
      case "halt" -> Runtime.getRuntime().halt(3);
      default -> {}
    }
    return record;
  }

  @Override
  public ConfigDef config() {
    return new ConfigDef();
  }

  @Override
  public void close() {}
}
