import com.google.common.util.concurrent.FutureCallback;
import com.google.common.util.concurrent.Futures;
import com.google.common.util.concurrent.MoreExecutors;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import software.amazon.awssdk.services.cloudwatch.CloudWatchAsyncClient;
import software.amazon.awssdk.services.dynamodb.DynamoDbAsyncClient;
import software.amazon.awssdk.services.kinesis.KinesisAsyncClient;
import software.amazon.kinesis.common.ConfigsBuilder;
import software.amazon.kinesis.common.InitialPositionInStream;
import software.amazon.kinesis.common.InitialPositionInStreamExtended;
import software.amazon.kinesis.common.KinesisClientUtil;
import software.amazon.kinesis.coordinator.CoordinatorConfig;
import software.amazon.kinesis.coordinator.Scheduler;
import software.amazon.kinesis.leases.LeaseManagementConfig;
import software.amazon.kinesis.lifecycle.events.InitializationInput;
import software.amazon.kinesis.lifecycle.events.LeaseLostInput;
import software.amazon.kinesis.lifecycle.events.ProcessRecordsInput;
import software.amazon.kinesis.lifecycle.events.ShardEndedInput;
import software.amazon.kinesis.lifecycle.events.ShutdownRequestedInput;
import software.amazon.kinesis.processor.ShardRecordProcessor;
import software.amazon.kinesis.processor.SingleStreamTracker;
import software.amazon.kinesis.producer.KinesisProducer;
import software.amazon.kinesis.producer.KinesisProducerConfiguration;
import software.amazon.kinesis.producer.UserRecordResult;
import software.amazon.kinesis.retrieval.KinesisClientRecord;
import software.amazon.kinesis.retrieval.fanout.FanOutConfig;
import software.amazon.kinesis.retrieval.polling.PollingConfig;

/**
 * The Kinesis Producer Library and the Kinesis Client Library, as a program has them: all that they need of AWS's services is in
 * the environment, as weir-local env exports it.
 *
 * <p>usage: Libraries STREAM COUNT MODE... Puts "key-K N" for each N below COUNT (0: nothing), and reads the stream as one
 * application for each mode, "polling" or "fan-out", until its input ends. Says what happens, a line each: "put N", "acknowledged
 * N", and of the applications "MODE begin SHARD", "MODE record SHARD KEY DATA", "MODE checkpoint SHARD",
 * "MODE end SHARD", "MODE lost SHARD".
 */
public final class Libraries {
    private static final int KEYS = 50;
    private static final URI ENDPOINT = URI.create(System.getenv("AWS_ENDPOINT_URL"));

    private static synchronized void say(String line) {
        System.out.println(line);
        System.out.flush();
    }

    private static void put(String stream, int count) throws Exception {
        KinesisProducer producer = new KinesisProducer(new KinesisProducerConfiguration()
                .setKinesisEndpoint(ENDPOINT.getHost())
                .setKinesisPort(ENDPOINT.getPort())
                .setCaCertFile(System.getenv("AWS_CA_BUNDLE"))
                .setCloudwatchEndpoint(ENDPOINT.getHost())
                .setCloudwatchPort(ENDPOINT.getPort())
                .setMetricsUploadDelay(1000)
                .setRegion(System.getenv("AWS_REGION")));
        AtomicInteger acknowledged = new AtomicInteger();
        for (int i = 0; i < count; i++) {
            while (producer.getOutstandingRecordsCount() > 1000) {
                Thread.sleep(5);
            }
            String key = "key-" + i % KEYS;
            ByteBuffer data = ByteBuffer.wrap((key + " " + i).getBytes(StandardCharsets.UTF_8));
            Futures.addCallback(producer.addUserRecord(stream, key, data), new FutureCallback<UserRecordResult>() {
                @Override
                public void onSuccess(UserRecordResult result) {
                    acknowledged.incrementAndGet();
                }

                @Override
                public void onFailure(Throwable why) {
                    say("failed " + why);
                }
            }, MoreExecutors.directExecutor());
            if (i % 1000 == 999) {
                say("put " + (i + 1));
                Thread.sleep(100);
            }
        }
        producer.flushSync();
        say("acknowledged " + acknowledged);
        producer.destroy();
    }

    private static final class Processor implements ShardRecordProcessor {
        private final String mode;
        private String shard;

        Processor(String mode) {
            this.mode = mode;
        }

        @Override
        public void initialize(InitializationInput input) {
            shard = input.shardId();
            say(mode + " begin " + shard);
        }

        @Override
        public void processRecords(ProcessRecordsInput input) {
            for (KinesisClientRecord record : input.records()) {
                say(mode + " record " + shard + " " + record.partitionKey() + " " + StandardCharsets.UTF_8.decode(record.data()));
            }
            try {
                input.checkpointer().checkpoint();
                say(mode + " checkpoint " + shard);
            } catch (Exception problem) {
                say("failed " + problem);
            }
        }

        @Override
        public void leaseLost(LeaseLostInput input) {
            say(mode + " lost " + shard);
        }

        @Override
        public void shardEnded(ShardEndedInput input) {
            say(mode + " end " + shard);
            try {
                input.checkpointer().checkpoint();
            } catch (Exception problem) {
                say("failed " + problem);
            }
        }

        @Override
        public void shutdownRequested(ShutdownRequestedInput input) {
            try {
                input.checkpointer().checkpoint();
            } catch (Exception problem) {
                say("failed " + problem);
            }
        }
    }

    /** Version 3 gives leases to workers of which something is known, which takes a minute by default, and asks EC2 for it. */
    private static void hurry(LeaseManagementConfig lease) throws ReflectiveOperationException {
        try {
            Object assignment = lease.getClass().getMethod("workerUtilizationAwareAssignmentConfig").invoke(lease);
            assignment.getClass().getMethod("disableWorkerMetrics", boolean.class).invoke(assignment, true);
            assignment.getClass().getMethod("inMemoryWorkerMetricsCaptureFrequencyMillis", long.class).invoke(assignment, 200);
            // A worker counts as gone after two of these periods, and its reports have their time in whole seconds.
            assignment.getClass().getMethod("workerMetricsReporterFreqInMillis", long.class).invoke(assignment, 2000);
            // A leader that was killed keeps its lock for two minutes.
            lease.getClass().getMethod("dynamoDbLockBasedLeaderHeartbeatPeriodInMillis", long.class).invoke(lease, 5000);
            lease.getClass().getMethod("dynamoDbLockBasedLeaderLeaseDurationInMillis", long.class).invoke(lease, 20000);
        } catch (NoSuchMethodException older) {
            return; // nothing more to hurry
        }
    }

    /** Version 3 can begin as version 2 was, and change over when all workers are ready: -Dversion says how. */
    private static void choose(CoordinatorConfig coordinator) throws ReflectiveOperationException {
        String version = System.getProperty("version", "");
        for (Method method : coordinator.getClass().getMethods()) {
            if (method.getName().equals("clientVersionConfig") && method.getParameterCount() == 1 && !version.isEmpty()) {
                for (Object constant : method.getParameterTypes()[0].getEnumConstants()) {
                    if (constant.toString().equals(version)) {
                        method.invoke(coordinator, constant);
                    }
                }
            }
        }
    }

    /** That takes ten minutes in which all are ready, for which there is no setting. */
    private static void hurryMigration(Scheduler scheduler) throws ReflectiveOperationException {
        if (!System.getProperty("version", "").isEmpty()) {
            Field machine = Scheduler.class.getDeclaredField("migrationStateMachine");
            machine.setAccessible(true);
            Field seconds = machine.get(scheduler).getClass().getDeclaredField("flipTo3XStabilizerTimeInSeconds");
            seconds.setAccessible(true);
            seconds.setLong(machine.get(scheduler), 5);
        }
    }

    private static Scheduler consume(String stream, String mode) throws ReflectiveOperationException {
        String application = System.getProperty("application", stream + "-" + mode + "-" + System.getProperty("client"));
        KinesisAsyncClient kinesis = KinesisClientUtil.createKinesisAsyncClient(KinesisAsyncClient.builder());
        var beginning = InitialPositionInStreamExtended.newInitialPosition(InitialPositionInStream.TRIM_HORIZON);
        ConfigsBuilder all = new ConfigsBuilder(new SingleStreamTracker(stream, beginning), application, kinesis, DynamoDbAsyncClient.create(),
                CloudWatchAsyncClient.create(),
                UUID.randomUUID().toString(), () -> new Processor(mode));
        var lease = all.leaseManagementConfig()
                .initialPositionInStream(beginning)
                .failoverTimeMillis(Long.getLong("failover", 2000))
                .shardSyncIntervalMillis(2000)
                .leasesRecoveryAuditorExecutionFrequencyMillis(2000);
        hurry(lease);
        var coordinator = all.coordinatorConfig().parentShardPollIntervalMillis(500);
        var retrieval = all.retrievalConfig()
                .retrievalSpecificConfig(mode.equals("polling")
                        ? new PollingConfig(stream, kinesis)
                        : new FanOutConfig(kinesis).streamName(stream).applicationName(application));
        choose(coordinator);
        if (Boolean.getBoolean("oneTable")) {
            coordinator.getClass().getMethod("migrateAllEntitiesToLeaseTable", boolean.class).invoke(coordinator, true);
        }
        Scheduler scheduler = new Scheduler(all.checkpointConfig(), coordinator, lease, all.lifecycleConfig(),
                all.metricsConfig().metricsBufferTimeMillis(1000), all.processorConfig(), retrieval);
        hurryMigration(scheduler);
        Thread thread = new Thread(scheduler);
        thread.setDaemon(true);
        thread.start();
        return scheduler;
    }

    /**
     * Version 2 cannot end gracefully while it holds the lease of a shard that has ended: its
     * Scheduler.createWorkerShutdownCallable() also waits for that shard's consumer, which is over and answers no more. Version 3
     * leaves out consumers for which isShutdown() holds. So version 2 ends without asking its record processors.
     */
    private static boolean end(Scheduler scheduler) throws Exception {
        if (!System.getProperty("client").startsWith("2.")) {
            return scheduler.startGracefulShutdown().get(60, TimeUnit.SECONDS);
        }
        scheduler.shutdown();
        for (int i = 0; i < 600 && !scheduler.shutdownComplete(); i++) {
            Thread.sleep(100);
        }
        return scheduler.shutdownComplete();
    }

    public static void main(String[] arguments) throws Exception {
        List<Scheduler> schedulers = new ArrayList<>();
        for (int i = 2; i < arguments.length; i++) {
            schedulers.add(consume(arguments[0], arguments[i]));
        }
        if (!arguments[1].equals("0")) {
            put(arguments[0], Integer.parseInt(arguments[1]));
        }
        while (System.in.read() >= 0) {
            // until it is closed
        }
        for (Scheduler scheduler : schedulers) {
            say(end(scheduler) ? "ended" : "failed to end");
        }
        System.exit(0);
    }
}
