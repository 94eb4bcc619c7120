import java.io.FileReader;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/**
 * Spark in local mode: a streaming query copies what is new in a topic, with keys and headers. Then a batch query prints "copied COUNT".
 *
 * <p>usage: SparkKafka PROPERTIES_FILE FROM TO CHECKPOINT_DIRECTORY
 */
public final class SparkKafka {
    public static void main(String[] arguments) throws Exception {
        Properties client = new Properties();
        client.load(new FileReader(arguments[0]));
        Map<String, String> options = new HashMap<>();
        client.forEach((name, value) -> options.put("kafka." + name, (String) value));

        SparkSession spark = SparkSession.builder().master("local[2]").config("spark.ui.enabled", false)
                .config("spark.sql.shuffle.partitions", 1).getOrCreate();
        spark.sparkContext().setLogLevel("WARN");
        spark.readStream().format("kafka").options(options)
                .option("subscribe", arguments[1])
                .option("startingOffsets", "earliest")
                .option("includeHeaders", true)
                .option("maxOffsetsPerTrigger", 300)
                .load()
                .select("key", "value", "headers")
                .writeStream().format("kafka").options(options)
                .option("topic", arguments[2])
                .option("checkpointLocation", arguments[3])
                .trigger(Trigger.AvailableNow())
                .start().awaitTermination();
        System.out.println("copied " + spark.read().format("kafka").options(options).option("subscribe", arguments[2]).load().count());
        System.exit(0);
    }
}
