import java.util.List;
import java.util.Map;
import java.util.Properties;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Time;

/** Two brokers that protect their znodes with SASL ACLs. */
final class Main {
    static KafkaServer broker(int id) {
        var settings = new Properties();
        settings.putAll(Map.of(
                "broker.id", "" + id,
                "listeners", "PLAINTEXT://127.0.0.1:" + (Trial.PORT + id),
                "log.dirs", "broker-" + id,
                "log.cleaner.enable", "false",
                "zookeeper.connect", Trial.GATEWAYS + "/kafka",
                "zookeeper.set.acl", "true"));
        var broker = new KafkaServer(
                KafkaConfig.fromProps(settings, false), Time.SYSTEM, scala.Option.empty(), false);
        broker.startup();
        return broker;
    }

    static void steps() throws Exception {
        var first = broker(0);
        Trial.await("a controller", () -> first.kafkaController().isActive());
        int epoch = first.kafkaController().epoch();
        var second = broker(1);
        Map<String, Object> client = Map.of("bootstrap.servers", "127.0.0.1:" + (Trial.PORT + 1));
        var admin = Admin.create(client);
        var producer = new KafkaProducer<>(client, new StringSerializer(), new StringSerializer());
        var order = new ProducerRecord<>("orders", 0, "key", "value");
        Trial.await("both brokers", () -> admin.describeCluster().nodes().get().size() == 2);

        Trial.killMaster();
        admin.createTopics(List.of(new NewTopic("orders", 12, (short) 2))).all().get();
        long offset = producer.send(order).get().offset();
        assert first.kafkaController().isActive() && first.kafkaController().epoch() == epoch
                : "the controller changed with the cell's master";

        first.shutdown();
        Trial.await("the next controller", () -> second.kafkaController().isActive());
        long next = producer.send(order).get().offset();
        assert next == offset + 1 : "a record was lost or repeated";
    }

    public static void main(String[] words) {
        Trial.run(Main::steps);
    }
}
