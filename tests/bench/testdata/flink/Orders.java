import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import org.apache.flink.table.annotation.DataTypeHint;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.functions.ScalarFunction;
import org.apache.flink.types.Row;

/**
 * Joins orders in Avro with payments in Protobuf and sums them in windows, once for each line on standard input. It prints
 * the nanoseconds that this takes more than with empty topics. The argument is a broker with the topics.
 */
public class Orders {
    /** Reads the fields of a payment that the join needs. Flink's own format would need generated code. */
    public static class Payment extends ScalarFunction {
        private final int frameBytes;

        public Payment(int frameBytes) {
            this.frameBytes = frameBytes;
        }

        public @DataTypeHint("ROW<id STRING, amount DOUBLE>") Row eval(byte[] record) throws IOException {
            Row payment = new Row(2);
            CodedInputStream in = CodedInputStream.newInstance(record, frameBytes, record.length - frameBytes);
            for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
                switch (WireFormat.getTagFieldNumber(tag)) {
                    case 1 -> payment.setField(0, in.readString());
                    case 4 -> payment.setField(1, in.readDouble());
                    default -> in.skipField(tag);
                }
            }
            return payment;
        }
    }

    /** Reads only the time of a payment, for the watermark. */
    public static class PaidAt extends ScalarFunction {
        public long eval(byte[] record) {
            CodedInputStream in = CodedInputStream.newInstance(record);
            try {
                for (int tag = in.readTag(); WireFormat.getTagFieldNumber(tag) != 2; tag = in.readTag()) {
                    in.skipField(tag);
                }
                return in.readInt64();
            } catch (IOException e) {
                throw new UncheckedIOException(e); // Flink's code for watermarks does not compile with a checked one
            }
        }
    }

    public static void main(String[] args) throws Exception {
        TableEnvironment flink = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        flink.getConfig().set("parallelism.default", "1");
        flink.getConfig().set("pipeline.object-reuse", "true"); // which makes it faster
        flink.createTemporarySystemFunction("payment", new Payment(0));
        flink.createTemporarySystemFunction("paid_at", PaidAt.class);
        sources(flink, "full", args[0], "orders", "payments");
        sources(flink, "empty", args[0], "empty", "empty");
        flink.executeSql("CREATE TABLE totals (`user` STRING, n BIGINT, total DOUBLE, since TIMESTAMP(3)) "
                + "WITH ('connector' = 'blackhole')").await();
        run(flink, "empty"); // loads the classes
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        while (in.readLine() != null) {
            System.out.println(run(flink, "full") - run(flink, "empty"));
        }
    }

    static void sources(TableEnvironment flink, String name, String broker, String orders, String payments)
            throws Exception {
        String table = "CREATE TABLE %s_%s (%s, WATERMARK FOR happened AS happened) WITH ('connector' = 'kafka', "
                + "'properties.bootstrap.servers' = '" + broker + "', 'topic' = '%s', 'format' = '%s', "
                + "'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset')";
        flink.executeSql(table.formatted(name, "orders", "id STRING NOT NULL, ts BIGINT NOT NULL, `user` STRING NOT NULL, "
                + "country STRING NOT NULL, url STRING NOT NULL, happened AS TO_TIMESTAMP_LTZ(ts, 3)", orders, "avro")).await();
        flink.executeSql(table.formatted(name, "payments",
                "record BYTES, paid AS payment(record), happened AS TO_TIMESTAMP_LTZ(paid_at(record), 3)", payments, "raw"))
                .await();
    }

    static long run(TableEnvironment flink, String name) throws Exception {
        String windows = "(SELECT %s, window_start, window_end, window_time FROM TUMBLE(TABLE " + name + "_%s, "
                + "DESCRIPTOR(happened), INTERVAL '10' SECOND))";
        long began = System.nanoTime();
        flink.executeSql("INSERT INTO totals SELECT o.`user`, COUNT(*), SUM(p.amount), o.window_start FROM "
                + windows.formatted("id, `user`", "orders") + " o JOIN "
                + windows.formatted("paid.id AS id, paid.amount AS amount", "payments") + " p "
                + "ON o.id = p.id AND o.window_start = p.window_start AND o.window_end = p.window_end "
                + "GROUP BY o.`user`, o.window_start, o.window_end").await();
        return System.nanoTime() - began;
    }
}
