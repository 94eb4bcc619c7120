// Java's client and Kafka's own tools, driven by lines of text. ../kafka_programs.py describes its use.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Partitioner;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.Exit;

public class KafkaLines {
    static final BufferedReader INPUT = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    static final Map<String, FutureTask<?>> MEMBERS = new ConcurrentHashMap<>();
    static Admin admin;

    // Its setting partition.hash.keys has the list of that name from `weirctl stream describe --json`, with commas.
    public static class KinesisPartitioner implements Partitioner {
        private final TreeMap<BigInteger, Integer> partitions = new TreeMap<>();

        public int partition(String topic, Object key, byte[] keyBytes, Object value, byte[] valueBytes, Cluster cluster) {
            int count = cluster.partitionCountForTopic(topic);
            if (keyBytes == null) {
                return ThreadLocalRandom.current().nextInt(count);
            }
            try {
                BigInteger hash = new BigInteger(1, MessageDigest.getInstance("MD5").digest(keyBytes));
                return partitions.floorEntry(hash).getValue();
            } catch (NoSuchAlgorithmException e) {
                throw new IllegalStateException(e);
            }
        }

        public void configure(Map<String, ?> settings) {
            for (String lowest : settings.get("partition.hash.keys").toString().split(",")) {
                partitions.put(new BigInteger(lowest), partitions.size());
            }
        }

        public void close() {}
    }

    // A system property kafka.NAME replaces the setting NAME.
    static Map<String, Object> settings(String... more) {
        String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP"), "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", System.getenv("KAFKA_CA"), "sasl.mechanism", "SCRAM-SHA-512",
            "sasl.jaas.config", String.format(login, System.getenv("KAFKA_USER"), System.getenv("KAFKA_PASSWORD"))));
        for (int i = 0; i < more.length; i += 2) {
            all.put(more[i], more[i + 1]);
        }
        System.getProperties().stringPropertyNames().stream().filter(name -> name.startsWith("kafka."))
            .forEach(name -> all.put(name.substring("kafka.".length()), System.getProperty(name)));
        return all;
    }

    static KafkaProducer<String, String> producer(String... more) {
        return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String group) {
        var all = group == null ? settings() : settings("group.id", group);
        all.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    static String orNull(String word) {
        return word.equals("null") ? null : word;
    }

    static void write(String topic, String[] words, String... more) throws Exception {
        try (var producer = producer(more)) {
            List<Future<?>> sent = new ArrayList<>();
            for (int i = 1; i < words.length; i += 2) {
                var record = new ProducerRecord<>(topic, orNull(words[i]), orNull(words[i + 1]));
                record.headers().add("codec", words[0].getBytes());
                sent.add(producer.send(record));
            }
            for (Future<?> outcome : sent) {
                outcome.get();
            }
        }
    }

    static void read(String topic, int left) {
        try (var consumer = consumer(null)) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (left > 0) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.offset() + " " + record.key() + " " + record.value());
                    left--;
                }
            }
        }
    }

    static void consume(String member, String topic, String group) {
        try (var consumer = consumer(group)) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                public void onPartitionsRevoked(Collection<TopicPartition> revoked) {}

                public void onPartitionsAssigned(Collection<TopicPartition> added) {
                    System.out.println(member + " has" + consumer.assignment().stream().map(p -> " " + p.partition()).collect(Collectors.joining()));
                }
            });
            while (MEMBERS.containsKey(member)) {
                for (var r : consumer.poll(Duration.ofMillis(200))) {
                    var header = r.headers().lastHeader("codec");
                    System.out.println(member + " got " + r.partition() + " " + r.offset() + " " + r.key() + " " + r.value() + " "
                        + (header == null ? "" : "codec=" + new String(header.value())));
                }
            }
        } catch (RuntimeException problem) {
            System.out.println(member + " failed " + problem);
        }
    }

    // Each tool would cost a JVM of its own, so its exit only ends a thread. Returns the exit code.
    static int tool(String name, String[] arguments) throws Exception {
        int[] code = {0};
        Thread thread = new Thread(() -> {
            try {
                Class.forName("org.apache.kafka.tools." + name).getMethod("main", String[].class).invoke(null, (Object) arguments);
            } catch (ReflectiveOperationException problem) {
                if (!Thread.currentThread().isInterrupted()) {
                    problem.printStackTrace(System.out);
                    code[0] = 1;
                }
            }
        });
        Exit.setExitProcedure((status, message) -> {
            if (!thread.isInterrupted()) {
                code[0] = status;
            }
            thread.interrupt();
            throw new Error("exit");
        });
        thread.start();
        thread.join();
        return code[0];
    }

    static Admin admin() {
        return admin = admin == null ? Admin.create(settings()) : admin;
    }

    static Object obey(String command, String name, String[] rest) throws Exception {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        switch (command) {
            case "write" -> write(name, rest, "compression.type", rest[0]);
            case "write-by-md5" -> write(name, rest, "partitioner.class", KinesisPartitioner.class.getName(), "partition.hash.keys", rest[0]);
            case "join" -> {
                MEMBERS.put(name, new FutureTask<>(() -> consume(name, rest[0], rest[1]), null));
                new Thread(MEMBERS.get(name)).start();
            }
            case "leave" -> MEMBERS.remove(name).get();
            case "create" -> admin().createTopics(List.of(new NewTopic(name, Integer.parseInt(rest[0]), (short) -1).configs(Map.of(rest[1], rest[2]))))
                .all().get();
            case "count" -> {
                return admin().describeTopics(List.of(name)).allTopicNames().get().get(name).partitions().size();
            }
            case "set" -> admin().incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(new ConfigEntry(rest[0], rest[1]), AlterConfigOp.OpType.SET))))
                .all().get();
            case "show" -> {
                return admin().describeConfigs(List.of(topic)).all().get().get(topic).get(rest[0]).value();
            }
            case "delete" -> admin().deleteTopics(List.of(name)).all().get();
            case "offsets" -> {
                return admin().listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().values().stream().mapToLong(o -> o.offset()).sum();
            }
            case "forget" -> admin().deleteConsumerGroups(List.of(name)).all().get();
            case "grow" -> admin().createPartitions(Map.of(name, NewPartitions.increaseTo(9))).all().get();
            case "trim" -> admin().deleteRecords(Map.of(new TopicPartition(name, 0), RecordsToDelete.beforeOffset(1))).all().get();
            case "transact" -> {
                try (var producer = producer("transactional.id", name)) {
                    producer.initTransactions();
                }
            }
            case "tool" -> {
                return tool(name, rest);
            }
            default -> throw new IllegalArgumentException(command);
        }
        return "";
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments[0].equals("read")) {
            read(arguments[1], Integer.parseInt(arguments[2]));
            return;
        }
        for (String line; (line = INPUT.readLine()) != null;) {
            String[] words = line.split(" ");
            try {
                System.out.println("ok " + obey(words[0], words[1], Arrays.copyOfRange(words, 2, words.length)));
            } catch (Exception problem) {
                System.out.println("refused " + problem + " " + problem.getCause());
            }
        }
        System.exit(0);
    }
}
