import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeoutException;
import org.apache.flink.configuration.Configuration;

/**
 * Measures a job with its state in RocksDB. Arguments: a directory with a directory of files for each table, and the
 * bytes of memory for RocksDB. A line on standard input has the milliseconds that this may take. The answer is the
 * nanoseconds that it takes more than with empty tables, or -1 if the time is over.
 */
class OnRocksDb {
    interface Job {
        /** Returns the nanoseconds that the job has taken over the tables in a directory. It creates those that are missing. */
        long run(Configuration settings, Path files, long patience) throws Exception;
    }

    static void measure(String[] args, Job job) throws Exception {
        Path full = Path.of(args[0]), empty = full.resolve("empty");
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
        job.run(settings, empty, Long.MAX_VALUE); // loads the classes
        if (!Files.readString(Path.of("/proc/self/maps")).contains("rocksdbjni")) {
            throw new IllegalStateException("Flink has not loaded RocksDB");
        }
        long start = job.run(settings, empty, Long.MAX_VALUE);
        try {
            System.out.println(Math.max(1, job.run(settings, full, start + patience) - start));
        } catch (TimeoutException e) {
            System.out.println(-1);
        }
        Runtime.getRuntime().halt(0); // the job may still be running
    }
}
