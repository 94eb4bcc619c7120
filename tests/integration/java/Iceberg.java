// Iceberg's REST server, and its Java library as a reader and as another writer. tests/harness/iceberg.py sends one JSON request
// a line, and gets one response a line. The arguments are the address to listen at and the catalog's properties, as NAME=VALUE.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.math.BigDecimal;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.*;
import org.apache.iceberg.catalog.Catalog;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.*;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.exceptions.CommitFailedException;
import org.apache.iceberg.hadoop.HadoopTables;
import org.apache.iceberg.io.DataWriter;
import org.apache.iceberg.io.OutputFileFactory;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.apache.iceberg.util.ByteBuffers;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.servlet.ServletContextHandler;
import org.eclipse.jetty.servlet.ServletHolder;

public class Iceberg {
    static final DateTimeFormatter TIMESTAMP = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'HH:mm:ss.SSSSSS");

    static Object plain(Object value) {
        Map<String, Object> members = new LinkedHashMap<>();
        if (value instanceof Record row) {
            row.struct().fields().forEach(field -> members.put(field.name(), plain(row.getField(field.name()))));
            return members;
        }
        if (value instanceof Map<?, ?> map) {
            map.forEach((key, item) -> members.put(plain(key).toString(), plain(item)));
            return members;
        }
        if (value instanceof List<?> list) return list.stream().map(Iceberg::plain).toList();
        if (value instanceof ByteBuffer buffer) return plain(ByteBuffers.toByteArray(buffer));
        if (value instanceof byte[] bytes) return HexFormat.of().formatHex(bytes);
        if (value instanceof OffsetDateTime time) return TIMESTAMP.format(time);
        if (value instanceof LocalDateTime time) return TIMESTAMP.format(time);
        if (value instanceof LocalTime time) return DateTimeFormatter.ofPattern("HH:mm:ss.SSSSSS").format(time);
        if (value instanceof BigDecimal number) return number.toPlainString();
        if (value instanceof Float number) return number.doubleValue();
        return value instanceof LocalDate ? value.toString() : value;
    }

    static List<Record> read(Table table) throws IOException {
        List<Record> rows = new ArrayList<>();
        try (var all = IcebergGenerics.read(table).build()) {
            for (Record stored : all) { // which may have further columns, for deletions
                Record row = GenericRecord.create(table.schema());
                table.schema().columns().forEach(column -> row.setField(column.name(), stored.getField(column.name())));
                rows.add(row);
            }
        }
        return rows;
    }

    // One file for each partition. It keeps the old sequence number, so that deletions committed meanwhile apply to it.
    static boolean compact(Table table) throws IOException {
        Snapshot snapshot = table.currentSnapshot();
        List<DataFile> old = new ArrayList<>();
        try (var tasks = table.newScan().planFiles()) {
            tasks.forEach(task -> old.add(task.file()));
        }
        if (old.isEmpty()) return false;
        var files = OutputFileFactory.builderFor(table, 0, 0).build();
        var factory = new GenericFileWriterFactory.Builder(table).dataFileFormat(FileFormat.PARQUET).build();
        Map<PartitionKey, DataWriter<Record>> writers = new HashMap<>();
        for (Record row : read(table)) {
            PartitionKey key = new PartitionKey(table.spec(), table.schema());
            key.partition(new InternalRecordWrapper(table.schema().asStruct()).wrap(row));
            writers.computeIfAbsent(key, k -> factory.newDataWriter(files.newOutputFile(), table.spec(), k)).write(row);
        }
        RewriteFiles rewrite = table.newRewrite().validateFromSnapshot(snapshot.snapshotId()).dataSequenceNumber(snapshot.sequenceNumber());
        old.forEach(rewrite::deleteFile);
        for (var writer : writers.values()) {
            writer.close();
            rewrite.addFile(writer.toDataFile());
        }
        rewrite.commit();
        return true;
    }

    static Object serve(Catalog catalog, JsonNode request) throws IOException {
        String name = request.get("table").asText();
        Table table = name.startsWith("/") ? new HadoopTables().load(name) : catalog.loadTable(TableIdentifier.parse(name));
        try {
            switch (request.get("do").asText()) {
            case "read": return plain(read(table));
            case "compact": return compact(table);
            case "rewrite-manifests": table.rewriteManifests().clusterBy(file -> 0).commit(); return true;
            case "expire": table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).retainLast(1).commit(); return true;
            default: throw new IllegalArgumentException(request.toString());
            }
        } catch (CommitFailedException conflict) {
            return false;
        }
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, String> properties = new HashMap<>();
        Arrays.stream(arguments).skip(1).map(pair -> pair.split("=", 2)).forEach(pair -> properties.put(pair[0], pair[1]));
        Catalog catalog = CatalogUtil.buildIcebergCatalog("test", properties, new Configuration());

        // Iceberg's own launcher of this servlet listens on all addresses.
        Server server = new Server(new InetSocketAddress(arguments[0], 0));
        ServletContextHandler context = new ServletContextHandler();
        context.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
        server.setHandler(context);
        server.start();

        ObjectMapper json = new ObjectMapper();
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        out.println(json.writeValueAsString(Map.of("result", server.getURI().getPort())));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                out.println(json.writeValueAsString(Map.of("result", serve(catalog, json.readTree(line)))));
            } catch (RuntimeException | IOException problem) {
                StringWriter trace = new StringWriter();
                problem.printStackTrace(new PrintWriter(trace));
                out.println(json.writeValueAsString(Map.of("error", trace.toString())));
            }
        }
        System.exit(0);
    }
}
