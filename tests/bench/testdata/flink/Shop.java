import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/**
 * Joins the tables orders and customers with their state in RocksDB, and sums by city. Arguments: a directory with a
 * directory of files for each table, and the bytes of memory for RocksDB. A line on standard input has the milliseconds
 * that this may take. The answer is the nanoseconds that it takes more than with empty tables, or -1 if the time is over.
 */
public class Shop {
    public static void main(String[] args) throws Exception {
        Path full = Path.of(args[0]), empty = full.resolve("empty");
        Files.createDirectories(empty.resolve("orders"));
        Files.createDirectories(empty.resolve("customers"));
        Configuration settings = new Configuration();
        settings.setString("parallelism.default", Integer.toString(Runtime.getRuntime().availableProcessors()));
        settings.setString("state.backend.type", "rocksdb");
        settings.setString("taskmanager.memory.managed.size", args[1] + "b");
        settings.setString("io.tmp.dirs", Files.createDirectories(full.resolve("rocksdb")).toString());
        // These make it faster.
        settings.setString("state.backend.rocksdb.use-bloom-filter", "true");
        settings.setString("pipeline.object-reuse", "true");
        settings.setString("table.exec.mini-batch.enabled", "true");
        settings.setString("table.exec.mini-batch.allow-latency", "1 s");
        settings.setString("table.exec.mini-batch.size", "10000");
        long patience = Long.parseLong(new BufferedReader(new InputStreamReader(System.in)).readLine()) * 1_000_000;
        run(settings, empty, Long.MAX_VALUE); // loads the classes
        if (!Files.readString(Path.of("/proc/self/maps")).contains("rocksdbjni")) {
            throw new IllegalStateException("Flink has not loaded RocksDB");
        }
        long start = run(settings, empty, Long.MAX_VALUE);
        try {
            System.out.println(Math.max(1, run(settings, full, start + patience) - start));
        } catch (TimeoutException e) {
            System.out.println(-1);
        }
        Runtime.getRuntime().halt(0); // the job may still be running
    }

    static long run(Configuration settings, Path files, long patience) throws Exception {
        TableEnvironment flink = TableEnvironment.create(
                EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(settings).build());
        table(flink, files, "orders", "id", "id BIGINT, customer BIGINT, quantity INT, price INT");
        table(flink, files, "customers", "customer", "customer BIGINT, city STRING");
        flink.executeSql("CREATE TABLE totals (city STRING, orders BIGINT, pieces BIGINT, cents BIGINT) "
                + "WITH ('connector' = 'blackhole')").await();
        long began = System.nanoTime();
        var job = flink.executeSql("INSERT INTO totals SELECT c.city, COUNT(*), SUM(CAST(o.quantity AS BIGINT)), "
                + "SUM(CAST(o.price AS BIGINT)) FROM orders o JOIN customers c ON o.customer = c.customer GROUP BY c.city");
        job.await(patience - (System.nanoTime() - began), TimeUnit.NANOSECONDS);
        return System.nanoTime() - began;
    }

    /** Defines a view with the last row of each key. */
    static void table(TableEnvironment flink, Path files, String name, String key, String columns) throws Exception {
        flink.executeSql("CREATE TABLE " + name + "_changes (" + columns + ", came AS PROCTIME()) "
                + "WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '" + files.resolve(name) + "')").await();
        flink.executeSql("CREATE VIEW " + name + " AS SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY " + key
                + " ORDER BY came DESC) AS place FROM " + name + "_changes) WHERE place = 1").await();
    }
}
