import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;

/** A share listener with Spring's defaults. The arguments are the brokers and the queue. */
@Configuration(proxyBeanMethods = false)
@EnableKafka
public class SpringWorker {
    public static void main(String[] args) {
        System.setProperty("brokers", args[0]);
        System.setProperty("queue", args[1]);
        new AnnotationConfigApplicationContext(SpringWorker.class);
    }

    @Bean
    ShareKafkaListenerContainerFactory<String, String> shares() {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", System.getProperty("brokers"),
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);
        return new ShareKafkaListenerContainerFactory<>(new DefaultShareConsumerFactory<>(config));
    }

    @KafkaListener(topics = "${queue}", groupId = "${queue}", containerFactory = "shares")
    public void work(ConsumerRecord<String, String> job) throws InterruptedException {
        String[] words = job.value().split(" ");
        System.out.println("started " + words[0]);
        Thread.sleep((long) (Double.parseDouble(words[1]) * 1000));
        System.out.println("finished " + words[0]);
    }
}
