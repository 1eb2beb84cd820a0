import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.serialization.StringSerializer;

/** The logins of ./suite for the Java client. Prints a line "ok NAME" or "FAIL NAME: why" for each. */
public class Logins {
  static final String security = "org.apache.kafka.common.security.";

  static Map<String, Object> config(String mechanism, boolean tls, String jaas) {
    Map<String, Object> c = new HashMap<>(Map.of("bootstrap.servers", System.getenv(tls ? "TLS" : "BOOTSTRAP"), "security.protocol", tls ? "SASL_SSL" : "SASL_PLAINTEXT", "sasl.mechanism", mechanism, "sasl.jaas.config", jaas));
    if (tls) c.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", "ca.pem"));
    if (mechanism.equals("OAUTHBEARER"))
      c.putAll(Map.of("sasl.oauthbearer.token.endpoint.url", Path.of("token").toAbsolutePath().toUri().toString().replace("file:/", "file:///").replace("file://///", "file:///"),
        "sasl.login.callback.handler.class", security + "oauthbearer.OAuthBearerLoginCallbackHandler"));
    return c;
  }

  static String jaas(String mechanism, String password) {
    return switch (mechanism) {
      case "PLAIN" -> security + "plain.PlainLoginModule required username=\"alice\" password=\"" + password + "\";";
      case "OAUTHBEARER" -> security + "oauthbearer.OAuthBearerLoginModule required;";
      default -> security + "scram.ScramLoginModule required username=\"alice\" password=\"" + password + "\";";
    };
  }

  static void produce(Map<String, Object> config, String topic) throws Exception {
    try (Producer<String, String> p = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      p.send(new ProducerRecord<>(topic, "x")).get(20, TimeUnit.SECONDS);
    }
  }

  interface Check { void run() throws Exception; }

  static void cell(String name, Check check) {
    try {
      check.run();
      System.out.println("ok java/" + name);
    } catch (Throwable e) {
      System.out.println(("FAIL java/" + name + ": " + e).replace('\n', ' '));
    }
  }

  static void kerberos() {
    Map<String, Object> c = config("GSSAPI", false, "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=\"" + System.getenv("KERBEROS_KEYTAB") + "\" principal=\"alice@EXAMPLE.COM\";");
    c.put("bootstrap.servers", System.getenv("KERBEROS"));
    cell("GSSAPI", () -> {
      c.put("sasl.kerberos.service.name", "kafka");
      produce(c, "login-java-kerberos");
      c.put("sasl.kerberos.service.name", "other");
      try {
        produce(c, "login-java-kerberos");
      } catch (ExecutionException e) {
        if (e.getCause() instanceof SaslAuthenticationException) return;
        throw e;
      }
      throw new AssertionError("a ticket for another service was accepted");
    });
  }

  public static void main(String[] args) {
    if (System.getenv("KERBEROS") != null) kerberos();
    if (args.length > 0) return;
    for (String m : List.of("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"))
      cell(m, () -> {
        produce(config(m, false, jaas(m, "secret")), "login-java");
        if (m.equals("OAUTHBEARER")) return;
        try {
          produce(config(m, false, jaas(m, "wrong")), "login-java");
        } catch (ExecutionException e) {
          if (e.getCause() instanceof SaslAuthenticationException) return;
          throw e;
        }
        throw new AssertionError("a wrong password was accepted");
      });
    cell("SCRAM-SHA-512-tls", () -> produce(config("SCRAM-SHA-512", true, jaas("SCRAM-SHA-512", "secret")), "login-java"));
    cell("file", () -> {
      Properties p = new Properties();
      try (var in = Files.newInputStream(Path.of(System.getenv("FILES"), "client.properties"))) {
        p.load(in);
      }
      Map<String, Object> config = new HashMap<>();
      p.forEach((k, v) -> config.put((String) k, v));
      produce(config, "files");
    });
    cell("delegation-token", () -> {
      try (Admin admin = Admin.create(config("SCRAM-SHA-512", false, jaas("SCRAM-SHA-512", "secret")))) {
        DelegationToken t = admin.createDelegationToken().delegationToken().get();
        String jaas = security + "scram.ScramLoginModule required username=\"" + t.tokenInfo().tokenId() + "\" password=\"" + t.hmacAsBase64String() + "\" tokenauth=\"true\";";
        produce(config("SCRAM-SHA-256", false, jaas), "login-java");
        admin.renewDelegationToken(t.hmac()).expiryTimestamp().get();
        if (admin.describeDelegationToken().delegationTokens().get().size() != 1) throw new AssertionError("the token is not listed");
        admin.expireDelegationToken(t.hmac(), new ExpireDelegationTokenOptions().expiryTimePeriodMs(-1)).expiryTimestamp().get();
      }
    });
  }
}
