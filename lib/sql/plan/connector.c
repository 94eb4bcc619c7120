/* CREATE TABLE … WITH (…), with the options of Flink's and ksqlDB's connectors. A table that is
 * inserted into is a stream with an output; one that is only read is an input or a reference table. */

#include "lib/sql/plan/connector.h"

#include <stdio.h>

#include "lib/record/times.h"
#include "lib/sql/plan/differences.h"

/* The text behind the first `mark`, or all of it. */
static struct bytes behind(struct bytes text, const char *mark)
{
    const uint8_t *found = text.size > 0 ? memmem(text.data, text.size, mark, strlen(mark)) : NULL;
    size_t skipped = found ? (size_t)(found - text.data) + strlen(mark) : 0;
    return bytes_of(text.data + skipped, text.size - skipped);
}

/* ---- options; false: the value is not supported ---- */

static bool take_connector(struct connector *c, const struct table_option *option)
{
    c->is_internal = is_among(option->value, " print blackhole ");
    c->is_file |= is_among(option->value, " filesystem ");
    c->is_upsert = is_among(option->value, " upsert-kafka ");
    c->is_kafka = c->is_upsert || is_among(option->value, " kafka ");
    if (c->is_kafka) {
        topic_require(c->planner, option->place);
    }
    return c->is_internal || c->is_kafka || is_among(option->value, " weir kinesis filesystem ");
}

static bool take_stream(struct connector *c, const struct table_option *option)
{
    c->table->target = behind(option->value, ":stream/");
    c->table->target_place = option->place;
    c->names_topic = is_among(option->name, " topic kafka_topic ");
    return c->table->target.size > 0 && !memchr(option->value.data, ';', option->value.size);
}

static bool take_path(struct connector *c, const struct table_option *option)
{
    struct bytes path = c->table->target = behind(option->value, "file://");
    c->table->target_place = option->place;
    c->is_file = true;
    return path.size > 0 && behind(path, "://").size == path.size;
}

static bool take_format(struct connector *c, const struct table_option *option)
{
    struct record_format *format = &c->table->format;
    format->is_debezium = is_among(option->value, " debezium-json ");
    format->has_schema = false;
    format->kind = is_among(option->value, " json debezium-json ") ? RECORD_JSON
                   : is_among(option->value, " raw ")              ? RECORD_RAW
                                                                   : RECORD_CSV;
    c->format = option;
    c->has_registry_format = false;
    return is_among(option->value, " json debezium-json raw csv delimited ") ||
           topic_take_format(c, option);
}

static bool take_compression(struct connector *c, const struct table_option *option)
{
    c->table->format.has_gzip = is_among(option->value, " gzip ");
    return is_among(option->value, " gzip none ");
}

static bool take_delimiter(struct connector *c, const struct table_option *option)
{
    c->table->format.delimiter =
        is_among(option->value, " \\t tab ") ? bytes_of_string("\t") : option->value;
    return option->value.size > 0;
}

static bool take_header(struct connector *c, const struct table_option *option)
{
    c->table->format.has_header = is_among(option->value, " true ");
    return is_among(option->value, " true false ");
}

static bool take_start(struct connector *c, const struct table_option *option)
{
    bool is_oldest = is_among(option->value, " trim_horizon earliest-offset ");
    bool is_time = is_among(option->value, " at_timestamp timestamp ");
    if (is_among(option->value, " timestamp ")) {
        topic_require(c->planner, option->place);
    }
    c->start = option;
    c->table->start = is_oldest ? START_TRIM_HORIZON : is_time ? START_AT_TIME : START_NOW;
    return is_oldest || is_time || is_among(option->value, " latest latest-offset ");
}

static bool take_start_time(struct connector *c, const struct table_option *option)
{
    int64_t *ms = &c->table->start_ms;
    bool is_time =
        time_parse(TYPE_TIMESTAMP, option->value, ms) || times_read_epoch_ms(option->value, ms);
    *ms = *ms > 0 ? *ms : 1;
    return is_time;
}

/* Inputs read either form. */
static bool take_time_standard(struct connector *c, const struct table_option *option)
{
    if (c->planner->plan->rules < SQL_RULES_2) {
        return true;
    }
    c->table->format.has_iso_times = is_among(option->value, " iso-8601 ");
    return is_among(option->value, " iso-8601 sql ");
}

static bool take_partitioner(struct connector *c, const struct table_option *option)
{
    if (is_among(option->value, " default ")) {
        topic_require(c->planner, option->place);
        return true;
    }
    c->partitioner = option;
    c->table->format.partitioner =
        is_among(option->value, " random ") ? PARTITIONER_RANDOM : PARTITIONER_FIXED;
    return is_among(option->value, " random fixed ");
}

static bool take_key_delimiter(struct connector *c, const struct table_option *option)
{
    c->table->format.key_delimiter = option->value.size > 0 ? option->value : bytes_of("", 0);
    return true;
}

static bool take_deletions(struct connector *c, const struct table_option *option)
{
    struct statement *table = c->table;
    const enum sql_rules rules = c->planner->plan->rules;
    table->states_deletions = true;
    table->deletions = is_among(option->value, " false ") ? DELETIONS_OMITTED : DELETIONS_WRITTEN;
    table->form = is_among(option->value, " rows ")         ? FORM_ROWS
                  : is_among(option->value, " tombstones ") ? FORM_TOMBSTONES
                                                            : FORM_OPEN;
    return table->form != FORM_OPEN
               ? rules >= SQL_RULES_9
               : rules >= SQL_RULES_2 && is_among(option->value, " true false ");
}

static bool take_false(struct connector *c, const struct table_option *option)
{
    (void)c;
    return is_among(option->value, " false ");
}

static bool take_idle(struct connector *c, const struct table_option *option)
{
    struct event_time *clause = &c->table->event_time;
    c->idle = option;
    clause->has_idle = true;
    return sql_parse_duration(option->value, &clause->idle_ms) && clause->idle_ms >= 0;
}

static bool take_time(struct connector *c, const struct table_option *option)
{
    *(is_among(option->name, " timestamp ") ? &c->time : &c->time_format) = option;
    return option->value.size > 0;
}

static const struct {
    const char *names;
    bool (*take)(struct connector *c, const struct table_option *option);
    const char *hint;
} options[] = {
    {" connector connector.type ", take_connector,
     "write WITH ('stream' = 'name') for a stream of the cluster; weirctl delivery writes streams to files, databases and search"},
    {" stream stream.arn topic kafka_topic ", take_stream,
     "name one stream of the cluster; UNION ALL combines several"},
    {" path connector.path ", take_path, "name a local file"},
    {" format format.type value.format value_format ", take_format,
     "use 'json', 'csv', 'raw' or 'debezium-json', or with a schema registry 'avro-confluent', 'debezium-avro-confluent' or 'protobuf'"},
    {" compression ", take_compression, "use 'gzip' or 'none'"},
    {" csv.field-delimiter value_delimiter ", take_delimiter, "write ';', for example"},
    {" csv.header ", take_header, "write 'true' or 'false'"},
    {" scan.stream.initpos source.init.position scan.startup.mode ", take_start,
     "use 'TRIM_HORIZON', 'LATEST' or 'AT_TIMESTAMP', or for a topic 'earliest-offset', 'latest-offset' or 'timestamp'; an application keeps its own position"},
    {" scan.stream.initpos-timestamp source.init.timestamp ", take_start_time,
     "write '2026-03-01T10:00:00Z', or seconds since 1970"},
    {" json.timestamp-format.standard ", take_time_standard, "use 'SQL' or 'ISO-8601'"},
    {" json.fail-on-missing-field ", take_false, "declare the columns NOT NULL"},
    {" deletions ", take_deletions, "write 'true', 'false', 'rows' or 'tombstones'"},
    {" sink.partitioner ", take_partitioner, "use 'random' or 'fixed', or PARTITIONED BY (k)"},
    {" sink.partitioner-field-delimiter ", take_key_delimiter, NULL},
    {" scan.watermark.idle-timeout ", take_idle, "write '1 min'"},
    {" timestamp timestamp_format ", take_time,
     "write TIMESTAMP = 'column', TIMESTAMP_FORMAT = 'yyyy-MM-dd HH:mm:ss'"},
};

/* Whether it concerns only how another engine reaches its streams, or what Weir does anyway. */
static bool has_no_effect(struct bytes name)
{
    static const char *const parts[] = {"aws.",
                                        "sink.batch.",
                                        "sink.flush-buffer.",
                                        "sink.http-client.",
                                        "sink.producer.",
                                        "sink.requests.",
                                        "scan.list.",
                                        "scan.shard.",
                                        "scan.stream.describe",
                                        "scan.stream.efo.",
                                        "streamconsumer.",
                                        "source.efo.",
                                        "source.reader.",
                                        "source.shard."};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (behind(name, parts[i]).size < name.size) {
            return true;
        }
    }
    return is_among(
        name,
        " partitions replicas debezium-json.schema-include debezium-json.timestamp-format.standard "
        "sink.fail-on-error sink.parallelism scan.stream.recordpublisher shard-assigner "
        "scan.stream.initpos-timestamp-format source.init.timestamp.format ");
}

void warn_of_no_effect(struct planner *planner, const struct table_option *option)
{
    for (const struct statement *s = planner->statements; s; s = s->next) {
        for (const struct table_option *other = s->options; other && plan_spend(planner, 1);
             other = other->next) {
            if (other == option) {
                plan_warn(planner->plan, option->place, "remove it",
                          "the option '%.*s' has no effect in Weir", NAME_ARGUMENTS(option->name));
            }
            if (bytes_equal(other->name, option->name)) {
                return;
            }
        }
    }
}

static void take_option(struct connector *c, const struct table_option *option)
{
    struct bytes name = topic_option_name(c, option);
    if (topic_take_option(c, option, name)) {
        return;
    }
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        if (!is_among(name, options[i].names)) {
            continue;
        }
        if (!options[i].take(c, option)) {
            plan_error(c->planner, option->place, options[i].hint,
                       "'%.*s' = '%.*s' is not supported", NAME_ARGUMENTS(option->name),
                       NAME_ARGUMENTS(option->value));
        }
        return;
    }
    if (is_among(name, " json.ignore-parse-errors csv.ignore-parse-errors ")) {
        if (is_among(option->value, " true ")) {
            c->table->format.nulls_misfits = c->planner->plan->rules >= SQL_RULES_9;
            plan_note_difference(c->planner, option->place, DIFFERENCE_BAD_FIELD);
        } else {
            warn_of_no_effect(c->planner, option);
        }
    } else if (has_no_effect(name)) {
        warn_of_no_effect(c->planner, option);
    } else {
        plan_error(
            c->planner, option->place,
            "remove it, or use 'stream', 'path', 'format', 'csv.field-delimiter', 'csv.header' or 'scan.stream.initpos'",
            "there is no option '%.*s'", NAME_ARGUMENTS(option->name));
    }
}

/* ksqlDB's TIMESTAMP and TIMESTAMP_FORMAT, as an expression. */
static struct node *time_of_options(const struct connector *c)
{
    struct planner *planner = c->planner;
    struct place place = c->time->place;
    struct bytes name = c->time->value;
    if (name.size > 2 && (name.data[0] == '`' || name.data[0] == '"')) {
        name = bytes_of(name.data + 1, name.size - 2);
    }
    const struct node *column =
        made_node(planner, (struct node){.kind = NODE_NAME, .place = place, .name = name});
    if (!c->time_format) {
        return made_call(planner, place, "FROM MILLISECONDS", column, NULL);
    }
    return made_call(planner, place, "CHAR_TO_TIMESTAMP",
                     made_text(planner, c->time_format->place, c->time_format->value), column);
}

static void set_event_time(const struct connector *c)
{
    struct event_time *clause = &c->table->event_time;
    if (c->time && clause->time) {
        plan_error(c->planner, c->time->place, "remove TIMESTAMP or the WATERMARK",
                   "this table has two event times");
    } else if (c->time) {
        clause->time = time_of_options(c);
        clause->future_ms = FUTURE_DEFAULT_MS;
        clause->is_option = true;
    } else if (c->time_format) {
        plan_error(c->planner, c->time_format->place, "add TIMESTAMP = 'column'",
                   "TIMESTAMP_FORMAT needs a column");
    } else if (c->idle && !clause->time) {
        plan_error(c->planner, c->idle->place, "add a WATERMARK, or remove it",
                   "an idle timeout needs event time");
    }
}

void check_format(struct planner *planner, const struct statement *s,
                  const struct record_column *columns, size_t count)
{
    const struct record_format *format = &s->format;
    for (const struct definition *d = s->columns; d; d = d->next) {
        if (d->is_metadata && !d->computed && d->part == PART_VALUE && !format->is_debezium) {
            plan_error(planner, d->place, "write 'format' = 'debezium-json'",
                       "only Debezium's events have a source timestamp");
        }
    }
    if (s->kind != STATEMENT_INPUT &&
        (format->has_gzip || format->is_debezium || format->kind == RECORD_RAW)) {
        plan_error(planner, s->name_place, "use plain JSON or CSV",
                   "gzip, 'raw' and 'debezium-json' are only for reading streams");
    } else if (format->is_debezium && !s->has_primary_key) {
        plan_error(planner, s->name_place,
                   "declare the source table's PRIMARY KEY (k) NOT ENFORCED",
                   "'%s' needs a key, by which rows are updated and deleted",
                   format->has_schema ? "debezium-avro-confluent" : "debezium-json");
    } else if (format->kind == RECORD_RAW &&
               (count != 1 || !type_has_bytes(columns[0].type) || type_is_json(columns[0].type))) {
        plan_error(planner, s->name_place, "compute any other columns from it",
                   "'raw' needs exactly one column, of type STRING or BYTES");
    }
}

/* ---- what the table is ---- */

/* As in Flink, they are not written. A KEY column would have to be, so it stays and is refused. */
static void drop_computed_columns(struct statement *table)
{
    for (struct definition **at = &table->columns; *at;) {
        if ((*at)->is_metadata ? (*at)->is_virtual : (*at)->computed != NULL) {
            *at = (*at)->next;
        } else {
            at = &(*at)->next;
        }
    }
}

static bool is_key_column(const struct definition *column)
{
    return column->is_metadata && column->computed && column->part != PART_TOPIC &&
           bytes_equal(column->computed->arguments.list[0]->name, bytes_of_string("PARTITION_KEY"));
}

/* The only KEY column is the whole value, such as "a" or 7, or else the key as it is. Each of several is
 * a member of an object. */
static void read_json_key(const struct connector *c)
{
    struct planner *planner = c->planner;
    size_t count = 0;
    for (const struct definition *d = c->table->columns; d; d = d->next) {
        count += is_key_column(d);
    }
    for (const struct definition *d = c->table->columns; c->json_key && d; d = d->next) {
        if (is_key_column(d)) {
            struct node **key = &d->computed->arguments.list[0];
            const struct node *ways[] = {*key, *key};
            const struct bytes names[] = {d->name, d->spelling.size ? d->spelling : d->name};
            for (size_t i = 0; i < (count > 1 ? 2U : 1U); i++) {
                char path[256] = "$";
                if (count > 1) {
                    (void)snprintf(path, sizeof(path), "$[\"%.*s\"]", NAME_ARGUMENTS(names[i]));
                }
                const struct bytes kept = arena_copy(&planner->plan->arena, bytes_of_string(path));
                ways[i] = made_call(planner, d->place, "JSON FIELD", *key,
                                    made_text(planner, d->place, kept));
            }
            *key = made_call(planner, d->place, "COALESCE", ways[0], ways[1]);
        }
    }
}

static void make_sink(const struct connector *c)
{
    struct statement *table = c->table;
    topic_declare_output(c);
    if (c->json_key) {
        plan_warn(c->planner->plan, c->json_key->place, "remove KEY_FORMAT",
                  "the partition keys of an output are plain text, not JSON");
    }
    if (c->is_file) {
        plan_error(c->planner, table->name_place,
                   "insert into a stream, and write that to files with weirctl delivery",
                   "a query cannot write files");
    } else if (table->is_read_only) {
        plan_error(c->planner, table->name_place, "remove SOURCE", "a SOURCE is read-only");
    } else if (c->time) {
        plan_error(c->planner, c->time->place, "move TIMESTAMP to the CREATE STREAM of the input",
                   "the time of an output's records cannot be set");
    }
    if (!is_selected_from(c->planner, table->name)) {
        table->event_time.time = NULL; /* a WATERMARK concerns only readers */
        drop_computed_columns(table);
    }
    if (c->partitioner && table->partition.count + table->names.count > 0) {
        plan_error(c->planner, c->partitioner->place, "remove it",
                   "PARTITIONED BY or the PRIMARY KEY sets the partition key already");
    }
    bool has_output =
        !c->is_internal &&
        (table->options ||
         (table->kind != STATEMENT_VIEW && !is_selected_from(c->planner, table->name) &&
          !statement_find(c->planner, STATEMENT_OUTPUT, table->name)));
    struct statement *output = has_output ? plan_take(c->planner, sizeof(*output)) : NULL;
    if (output) {
        *output = *table;
        output->kind = STATEMENT_OUTPUT;
        output->select = NULL;
        output->names = table->partition.count > 0 ? table->partition : table->names;
        table->next = output;
    }
    if (table->kind != STATEMENT_VIEW) {
        table->kind = STATEMENT_STREAM;
        table->has_primary_key = table->names.count > 0;
    }
}

/* Records of JSON and the tombstones of a topic can delete a row. In any format, so can a column of that
 * name. */
static void allow_deletions(const struct connector *c, bool is_read)
{
    struct statement *table = c->table;
    struct bytes name = bytes_of_string(DELETED_FIELD);
    struct definition **end = &table->columns;
    while (*end && !is_same_in_any_case((*end)->name, name)) {
        end = &(*end)->next;
    }
    bool is_json = table->format.kind == RECORD_JSON;
    const struct definition *own = *end;
    table->declares_deletion = own && c->planner->plan->rules >= SQL_RULES_3;
    c->planner->plan->lacks_correction |= is_read && own && !table->declares_deletion;
    if (own && !(own->computed && table->declares_deletion)) {
        table->format.has_tombstones =
            table->declares_deletion && is_json && type_marks_deletions(own->type);
        return;
    }
    while (*end) { /* the record's field is read beside a computed column of its name */
        end = &(*end)->next;
    }
    if ((is_json || table->format.has_parts) && table->columns &&
        (*end = plan_take(c->planner, sizeof(**end))) != NULL) {
        **end = (struct definition){.place = table->name_place,
                                    .name = name,
                                    .part = is_json ? PART_VALUE : PART_TOMBSTONE,
                                    .type = type_of(TYPE_BOOLEAN)};
        table->format.has_tombstones = true;
    }
}

static void describe_tombstone_keys(const struct connector *c)
{
    struct statement *table = c->table;
    size_t count = table->names.count;
    struct bytes *names = plan_take(c->planner, count * sizeof(*names));
    enum tombstone_keys way =
        c->planner->script->is_ksqldb && count == 1 ? TOMBSTONE_KEYS_BOTH : TOMBSTONE_KEYS_READ;
    for (size_t i = 0; names && i < count; i++) {
        const struct definition *d = table->columns;
        while (d && !is_same_name(c->planner, d->name, table->names.list[i]->name)) {
            d = d->next;
        }
        if (!d || mentions_name(d->computed, bytes_of_string("PARTITION_KEY"))) {
            return; /* the text is invalid, or it reads the key by itself */
        }
        names[i] = d->spelling.size > 0 && d->is_unquoted ? d->spelling : d->name;
        way = d->computed || (d->is_metadata && d->part != PART_KEY_FIELD) ? TOMBSTONE_KEYS_PLAIN
                                                                           : way;
    }
    if (names) {
        table->format.tombstone_keys = way;
        table->format.key_names = names;
        table->format.key_count = count;
    }
}

/* ksqlDB's delimited records have no field for the key. */
static void take_key_from_record(const struct connector *c)
{
    const struct node *name = c->table->names.list[0];
    const struct node key = {
        .kind = NODE_NAME, .place = name->place, .name = bytes_of_string("PARTITION_KEY")};
    for (struct definition *d = c->table->columns; d; d = d->next) {
        if (bytes_equal(d->name, name->name)) {
            d->computed = made_call(c->planner, d->place, "CAST", made_node(c->planner, key), NULL);
            d->computed->type = d->type;
        }
    }
}

/* A table that the application's queries do not use is not read. */
static void make_source(const struct connector *c, bool has_queries)
{
    struct statement *table = c->table;
    bool is_read = is_selected_from(c->planner, table->name) ||
                   statement_find(c->planner, STATEMENT_OUTPUT, table->name);
    table->has_primary_key = !c->is_file && table->names.count > 0;
    if (table->has_primary_key && !c->is_internal) {
        allow_deletions(c, is_read);
        if (table->format.has_tombstones && !table->format.is_debezium) {
            describe_tombstone_keys(c);
        }
        c->planner->plan->keyed_input = is_read ? table->name_place : c->planner->plan->keyed_input;
    }
    if (table->has_primary_key && (table->format.kind != RECORD_JSON || c->is_internal) &&
        table->names.count == 1 && c->planner->script->is_ksqldb &&
        table->format.key_format == KEY_FORMAT_UNSTATED) {
        take_key_from_record(c);
    }
    if (is_read && table->deletions == DELETIONS_WRITTEN && !table->format.has_tombstones &&
        !table->declares_deletion) {
        plan_error(c->planner, table->name_place, "declare PRIMARY KEY (k) NOT ENFORCED",
                   "only a stream of JSON with a key has deletions");
    }
    if (c->start && table->start == START_AT_TIME && table->start_ms == 0) {
        plan_error(c->planner, c->start->place,
                   "add 'source.init.timestamp' = '2026-03-01T10:00:00Z'",
                   "AT_TIMESTAMP needs a time");
    }
    const struct statement *view = statement_find(c->planner, STATEMENT_VIEW, table->target);
    if (is_read && view && view->is_materialized && !view->options) {
        plan_refuse_new(
            c->planner, table->target_place,
            "select FROM that query by its name, or give it WITH (KAFKA_TOPIC = 'name')",
            "this reads a stream of the cluster, which the query \"%.*s\" does not write",
            NAME_ARGUMENTS(view->name));
    }
    if (is_read || !has_queries) {
        table->kind = c->is_file       ? STATEMENT_TABLE
                      : c->is_internal ? STATEMENT_STREAM
                                       : STATEMENT_INPUT;
    }
}

void resolve_connectors(struct planner *planner, struct statement *statements)
{
    bool has_queries = false;
    for (const struct statement *s = statements; s; s = s->next) {
        has_queries |= s->select != NULL;
    }
    if (planner->script->setting.line > 0) {
        topic_require(planner, planner->script->setting);
    }
    for (struct statement *s = statements; s; s = s->next) {
        struct connector c = {.planner = planner, .table = s};
        if (s->kind == STATEMENT_INPUT) {
            topic_declare_input(&c, true);
        }
        if (s->kind != STATEMENT_CONNECTOR && s->kind != STATEMENT_VIEW) {
            continue;
        }
        planner->is_standard = s->dialect == DIALECT_STANDARD;
        s->target = s->name;
        s->format.has_options = true;
        s->target_place = s->name_place;
        for (const struct table_option *option = s->options; option; option = option->next) {
            take_option(&c, option);
        }
        set_event_time(&c);
        bool is_written = s->kind == STATEMENT_VIEW;
        for (const struct statement *pump = statements; pump; pump = pump->next) {
            is_written |=
                pump->kind == STATEMENT_PUMP && is_same_name(planner, pump->target, s->name);
        }
        if (is_written) {
            make_sink(&c);
        } else {
            topic_declare_input(&c, is_selected_from(planner, s->name) || !has_queries);
            read_json_key(&c);
            make_source(&c, has_queries);
        }
    }
}
