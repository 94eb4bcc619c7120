import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.Vector;
import org.apache.flink.api.common.eventtime.Watermark;
import org.apache.flink.api.common.eventtime.WatermarkOutput;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.formats.common.TimestampFormat;
import org.apache.flink.formats.json.JsonParserRowDataDeserializationSchema;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.SinkFunction;
import org.apache.flink.streaming.api.functions.source.SourceFunction;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.catalog.GenericInMemoryCatalog;
import org.apache.flink.table.connector.ChangelogMode;
import org.apache.flink.table.connector.source.DynamicTableSource;
import org.apache.flink.table.connector.source.ScanTableSource;
import org.apache.flink.table.connector.source.SourceFunctionProvider;
import org.apache.flink.table.connector.source.abilities.SupportsWatermarkPushDown;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.factories.DynamicTableSourceFactory;
import org.apache.flink.table.factories.Factory;
import org.apache.flink.table.runtime.typeutils.InternalTypeInfo;
import org.apache.flink.table.types.logical.RowType;
import org.apache.flink.types.Row;

/**
 * Runs queries in Flink, with one task, for tests/analytics/flink/. Requests and answers are lines of JSON.
 *
 * <p>A request is {"tables": [DDL], "query": SQL, "records": {table: [text]}}; without records, the query is only validated. The answer is
 * {"refused": reason}, or {"rows": [[kind of change, {column: value}]], "failed": [index of a record]}.
 */
public final class FlinkSql {
    private static final DateTimeFormatter TIME = DateTimeFormatter.ofPattern("HH:mm:ss.SSS");
    private static final List<Object> rows = new Vector<>();
    private static final List<Integer> failed = new Vector<>();
    private static volatile JsonNode request;

    /** A watermark follows each record, so that no result depends on timing. */
    private record Records(String table, RowType type, WatermarkStrategy<RowData> strategy) implements SourceFunction<RowData> {
        public void run(SourceContext<RowData> out) throws Exception {
            var format = new JsonParserRowDataDeserializationSchema(type, InternalTypeInfo.of(type), false, false, TimestampFormat.SQL);
            format.open(null);
            var generator = strategy.createWatermarkGenerator(null);
            var watermarks = new WatermarkOutput() {
                private long last = Long.MIN_VALUE;

                public void emitWatermark(Watermark watermark) {
                    if (watermark.getTimestamp() > last) {
                        last = watermark.getTimestamp();
                        out.emitWatermark(new org.apache.flink.streaming.api.watermark.Watermark(last));
                    }
                }

                public void markIdle() {}

                public void markActive() {}
            };
            JsonNode records = request.get("records").get(table);
            for (int i = 0; i < records.size(); i++) {
                try {
                    RowData row = format.deserialize(records.get(i).asText().getBytes(StandardCharsets.UTF_8));
                    out.collect(row);
                    generator.onEvent(row, 0, watermarks);
                    generator.onPeriodicEmit(watermarks);
                } catch (Exception ofChainedOperator) {
                    failed.add(i);
                }
            }
        }

        public void cancel() {}
    }

    private static final class Input implements ScanTableSource, SupportsWatermarkPushDown {
        private Records records;

        Input(Records records) {
            this.records = records;
        }

        public void applyWatermark(WatermarkStrategy<RowData> strategy) {
            records = new Records(records.table, records.type, strategy);
        }

        public ChangelogMode getChangelogMode() {
            return ChangelogMode.insertOnly();
        }

        public ScanRuntimeProvider getScanRuntimeProvider(ScanContext context) {
            return SourceFunctionProvider.of(records, false);
        }

        public DynamicTableSource copy() {
            return new Input(records);
        }

        public String asSummaryString() {
            return records.table;
        }
    }

    /** Stands in for whichever connector a table names. */
    private static final class Connector implements DynamicTableSourceFactory {
        public DynamicTableSource createDynamicTableSource(Context table) {
            return new Input(new Records(table.getObjectIdentifier().getObjectName(), (RowType) table.getPhysicalRowDataType().getLogicalType(),
                                         WatermarkStrategy.noWatermarks()));
        }

        public String factoryIdentifier() {
            return "request";
        }

        public Set<ConfigOption<?>> requiredOptions() {
            return Set.of();
        }

        public Set<ConfigOption<?>> optionalOptions() {
            return Set.of();
        }
    }

    private static final class Output implements SinkFunction<Row> {
        public void invoke(Row row, Context context) {
            rows.add(List.of(row.getKind().shortString(), plain(row)));
        }
    }

    /** A value for JSON, with times as Weir writes them. */
    private static Object plain(Object value) {
        var members = new LinkedHashMap<String, Object>();
        if (value instanceof Row row) {
            row.getFieldNames(true).forEach(name -> members.put(name, plain(row.getField(name))));
            return members;
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((key, member) -> members.put(String.valueOf(key), plain(member)));
            return members;
        } else if (value instanceof Object[] array) {
            return Arrays.stream(array).map(FlinkSql::plain).toList();
        } else if (value instanceof Instant instant) {
            return plain(LocalDateTime.ofInstant(instant, ZoneOffset.UTC));
        } else if (value instanceof LocalDateTime time) {
            return time.toLocalDate() + " " + TIME.format(time);
        } else if (value instanceof LocalTime time) {
            return TIME.format(time).replace(".000", "");
        }
        return value instanceof LocalDate ? value.toString() : value;
    }

    private static StreamTableEnvironment declare(StreamExecutionEnvironment job) {
        var tables = StreamTableEnvironment.create(job);
        tables.registerCatalog("request", new GenericInMemoryCatalog("request") {
            public Optional<Factory> getFactory() {
                return Optional.of(new Connector());
            }
        });
        tables.useCatalog("request");
        request.get("tables").forEach(statement -> tables.executeSql(statement.asText()));
        return tables;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, problem) -> {
            problem.printStackTrace();
            System.exit(1); // Flink's threads would keep the process alive
        });
        var settings = Configuration.fromMap(Map.of("rest.bind-address", "127.0.0.1", "rest.bind-port", "0", "heartbeat.timeout", "600000",
                                                    "taskmanager.memory.managed.size", "64m"));
        var cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(settings).setNumSlotsPerTaskManager(2).build());
        cluster.start();
        var json = new ObjectMapper();
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var answers = System.out;
        System.setOut(System.err); // Flink prints code that does not compile
        var job = StreamExecutionEnvironment.createLocalEnvironment(1);
        var declared = new LinkedHashMap<JsonNode, StreamTableEnvironment>();
        for (String line; (line = in.readLine()) != null; rows.clear(), failed.clear()) {
            request = json.readTree(line);
            byte[] answer;
            try {
                var tables = declared.computeIfAbsent(request.get("tables"), unused -> declare(job));
                var result = tables.sqlQuery(request.get("query").asText());
                if (request.has("records")) {
                    job.getTransformations().clear();
                    tables.toChangelogStream(result).addSink(new Output());
                    cluster.executeJobBlocking(job.getStreamGraph().getJobGraph());
                }
                answer = json.writeValueAsBytes(Map.of("rows", rows, "failed", failed));
            } catch (Throwable problem) {
                while (problem.getCause() != null) {
                    problem = problem.getCause();
                }
                answer = json.writeValueAsBytes(Map.of("refused", problem.toString()));
            }
            answers.write(answer);
            answers.println();
        }
        System.exit(0);
    }
}
