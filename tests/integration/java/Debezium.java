// Debezium's engine for tests/harness/debezium.py. The arguments are its properties, as NAME=VALUE. Each line of input confirms the
// last batch of events, and gets the next as {"result": [[KEY, VALUE], ...]}, which is empty if none comes within half a second.
import com.fasterxml.jackson.databind.ObjectMapper;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Semaphore;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.TimeUnit;

public class Debezium {
    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        for (String argument : arguments) properties.put(argument.split("=", 2)[0], argument.split("=", 2)[1]);
        var batches = new SynchronousQueue<List<List<String>>>();
        var confirmed = new Semaphore(0);
        var engine = DebeziumEngine.create(Json.class).using(properties).using((isSuccess, message, error) -> {
            System.err.println(message);
            Runtime.getRuntime().halt(1);
        }).notifying((events, committer) -> {
            batches.put(events.stream().map(event -> Arrays.asList(event.key(), event.value())).toList());
            confirmed.acquire();
            for (var event : events) committer.markProcessed(event);
            committer.markBatchFinished();
        }).build();
        new Thread(engine).start();

        var input = new BufferedReader(new InputStreamReader(System.in));
        List<List<String>> batch = null;
        while (input.readLine() != null) {
            if (batch != null) confirmed.release();
            batch = batches.poll(500, TimeUnit.MILLISECONDS);
            System.out.write(new ObjectMapper().writeValueAsBytes(Map.of("result", batch == null ? List.of() : batch)));
            System.out.println();
        }
        Runtime.getRuntime().halt(0);
    }
}
