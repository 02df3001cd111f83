import java.util.HexFormat;
import java.util.Scanner;
import org.apache.kafka.clients.producer.internals.BuiltInPartitioner;

/** Prints the partition that Java's producer chooses for each hexadecimal key on standard input: PARTITIONS. */
public class Partitions {
    public static void main(String[] args) {
        for (Scanner keys = new Scanner(System.in); keys.hasNext(); ) {
            byte[] key = HexFormat.of().parseHex(keys.next());
            System.out.println(BuiltInPartitioner.partitionForKey(key, Integer.parseInt(args[0])));
        }
    }
}
