import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/**
 * Counts the records of topic "words" by their values into topic "counts": BROKERS DIRECTORY [SETTING VALUE]... It ends
 * when it is killed.
 */
public class Count {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.putAll(Map.of("application.id", "count", "bootstrap.servers", args[0], "state.dir", args[1],
            "commit.interval.ms", "100", "session.timeout.ms", "20000", "default.key.serde", Serdes.StringSerde.class.getName(),
            "default.value.serde", Serdes.StringSerde.class.getName()));
        for (int i = 2; i < args.length; i += 2) settings.put(args[i], args[i + 1]);
        StreamsBuilder steps = new StreamsBuilder();
        steps.<String, String>stream("words").groupBy((key, word) -> word).count()
            .toStream().mapValues(String::valueOf).to("counts");
        KafkaStreams streams = new KafkaStreams(steps.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.setStateListener((now, before) -> System.out.println(now));
        streams.start();
    }
}
