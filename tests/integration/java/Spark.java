import org.apache.spark.api.java.JavaSparkContext;
import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.storage.StorageLevel;
import org.apache.spark.streaming.Durations;
import org.apache.spark.streaming.api.java.JavaDStream;
import org.apache.spark.streaming.api.java.JavaStreamingContext;
import org.apache.spark.streaming.kinesis.KinesisInitialPositions;
import org.apache.spark.streaming.kinesis.KinesisInputDStream;
import scala.reflect.ClassTag;

/**
 * Spark in local mode: prints "MODE record DATA" for each record of the stream "clicks", until its standard input ends.
 * docs/using/spark.md shows the two sources.
 *
 * <p>usage: Spark structured|dstreams CHECKPOINT_DIRECTORY
 */
public final class Spark {
    private static void structured(SparkSession spark, String checkpoints) throws Exception {
        Dataset<Row> records = spark.readStream().format("kinesis")
                .option("streamName", "clicks")
                .option("endpointUrl", System.getenv("AWS_ENDPOINT_URL"))
                .option("startingposition", "TRIM_HORIZON")
                .option("awsAccessKeyId", System.getenv("AWS_ACCESS_KEY_ID"))
                .option("awsSecretKey", System.getenv("AWS_SECRET_ACCESS_KEY"))
                .option("awsUseInstanceProfile", "false")
                .load();
        VoidFunction2<Dataset<Row>, Long> print = (batch, number) ->
                batch.collectAsList().forEach(row -> System.out.println("structured record " + row.getString(0)));
        var query = records.selectExpr("CAST(data AS STRING)").writeStream()
                .option("checkpointLocation", checkpoints).foreachBatch(print).start();
        System.in.readAllBytes();
        while (query.isActive() && (query.lastProgress() == null || query.lastProgress().numInputRows() > 0)) {
            Thread.sleep(100); // until the last batch with records is committed
        }
        query.stop();
    }

    private static void dstreams(SparkSession spark) throws Exception {
        var context = new JavaStreamingContext(new JavaSparkContext(spark.sparkContext()), Durations.seconds(1));
        KinesisInputDStream<byte[]> records = KinesisInputDStream.builder()
                .streamingContext(context)
                .streamName("clicks")
                .endpointUrl(System.getenv("AWS_ENDPOINT_URL"))
                .regionName("us-east-1")
                .initialPosition(new KinesisInitialPositions.TrimHorizon())
                .checkpointAppName("spark-clicks")
                .storageLevel(StorageLevel.MEMORY_AND_DISK())
                .build();
        JavaDStream.fromDStream(records, ClassTag.apply(byte[].class))
                .foreachRDD(batch -> batch.collect().forEach(data -> System.out.println("dstreams record " + new String(data))));
        context.start();
        System.in.readAllBytes();
        context.stop(false, true);
    }

    public static void main(String[] arguments) throws Exception {
        SparkSession spark = SparkSession.builder().master("local[2]").config("spark.ui.enabled", false).getOrCreate();
        spark.sparkContext().setLogLevel("WARN");
        if (arguments[0].equals("structured")) {
            structured(spark, arguments[1]);
        } else {
            dstreams(spark);
        }
        System.exit(0);
    }
}
