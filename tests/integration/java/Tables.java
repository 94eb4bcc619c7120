import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.InvocationTargetException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.core.SdkField;
import software.amazon.awssdk.core.SdkPojo;
import software.amazon.awssdk.core.protocol.MarshallingType;
import software.amazon.awssdk.core.traits.ListTrait;
import software.amazon.awssdk.core.traits.MapTrait;
import software.amazon.awssdk.core.util.SdkAutoConstructList;
import software.amazon.awssdk.core.util.SdkAutoConstructMap;
import software.amazon.awssdk.http.apache.ApacheHttpClient;
import software.amazon.awssdk.services.dynamodb.DynamoDbClient;
import software.amazon.awssdk.services.dynamodb.model.DynamoDbException;
import software.amazon.awssdk.utils.builder.Buildable;

/**
 * Makes calls of DynamoDB through the SDK for Java.
 *
 * <p>usage: Tables ENDPOINT FILE. The file is a JSON list of [operation, request]. Each call gives a line of JSON: its answer, or the
 * exception's class and code.
 */
public class Tables {
    private static final ObjectMapper JSON = new ObjectMapper();

    private static Object filled(SdkPojo builder, JsonNode members) {
        for (SdkField<?> field : builder.sdkFields()) {
            if (members.has(field.locationName())) {
                field.set(builder, value(field, members.get(field.locationName())));
            }
        }
        return ((Buildable) builder).build();
    }

    private static Object value(SdkField<?> field, JsonNode node) {
        MarshallingType<?> type = field.marshallingType();
        if (type == MarshallingType.SDK_POJO) {
            return filled(field.constructor().get(), node);
        }
        if (type == MarshallingType.LIST) {
            List<Object> list = new ArrayList<>();
            node.forEach(member -> list.add(value(field.getTrait(ListTrait.class).memberFieldInfo(), member)));
            return list;
        }
        if (type == MarshallingType.MAP) {
            Map<String, Object> map = new TreeMap<>();
            node.fieldNames().forEachRemaining(name -> map.put(name, value(field.getTrait(MapTrait.class).valueFieldInfo(), node.get(name))));
            return map;
        }
        if (type == MarshallingType.SDK_BYTES) {
            return SdkBytes.fromByteArray(Base64.getDecoder().decode(node.asText()));
        }
        return JSON.convertValue(node, type.getTargetClass());
    }

    private static Object plain(Object value) {
        Map<Object, Object> members = new TreeMap<>();
        if (value instanceof SdkPojo pojo) {
            for (SdkField<?> field : pojo.sdkFields()) {
                Object member = field.getValueOrDefault(pojo);
                if (member != null && !(member instanceof SdkAutoConstructList || member instanceof SdkAutoConstructMap)) {
                    members.put(field.locationName(), plain(member));
                }
            }
            return members;
        }
        if (value instanceof Map<?, ?> map) {
            map.forEach((name, member) -> members.put(name, plain(member)));
            return members;
        }
        if (value instanceof List<?> list) {
            return list.stream().map(Tables::plain).toList();
        }
        return value instanceof SdkBytes bytes ? bytes.asByteArray() : String.valueOf(value);
    }

    private static Object outcome(DynamoDbClient client, String operation, JsonNode members) throws ReflectiveOperationException {
        Class<?> request = Class.forName(DynamoDbException.class.getPackageName() + "." + operation + "Request");
        String method = Character.toLowerCase(operation.charAt(0)) + operation.substring(1);
        try {
            return plain(DynamoDbClient.class.getMethod(method, request)
                    .invoke(client, filled((SdkPojo) request.getMethod("builder").invoke(null), members)));
        } catch (InvocationTargetException thrown) {
            if (thrown.getCause() instanceof DynamoDbException refusal) {
                return refusal.getClass().getSimpleName() + ":" + refusal.awsErrorDetails().errorCode();
            }
            throw thrown;
        }
    }

    public static void main(String[] arguments) throws Exception {
        try (DynamoDbClient client = DynamoDbClient.builder().endpointOverride(URI.create(arguments[0]))
                .httpClientBuilder(ApacheHttpClient.builder()).build()) {
            for (JsonNode call : JSON.readTree(Files.readString(Path.of(arguments[1])))) {
                System.out.println(JSON.writeValueAsString(outcome(client, call.get(0).asText(), call.get(1))));
            }
        }
    }
}
