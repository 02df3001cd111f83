import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Sums the table visits by ID in a tumbling window of a day, with the state in RocksDB. See OnRocksDb. */
public class Visits {
    public static void main(String[] args) throws Exception {
        OnRocksDb.measure(args, Visits::run);
    }

    static long run(Configuration settings, Path files, long patience) throws Exception {
        TableEnvironment flink = TableEnvironment.create(
                EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(settings).build());
        flink.executeSql("CREATE TABLE visits (ts BIGINT, id STRING, amount BIGINT, happened AS TO_TIMESTAMP_LTZ(ts, 3), "
                + "WATERMARK FOR happened AS happened) WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '"
                + Files.createDirectories(files.resolve("visits")) + "')").await();
        flink.executeSql("CREATE TABLE totals (id STRING, n BIGINT, a BIGINT, since TIMESTAMP(3)) "
                + "WITH ('connector' = 'blackhole')").await();
        long began = System.nanoTime();
        var job = flink.executeSql("INSERT INTO totals SELECT id, COUNT(*), SUM(amount), window_start FROM "
                + "TABLE(TUMBLE(TABLE visits, DESCRIPTOR(happened), INTERVAL '1' DAY)) GROUP BY id, window_start, window_end");
        job.await(patience - (System.nanoTime() - began), TimeUnit.NANOSECONDS);
        return System.nanoTime() - began;
    }
}
