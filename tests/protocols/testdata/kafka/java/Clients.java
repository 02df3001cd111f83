import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

/** Uses Kafka's own clients against the broker in the first argument, and fails if an answer is not as from Kafka. */
public class Clients {
    static final int RECORDS = 1000;
    static final Duration PATIENCE = Duration.ofSeconds(90);
    static Map<String, Object> settings = new HashMap<>();

    public static void main(String[] args) throws Exception {
        settings.put("bootstrap.servers", args[0]);
        settings.put("default.api.timeout.ms", PATIENCE.toMillis() + "");
        try (Admin admin = Admin.create(settings)) {
            topics(admin);
            produce();
            consume(admin);
            share(admin);
            transact(admin);
            refuse(admin);
        }
    }

    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
        System.out.println(what);
    }

    static void topics(Admin admin) throws Exception {
        NewTopic wanted = new NewTopic("java", 4, (short) 1).configs(Map.of("retention.ms", "3600000"));
        CreateTopicsResult created = admin.createTopics(List.of(wanted));
        created.all().get();
        check(created.numPartitions("java").get() == 4, "a topic has 4 partitions");
        String kept = created.config("java").get().get("retention.ms").value();
        check(kept.equals("3600000"), "a new topic has its settings");
        try {
            admin.createTopics(List.of(wanted)).all().get();
            check(false, "a topic is created twice");
        } catch (ExecutionException e) {
            check(e.getCause() instanceof TopicExistsException, "a topic cannot be created twice");
        }
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, "java");
        ConfigEntry size = new ConfigEntry("retention.bytes", "1000000000");
        AlterConfigOp change = new AlterConfigOp(size, AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
        Config config = admin.describeConfigs(List.of(topic)).all().get().get(topic);
        check(config.get("retention.bytes").value().equals("1000000000"), "a setting is changed");
        TopicDescription described = admin.describeTopics(List.of("java")).allTopicNames().get().get("java");
        check(described.partitions().size() == 4, "a topic is described");
        check(admin.describeCluster().nodes().get().size() == 1, "the cluster has one node");
    }

    static void produce() throws Exception {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            List<java.util.concurrent.Future<RecordMetadata>> sent = new ArrayList<>();
            for (int i = 0; i < RECORDS; i++) {
                sent.add(producer.send(new ProducerRecord<>("java", "key" + i % 10, "value" + i)));
            }
            long last = 0;
            for (var one : sent) last = Math.max(last, one.get().offset());
            check(last > RECORDS / 5, "an idempotent producer sends " + RECORDS + " records");
        }
    }

    static KafkaConsumer<String, String> consumer(String group) {
        Map<String, Object> own = new HashMap<>(settings);
        own.put("group.id", group);
        own.put("auto.offset.reset", "earliest");
        own.put("enable.auto.commit", "false");
        own.put("isolation.level", "read_committed");
        own.put("heartbeat.interval.ms", "300");
        own.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor");
        return new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer());
    }

    /** Reads until there are n records, and returns the last value of each key. */
    static Map<String, String> read(KafkaConsumer<String, String> consumer, int n) {
        Map<String, String> last = new TreeMap<>();
        for (long end = System.currentTimeMillis() + PATIENCE.toMillis(); n > 0; ) {
            if (System.currentTimeMillis() > end) throw new AssertionError(n + " records are missing");
            for (var r : consumer.poll(Duration.ofMillis(200))) {
                last.put(r.key(), r.value());
                n--;
            }
        }
        return last;
    }

    static void consume(Admin admin) throws Exception {
        try (var consumer = consumer("readers")) {
            consumer.subscribe(List.of("java"));
            String last = read(consumer, RECORDS).get("key9");
            check(last.equals("value" + (RECORDS - 1)), "a consumer reads the records of a key in order");
            consumer.commitSync();
            consumer.seekToBeginning(consumer.assignment());
            read(consumer, RECORDS);
            check(true, "it reads them again after a seek");
            TopicPartition first = new TopicPartition("java", 0);
            var found = consumer.offsetsForTimes(Map.of(first, 1L)).get(first);
            check(found == null || found.offset() == 0, "it finds an offset by time");
            consumer.commitSync(Map.of(first, new OffsetAndMetadata(0)));
        }
        var offsets = admin.listConsumerGroupOffsets("readers").partitionsToOffsetAndMetadata().get();
        long first = offsets.get(new TopicPartition("java", 0)).offset();
        check(offsets.size() == 4 && first == 0, "commits are listed, also those that go back");
    }

    static void share(Admin admin) throws Exception {
        try (var one = consumer("sharers"); var two = consumer("sharers")) {
            one.subscribe(List.of("java"));
            two.subscribe(List.of("java"));
            long end = System.currentTimeMillis() + PATIENCE.toMillis();
            while (one.assignment().size() != 2 || two.assignment().size() != 2) {
                if (System.currentTimeMillis() > end) throw new AssertionError("two consumers do not share");
                one.poll(Duration.ofMillis(50));
                two.poll(Duration.ofMillis(50));
            }
            var group = admin.describeConsumerGroups(List.of("sharers")).all().get().get("sharers");
            check(group.members().size() == 2, "two consumers share the partitions");
            try {
                admin.deleteConsumerGroups(List.of("sharers")).all().get();
                check(false, "a group with members is deleted");
            } catch (ExecutionException e) {
                check(e.getCause() instanceof GroupNotEmptyException, "a group with members cannot be deleted");
            }
        }
        admin.deleteConsumerGroups(List.of("readers")).all().get();
        admin.deleteTopics(List.of("java")).all().get();
        check(!admin.listTopics().names().get().contains("java"), "the topic is deleted");
    }

    static KafkaProducer<String, String> transactional() {
        Map<String, Object> own = new HashMap<>(settings);
        own.put("transactional.id", "java");
        own.put("compression.type", "gzip");
        var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    /** Commits transactions 1 and 3, aborts 2, and leaves 4 open for a successor to abort. */
    static void transact(Admin admin) throws Exception {
        TopicPartition partition = new TopicPartition("transactions", 0);
        admin.createTopics(List.of(new NewTopic(partition.topic(), 1, (short) 1))).all().get();
        try (var producer = transactional(); var consumer = consumer("transactions")) {
            for (int n = 1; n <= 4; n++) {
                producer.beginTransaction();
                for (int i = 0; i < 3; i++) producer.send(new ProducerRecord<>(partition.topic(), "" + n));
                producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(n)), consumer.groupMetadata());
                producer.flush();
                if (n % 2 == 1) producer.commitTransaction();
                if (n == 2) producer.abortTransaction();
            }
            transactional().close();
            try {
                producer.commitTransaction();
                check(false, "a producer commits after its successor has started");
            } catch (ProducerFencedException e) {
                check(true, "a successor fences a producer");
            }
            long committed = consumer.committed(Set.of(partition)).get(partition).offset();
            check(committed == 3, "a group has the offset of the last committed transaction");
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            long end = admin.listOffsets(Map.of(partition, OffsetSpec.latest())).all().get().get(partition).offset();
            String values = "";
            while (consumer.position(partition) < end) {
                for (var r : consumer.poll(Duration.ofMillis(200))) values += r.value();
            }
            check(values.equals("111333"), "a consumer reaches an aborted end with the committed records: " + values);
        }
    }

    static void refuse(Admin admin) throws Exception {
        Map<String, Object> own = new HashMap<>(settings);
        own.put("group.protocol", "consumer");
        own.put("group.id", "new");
        try (var consumer = new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("java"));
            consumer.poll(PATIENCE);
            check(false, "a consumer uses the protocol of KIP-848");
        } catch (UnsupportedVersionException e) {
            check(true, "the protocol of KIP-848 is refused");
        }
    }
}
