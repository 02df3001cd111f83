import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/**
 * Filters events and sums them in windows, once for each line on standard input, which names the source: "file" or
 * "topic". It prints the nanoseconds that this takes more than with an empty source, so that the start of a job does not
 * count. Arguments: a file, an empty file, a broker, a topic, an empty topic.
 */
public class Windows {
    public static void main(String[] args) throws Exception {
        TableEnvironment flink = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        flink.getConfig().set("parallelism.default", Integer.toString(Runtime.getRuntime().availableProcessors()));
        flink.getConfig().set("pipeline.object-reuse", "true"); // which makes it faster
        String file = "'connector' = 'filesystem', 'path' = '%s'";
        String topic = "'connector' = 'kafka', 'properties.bootstrap.servers' = '" + args[2] + "', 'topic' = '%s', "
                + "'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'";
        source(flink, "file_full", file.formatted(args[0]));
        source(flink, "file_empty", file.formatted(args[1]));
        source(flink, "topic_full", topic.formatted(args[3]));
        source(flink, "topic_empty", topic.formatted(args[4]));
        flink.executeSql("CREATE TABLE totals (`user` STRING, n BIGINT, total DOUBLE, since TIMESTAMP(3)) "
                + "WITH ('connector' = 'blackhole')").await();
        run(flink, "file_empty"); // loads the classes
        run(flink, "topic_empty");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String name = in.readLine(); name != null; name = in.readLine()) {
            System.out.println(run(flink, name + "_full") - run(flink, name + "_empty"));
        }
    }

    static void source(TableEnvironment flink, String name, String connector) throws Exception {
        flink.executeSql("CREATE TABLE " + name + " (ts BIGINT, `user` STRING, status STRING, amount DOUBLE, "
                + "happened AS TO_TIMESTAMP_LTZ(ts, 3), WATERMARK FOR happened AS happened - INTERVAL '1' SECOND) "
                + "WITH ('format' = 'json', " + connector + ")").await();
    }

    static long run(TableEnvironment flink, String source) throws Exception {
        long began = System.nanoTime();
        flink.executeSql("INSERT INTO totals SELECT `user`, COUNT(*), SUM(amount), window_start FROM TABLE(TUMBLE(TABLE "
                + source + ", DESCRIPTOR(happened), INTERVAL '10' SECOND)) WHERE status = 'ok' AND amount > 10 "
                + "GROUP BY `user`, window_start, window_end").await();
        return System.nanoTime() - began;
    }
}
