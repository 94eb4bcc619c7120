// Writes or reads partition 0 of a topic with Java's client. ../kafka_programs.py describes its use.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class KafkaLines {
    static Map<String, Object> settings(String name, String value) {
        String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
        return new HashMap<>(Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP"), "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", System.getenv("KAFKA_CA"), "sasl.mechanism", "SCRAM-SHA-512",
            "sasl.jaas.config", String.format(login, System.getenv("KAFKA_USER"), System.getenv("KAFKA_PASSWORD")), name, value));
    }

    static void write(String topic) throws Exception {
        for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
            String[] words = line.split(" ");
            try (var producer = new KafkaProducer<>(settings("compression.type", words[0]), new StringSerializer(), new StringSerializer())) {
                List<Future<?>> sent = new ArrayList<>();
                for (int i = 1; i < words.length; i += 2) {
                    sent.add(producer.send(new ProducerRecord<>(topic, words[i], words[i + 1])));
                }
                for (Future<?> outcome : sent) {
                    outcome.get();
                }
            }
        }
    }

    static void read(String topic, int left) {
        try (var consumer = new KafkaConsumer<>(settings("auto.offset.reset", "earliest"), new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (left > 0) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(record.offset() + " " + record.key() + " " + record.value());
                    left--;
                }
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments[0].equals("write")) {
            write(arguments[1]);
        } else {
            read(arguments[1], Integer.parseInt(arguments[2]));
        }
    }
}
