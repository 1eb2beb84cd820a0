import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.json.Json;
import io.vertx.core.json.JsonArray;
import io.vertx.core.json.JsonObject;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import io.vertx.ext.web.handler.BodyHandler;
import io.vertx.kafka.client.producer.KafkaProducer;
import io.vertx.kafka.client.producer.KafkaProducerRecord;
import io.vertx.kafka.client.producer.RecordMetadata;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Produces JSON records over HTTP with the libraries of Strimzi's bridge: Vert.x, Jackson and Kafka's Java client. It has none of
 * the bridge's validation, logging or tracing. Its arguments are the broker and the port.
 */
public final class VertxBridge {
    private VertxBridge() {}

    public static void main(String[] args) {
        Vertx vertx = Vertx.vertx();
        Map<String, String> config = Map.of("bootstrap.servers", args[0], "acks", "all", "linger.ms", "0");
        KafkaProducer<byte[], byte[]> producer = KafkaProducer.create(vertx, config, byte[].class, byte[].class);

        Router router = Router.router(vertx);
        router.get("/ready").handler(RoutingContext::end);
        router.post("/topics/:topic").handler(BodyHandler.create(false)).handler(context -> produce(producer, context));
        vertx.createHttpServer().requestHandler(router).listen(Integer.parseInt(args[1]), "127.0.0.1");
    }

    private static void produce(KafkaProducer<byte[], byte[]> producer, RoutingContext context) {
        JsonArray records = context.body().asJsonObject().getJsonArray("records");
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        for (int i = 0; i < records.size(); i++) {
            JsonObject record = records.getJsonObject(i);
            byte[] key = Json.encodeToBuffer(record.getValue("key")).getBytes();
            byte[] value = Json.encodeToBuffer(record.getValue("value")).getBytes();
            sent.add(producer.send(KafkaProducerRecord.create(context.pathParam("topic"), key, value)));
        }

        Future.all(sent).onFailure(context::fail).onSuccess(all -> {
            JsonArray offsets = new JsonArray();
            for (Future<RecordMetadata> each : sent) {
                offsets.add(JsonObject.of("partition", each.result().getPartition(), "offset", each.result().getOffset()));
            }
            context.response().putHeader("Content-Type", "application/vnd.kafka.v2+json");
            context.end(JsonObject.of("offsets", offsets).toBuffer());
        });
    }
}
