import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * Starts four clients with default settings for each line "PREFIX BOOTSTRAP" of its input. They use all three partitions
 * of the topic "t". After each step a client prints its name, and when the step began in Unix milliseconds.
 */
public class Failover {
    static final int PARTITIONS = 3;

    public static void main(String[] args) {
        for (var in = new Scanner(System.in); in.hasNext(); ) {
            String prefix = in.next(), servers = in.next();
            start(() -> produce(prefix + "idempotent", servers, false));
            start(() -> produce(prefix + "transactional", servers, true));
            start(() -> consume(prefix + "classic", servers, "classic"));
            start(() -> consume(prefix + "consumer", servers, "consumer"));
        }
        System.exit(0);
    }

    static void start(Callable<Void> client) {
        new Thread(() -> {
            try {
                client.call();
            } catch (Exception e) {
                e.printStackTrace();
                System.exit(1);
            }
        }).start();
    }

    static Void produce(String name, String servers, boolean transactional) throws Exception {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers));
        if (transactional) settings.put("transactional.id", name);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        if (transactional) producer.initTransactions();
        while (true) {
            long began = System.currentTimeMillis();
            if (transactional) producer.beginTransaction();
            for (int p = 0; p < PARTITIONS; p++) producer.send(new ProducerRecord<>("t", p, null, name)).get();
            if (transactional) producer.commitTransaction();
            System.out.println(name + " " + began);
            Thread.sleep(200);
        }
    }

    /** A step reads a new record of each partition, and commits. */
    static Void consume(String name, String servers, String protocol) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", name, "group.protocol", protocol);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("t"));
        while (true) {
            long began = System.currentTimeMillis();
            for (var seen = new HashSet<Integer>(); seen.size() < PARTITIONS; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (record.timestamp() >= began) seen.add(record.partition());
                }
            }
            consumer.commitSync();
            System.out.println(name + " " + began);
        }
    }
}
