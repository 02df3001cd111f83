import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.LongAdder;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Sends records with Kafka's own client. Each line of standard input is a load: BROKER TOPIC PARTITIONS PRODUCERS BYTES
 * SYNC WARM_MS RUN_MS. SYNC is true for a topic that is synced after each batch. One producer sends large batches;
 * several wait for each answer. The answer is lines with a latency in microseconds and how many records had it, and an
 * empty line.
 */
public class Load {
    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            new Load(in).run();
        }
    }

    final String broker;
    final String topic;
    final int partitions;
    final int producers;
    final byte[] value;
    final boolean sync;
    final long from;
    final long until;
    final Map<Long, LongAdder> latencies = new ConcurrentHashMap<>();

    Load(Scanner in) throws Exception {
        broker = in.next();
        topic = in.next();
        partitions = in.nextInt();
        producers = in.nextInt();
        value = new byte[in.nextInt()];
        new Random(1).nextBytes(value);
        sync = in.nextBoolean();
        create();
        from = System.nanoTime() + in.nextLong() * 1_000_000;
        until = from + in.nextLong() * 1_000_000;
    }

    void create() throws Exception {
        Map<String, String> settings = sync ? Map.of("flush.messages", "1") : Map.of();
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker))) {
            admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1).configs(settings))).all().get();
        } catch (ExecutionException e) {
            if (!(e.getCause() instanceof TopicExistsException)) throw e;
        }
    }

    void run() throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(producers);
        List<Future<Void>> running = new ArrayList<>();
        for (int i = 0; i < producers; i++) running.add(threads.submit(this::produce));
        for (Future<Void> one : running) one.get();
        threads.shutdown();
        latencies.forEach((latency, count) -> System.out.println(latency + " " + count));
        System.out.println();
    }

    Void produce() throws Exception {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", broker, "acks", "all"));
        if (producers == 1) {
            settings.putAll(Map.of("batch.size", 512 << 10, "linger.ms", 5, "buffer.memory", 64 << 20));
        } else {
            settings.put("linger.ms", 0);
        }
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            while (System.nanoTime() < until) {
                long sent = System.nanoTime();
                Future<RecordMetadata> answer = producer.send(new ProducerRecord<>(topic, value), (at, error) -> answered(sent, error));
                if (producers > 1) answer.get();
            }
        }
        return null;
    }

    void answered(long sent, Exception error) {
        if (error != null) {
            error.printStackTrace();
            System.exit(1);
        }
        long now = System.nanoTime();
        if (now < from || now > until) return;
        long micros = Math.max(1, (now - sent) / 1000);
        long unit = Math.max(1, Long.highestOneBit(micros) >> 6);
        latencies.computeIfAbsent(micros / unit * unit, l -> new LongAdder()).increment();
    }
}
