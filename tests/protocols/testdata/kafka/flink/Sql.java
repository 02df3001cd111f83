import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

/**
 * Runs the statements on standard input with Flink SQL, each until it ends: [SETTING VALUE]... A semicolon at the end of
 * a line separates statements.
 */
public class Sql {
    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        for (int i = 0; i < args.length; i += 2) settings.setString(args[i], args[i + 1]);
        TableEnvironment flink = TableEnvironment.create(settings);
        for (String statement : new String(System.in.readAllBytes()).trim().split(";\n")) {
            var result = flink.executeSql(statement);
            result.getJobClient().ifPresent(job -> System.out.println("started " + job.getJobID()));
            result.await();
        }
    }
}
