package example;

import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.transforms.Transformation;

/** A transform that only Java has. It changes nothing, but fails with its secret if it has one. */
public class Same<R extends ConnectRecord<R>> implements Transformation<R> {
  private Object pin;

  @Override
  public void configure(Map<String, ?> config) {
    pin = config.get("pin");
  }

  @Override
  public R apply(R record) {
    if (pin != null) {
      throw new DataException("the pin " + pin + " is wrong");
    }
    return record;
  }

  @Override
  public ConfigDef config() {
    return new ConfigDef().define("pin", ConfigDef.Type.PASSWORD, null, ConfigDef.Importance.LOW, "A secret.");
  }

  @Override
  public void close() {}
}
