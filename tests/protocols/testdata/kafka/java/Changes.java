import java.time.*;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Replaces the topic and the protocol of consumers, at the broker in the first argument. They must miss no record. */
public class Changes {
    static final Duration PATIENCE = Duration.ofSeconds(90);
    static final List<String> failures = new ArrayList<>();
    static Map<String, Object> settings;

    public static void main(String[] args) throws Exception {
        settings = Map.of("bootstrap.servers", args[0]);
        try (Admin admin = Admin.create(settings)) {
            for (String protocol : List.of("classic", "consumer")) {
                recreate(admin, protocol, true);
                recreate(admin, protocol, false);
            }
            restart(admin);
        }
        if (!failures.isEmpty()) throw new AssertionError(failures);
    }

    static void create(Admin admin, String topic) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
    }

    static Set<String> fill(String topic, String prefix, int count) {
        Set<String> values = new TreeSet<>();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; n < count; n++) {
                values.add(prefix + n);
                producer.send(new ProducerRecord<>(topic, prefix + n));
            }
        }
        return values;
    }

    static Consumer<String, String> open(String group, String protocol) {
        Map<String, Object> own = new HashMap<>(settings);
        own.putAll(Map.of("group.id", group, "group.protocol", protocol, "group.instance.id", "pod-0",
            "auto.offset.reset", "earliest", "allow.auto.create.topics", false));
        return new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer());
    }

    static void read(String what, Consumer<String, String> consumer, Set<String> left) {
        for (Instant end = Instant.now().plus(PATIENCE); !left.isEmpty() && Instant.now().isBefore(end);) {
            consumer.poll(Duration.ofMillis(200)).forEach(record -> left.remove(record.value()));
        }
        if (!left.isEmpty()) failures.add(what + " has missed " + left);
    }

    static void recreate(Admin admin, String protocol, boolean subscribes) throws Exception {
        String name = "recreate-" + protocol + "-" + subscribes;
        create(admin, name);
        try (var consumer = open(name, protocol)) {
            if (subscribes) consumer.subscribe(List.of(name));
            else consumer.assign(List.of(new TopicPartition(name, 0)));
            read(name, consumer, fill(name, "old", 5));
            admin.deleteTopics(List.of(name)).all().get();
            create(admin, name);
            Set<String> values = fill(name, "new", 8);
            consumer.commitSync();
            read(name, consumer, values);
        }
    }

    static void restart(Admin admin) throws Exception {
        create(admin, "restart");
        for (String protocol : List.of("classic", "consumer", "classic")) {
            try (var consumer = open("restart", protocol)) {
                consumer.subscribe(List.of("restart"));
                read("a restart with " + protocol, consumer, fill("restart", protocol, 3));
            }
        }
    }
}
