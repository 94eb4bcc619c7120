// One long-lived producer of Java's client. ../kafka_producers.py describes its use.
import org.apache.kafka.clients.producer.ProducerRecord;

public class KafkaSender {
    public static void main(String[] arguments) throws Exception {
        try (var producer = KafkaLines.producer()) {
            for (String line; (line = KafkaLines.INPUT.readLine()) != null;) {
                String[] words = line.split(" ");
                try {
                    producer.send(new ProducerRecord<>(words[1], Integer.parseInt(words[2]), null, words[3])).get();
                    System.out.println("ok sent");
                } catch (Exception problem) {
                    System.out.println("refused " + problem);
                }
            }
        }
    }
}
