import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Joins the tables orders and customers with their state in RocksDB, and sums by city. See OnRocksDb. */
public class Shop {
    public static void main(String[] args) throws Exception {
        OnRocksDb.measure(args, Shop::run);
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
                + "WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '"
                + Files.createDirectories(files.resolve(name)) + "')").await();
        flink.executeSql("CREATE VIEW " + name + " AS SELECT * FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY " + key
                + " ORDER BY came DESC) AS place FROM " + name + "_changes) WHERE place = 1").await();
    }
}
