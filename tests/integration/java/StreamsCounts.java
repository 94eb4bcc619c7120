// usage: StreamsCounts PROPERTIES TOPIC. Kafka Streams counts each key's records, and prints "streams count KEY N" for each.
// A value "reset" deletes the count. The store is in memory, so every start restores it from the changelog APPLICATION-counts-changelog.
import java.io.FileReader;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

public class StreamsCounts {
    public static void main(String[] arguments) throws Exception {
        var properties = new Properties();
        properties.load(new FileReader(arguments[0]));
        var store = Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withValueSerde(Serdes.Long()).withCachingDisabled()
            .withLoggingEnabled(Map.of("segment.ms", "1000", "min.cleanable.dirty.ratio", "0.001"));
        var builder = new StreamsBuilder();
        builder.stream(arguments[1], Consumed.with(Serdes.String(), Serdes.String())).groupByKey()
            .aggregate(() -> 0L, (key, value, count) -> value.equals("reset") ? null : Long.valueOf(count + 1), store)
            .toStream().foreach((key, count) -> System.out.println("streams count " + key + " " + count));
        var streams = new KafkaStreams(builder.build(), properties);
        streams.setStateListener((now, before) -> System.out.println("streams state " + now));
        streams.start();
    }
}
