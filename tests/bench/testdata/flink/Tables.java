import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Joins two tables, whose changes are the lines of a file, and sums in groups: once for each line on standard input. */
public class Tables {
    public static void main(String[] args) throws Exception {
        TableEnvironment flink = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        flink.getConfig().set("parallelism.default", "1");
        flink.getConfig().set("table.exec.mini-batch.enabled", "true"); // which makes it faster
        flink.getConfig().set("table.exec.mini-batch.allow-latency", "1 s");
        flink.getConfig().set("table.exec.mini-batch.size", "10000");
        for (String side : new String[] {"left", "right"}) {
            flink.executeSql("CREATE TABLE " + side + "_changes (id STRING, `user` STRING, amount DOUBLE, came AS PROCTIME()) "
                    + "WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = '" + args[0] + "')").await();
            flink.executeSql("CREATE VIEW " + side + "_rows AS SELECT id, `user`, amount FROM (SELECT *, ROW_NUMBER() OVER "
                    + "(PARTITION BY id ORDER BY came DESC) AS place FROM " + side + "_changes) WHERE place = 1").await();
        }
        flink.executeSql("CREATE TABLE totals (`user` STRING, n BIGINT, total DOUBLE) WITH ('connector' = 'blackhole')").await();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        while (in.readLine() != null) {
            long began = System.nanoTime();
            flink.executeSql("INSERT INTO totals SELECT l.`user`, COUNT(*), SUM(r.amount) FROM left_rows l "
                    + "JOIN right_rows r ON l.id = r.id GROUP BY l.`user`").await();
            System.out.println(System.nanoTime() - began);
        }
    }
}
