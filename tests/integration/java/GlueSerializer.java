// AWS Glue's serializer for tests/system/test_real_registry.py. The arguments are its settings, as NAME=VALUE. Each line of input is
// {"do": "AVRO" or "JSON", "schema": TEXT, "value": JSON}, and gets the record's bytes as {"result": BASE64}.
import com.amazonaws.services.schemaregistry.serializers.GlueSchemaRegistryKafkaSerializer;
import com.amazonaws.services.schemaregistry.serializers.json.JsonDataWithSchema;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.DecoderFactory;

public class GlueSerializer {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = new HashMap<>();
        for (String argument : arguments) settings.put(argument.split("=", 2)[0], argument.split("=", 2)[1]);
        var mapper = new ObjectMapper();
        var input = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
        for (String line; (line = input.readLine()) != null;) {
            var request = mapper.readTree(line);
            String format = request.get("do").asText(), text = request.get("schema").asText(), value = request.get("value").toString();
            settings.put("dataFormat", format);
            settings.put("compression", request.get("compression").asText());
            Object record = JsonDataWithSchema.builder(text, value).build();
            if (format.equals("AVRO")) {
                Schema schema = new Schema.Parser().parse(text);
                record = new GenericDatumReader<>(schema).read(null, DecoderFactory.get().jsonDecoder(schema, value));
            }
            byte[] data = new GlueSchemaRegistryKafkaSerializer(settings).serialize("topic", record);
            System.out.println(mapper.writeValueAsString(Map.of("result", data)));
        }
    }
}
