import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoCollection;
import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import javax.jms.MessageProducer;
import javax.jms.Session;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.broker.BrokerService;
import org.apache.activemq.command.ActiveMQQueue;
import org.bson.Document;
import org.h2.tools.Server;

/**
 * Runs ActiveMQ and H2, and changes MongoDB. Its argument is the first of four ports: its own for HTTP, and those of
 * MongoDB, ActiveMQ and H2.
 */
public class Systems {
  private static final String HOST = "127.0.0.1";
  private static final ActiveMQQueue QUEUE = new ActiveMQQueue("jobs");

  private final Random random = new Random(1);
  private final BrokerService broker = new BrokerService();
  private MongoCollection<Document> documents;
  private Session session;
  private MessageProducer producer;
  private Statement target;
  private int written;

  public static void main(String[] args) throws Exception {
    int port = Integer.parseInt(args[0]);
    Systems systems = new Systems();
    systems.connectMongo(port + 1);
    systems.startQueue(port + 2);
    systems.startTarget(port + 3);

    HttpServer server = HttpServer.create(new InetSocketAddress(HOST, port), 0);
    serve(server, "/write", systems::write);
    serve(server, "/compare", systems::compare);
    serve(server, "/queued", systems::queued);
    server.start();
  }

  private static void serve(HttpServer server, String path, Callable<String> answer) {
    server.createContext(path, exchange -> {
      String text;
      try {
        text = answer.call();
      } catch (Exception e) {
        text = e.toString();
      }

      exchange.sendResponseHeaders(200, 0);
      exchange.getResponseBody().write(text.getBytes());
      exchange.close();
    });
  }

  /** Change streams need a replica set. */
  private void connectMongo(int port) {
    String address = HOST + ":" + port;
    Document member = new Document("_id", 0).append("host", address);
    Document set = new Document("_id", "rs0").append("members", List.of(member));
    try (MongoClient direct = MongoClients.create("mongodb://" + address + "/?directConnection=true")) {
      direct.getDatabase("admin").runCommand(new Document("replSetInitiate", set));
    }

    documents = MongoClients.create("mongodb://" + address + "/?replicaSet=rs0&w=1").getDatabase("shop").getCollection("items");
  }

  private void startQueue(int port) throws Exception {
    String url = "tcp://" + HOST + ":" + port;
    broker.setPersistent(false);
    broker.setUseJmx(false);
    broker.addConnector(url);
    broker.start();

    session = new ActiveMQConnectionFactory(url).createConnection().createSession(false, Session.AUTO_ACKNOWLEDGE);
    producer = session.createProducer(QUEUE);
  }

  private void startTarget(int port) throws Exception {
    System.setProperty("h2.bindAddress", HOST);
    target = DriverManager.getConnection("jdbc:h2:mem:copy;DATABASE_TO_LOWER=TRUE", "copier", "h2-secret").createStatement();
    target.execute("CREATE TABLE changes (_id INT, version INT)");
    Server.createTcpServer("-tcpPort", String.valueOf(port)).start();
  }

  /** Sends 100 messages, and inserts or replaces as many documents. Each change has a version of its own. */
  private String write() throws Exception {
    for (int i = 0; i < 100; i++, written++) {
      Document key = new Document("_id", written < 100 ? written : random.nextInt(written));
      Document document = new Document(key).append("version", written);
      if (documents.replaceOne(key, document).getMatchedCount() == 0) {
        documents.insertOne(document);
      }

      producer.send(session.createTextMessage("job-" + written));
    }
    return "written " + written;
  }

  /** The target must have every change, and the last one of each document must be the document. */
  private String compare() throws Exception {
    Map<Integer, Integer> want = new TreeMap<>();
    for (Document document : documents.find()) {
      want.put(document.getInteger("_id"), document.getInteger("version"));
    }

    Map<Integer, Integer> got = new TreeMap<>();
    int changes = 0;
    ResultSet rows = target.executeQuery("SELECT _id, MAX(version), COUNT(DISTINCT version) FROM changes GROUP BY _id");
    while (rows.next()) {
      got.put(rows.getInt(1), rows.getInt(2));
      changes += rows.getInt(3);
    }

    return got.equals(want) && changes == written ? "equal" : changes + " of " + written + " changes";
  }

  private String queued() throws Exception {
    return broker.getDestination(QUEUE).getDestinationStatistics().getMessages().getCount() + " queued";
  }
}
