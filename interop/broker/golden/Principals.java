import java.io.*;
import java.util.*;
import org.apache.kafka.common.security.kerberos.*;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Reads lines "ssl RULES SUBJECT" and "kerberos RULES NAME", separated by tabs, and adds the name that Apache Kafka makes of each, or "!" if it refuses. */
public class Principals {
  public static void main(String[] args) throws IOException {
    PrintStream out = new PrintStream(System.out, true, "UTF-8");
    for (String line : (Iterable<String>) new BufferedReader(new InputStreamReader(System.in, "UTF-8")).lines()::iterator) {
      String[] f = line.split("\t", -1);
      String name;
      try {
        name = f[0].equals("ssl") ? SslPrincipalMapper.fromRules(f[1]).getName(f[2])
          : KerberosShortNamer.fromUnparsedRules("EXAMPLE.COM", List.of(f[1].split("\\s*,\\s*", -1))).shortName(KerberosName.parse(f[2]));
      } catch (Exception e) {
        name = "!";
      }
      out.println(f[0] + "\t" + f[1] + "\t" + f[2] + "\t" + name);
    }
  }
}
