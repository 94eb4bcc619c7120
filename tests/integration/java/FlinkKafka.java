import java.io.FileReader;
import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A job of Flink within this process: copies a topic by Flink's source and sink for Kafka, until the process ends or a task fails.
 *
 * <p>usage: FlinkKafka PROPERTIES_FILE FROM TO GROUP AT_LEAST_ONCE|EXACTLY_ONCE
 */
public final class FlinkKafka {
    public static void main(String[] arguments) throws Exception {
        Properties client = new Properties();
        client.load(new FileReader(arguments[0]));
        KafkaSource<String> source = KafkaSource.<String>builder()
                .setProperties(client)
                .setTopics(arguments[1])
                .setGroupId(arguments[3])
                .setStartingOffsets(OffsetsInitializer.earliest())
                .setValueOnlyDeserializer(new SimpleStringSchema())
                .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
                .setKafkaProducerConfig(client)
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                        .setTopic(arguments[2])
                        .setKeySerializationSchema(new SimpleStringSchema())
                        .setValueSerializationSchema(new SimpleStringSchema())
                        .build())
                .setDeliveryGuarantee(DeliveryGuarantee.valueOf(arguments[4]))
                .setTransactionalIdPrefix("flink")
                .build();
        Configuration settings = new Configuration();
        settings.setString("restart-strategy.type", "none");
        StreamExecutionEnvironment job = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        job.enableCheckpointing(1000);
        job.fromSource(source, WatermarkStrategy.noWatermarks(), "source").sinkTo(sink);
        job.execute();
    }
}
