/* The columns of a table that declares a Kafka topic: which of them are in the record's key, and which are
 * its create time, headers, partition or offset. */
#include "base/split.h"
#include "lib/sql/plan/connector.h"

/* A create time comes from the producer's clock, so records are often a little out of order, and a quiet
 * topic has no later record that would close a window. These apply where the text has no clause for it. */
enum { IMPLICIT_LATENESS_MS = 5 * MS_SECOND, IMPLICIT_IDLE_MS = 10 * MS_SECOND };

static bool is_ksqldb_table(const struct connector *c)
{
    bool is = false;
    for (const struct table_option *option = c->table->options; option; option = option->next) {
        is |= is_among(option->name, " kafka_topic value_format ");
    }
    return is;
}

static bool declares_topic(const struct connector *c)
{
    return !c->is_file && !c->is_internal &&
           (c->is_kafka || c->names_topic || c->has_registry_format || c->key_format ||
            c->omits_key || is_ksqldb_table(c));
}

static struct definition *find_column(const struct connector *c, struct bytes name)
{
    struct definition *d = c->table->columns;
    while (d && !is_same_in_any_case(d->name, name)) {
        d = d->next;
    }
    return d;
}

static struct bytes spelled(const struct definition *column)
{
    return column->spelling.size > 0 ? column->spelling : column->name;
}

static struct node *column_node(const struct connector *c, const struct definition *column)
{
    return made_node(c->planner, (struct node){.kind = NODE_NAME,
                                               .place = column->place,
                                               .name = column->name,
                                               .spelling = column->spelling});
}

/* ---- keys ---- */

/* The name that the column has within the key. */
static struct bytes key_field_name(const struct record_format *format, struct bytes column)
{
    struct bytes prefix = format->key_prefix;
    return prefix.size > 0 && column.size > prefix.size &&
                   is_same_in_any_case(bytes_of(column.data, prefix.size), prefix)
               ? bytes_of(column.data + prefix.size, column.size - prefix.size)
               : column;
}

/* KEY_FORMAT_UNSTATED: the table states none, or NONE. ksqlDB's FORMAT is that of keys too. */
static enum key_format stated_key_format(const struct connector *c)
{
    if (c->key_format) {
        return topic_key_format(c, c->key_format->value);
    }
    if (!is_ksqldb_table(c)) {
        return KEY_FORMAT_UNSTATED;
    }
    enum key_format both = c->format && is_among(c->format->name, " format ")
                               ? topic_key_format(c, c->format->value)
                               : KEY_FORMAT_UNSTATED;
    return both > KEY_FORMAT_RAW ? both : KEY_FORMAT_KSQLDB;
}

static void mark_in_key(const struct connector *c, struct bytes name, struct place place)
{
    struct definition *column = find_column(c, name);
    if (!column || column->computed || column->is_metadata) {
        plan_error(c->planner, place, "name a column that is neither computed nor METADATA",
                   "the key cannot have the column \"%.*s\"", NAME_ARGUMENTS(name));
    } else {
        column->is_in_key = true;
    }
}

/* Sets is_in_key by 'key.fields', or else by the PRIMARY KEY. Returns how many columns it names. */
static size_t mark_key_columns(const struct connector *c)
{
    const struct nodes *primary = &c->table->names;
    size_t count = 0;
    for (struct bytes rest = c->key_fields ? c->key_fields->value : bytes_of("", 0); rest.size > 0;
         count++) {
        mark_in_key(c, bytes_split(&rest, ';'), c->key_fields->place);
    }
    for (; !c->key_fields && count < primary->count; count++) {
        mark_in_key(c, primary->list[count]->name, primary->list[count]->place);
    }
    return count;
}

/* The rules that Flink has for its options of keys. False: an error was added. */
static bool check_key_options(const struct connector *c)
{
    const struct statement *table = c->table;
    bool has_key = c->key_fields || table->names.count > 0;
    if (c->is_upsert && (table->names.count == 0 || c->key_fields)) {
        plan_error(c->planner, table->name_place, "declare PRIMARY KEY (k) NOT ENFORCED",
                   "'upsert-kafka' takes its key from a PRIMARY KEY");
    } else if (!c->key_format && (c->key_fields || c->omits_key || table->format.key_prefix.size)) {
        plan_error(c->planner, table->name_place, "add 'key.format' = 'json', or 'raw'",
                   "the columns of a key need its format");
    } else if (c->key_format && is_among(c->key_format->name, " key.format ") && !has_key) {
        plan_error(c->planner, c->key_format->place, "add 'key.fields' = 'column'",
                   "'key.format' needs the columns of the key");
    } else {
        return true;
    }
    return false;
}

static void check_raw_key(const struct connector *c, enum key_format format, size_t count)
{
    if (format == KEY_FORMAT_RAW && count != 1) {
        plan_error(c->planner, c->key_format->place, "use 'key.format' = 'json'",
                   "a raw key has one column, not %zu", count);
    }
}

/* ksqlDB's KAFKA format has one column. Several columns of a PRIMARY KEY stay in the value. */
static size_t mark_stated_key(const struct connector *c, enum key_format format)
{
    const struct nodes *primary = &c->table->names;
    if (format == KEY_FORMAT_KSQLDB && !c->key_fields) {
        const struct definition *d =
            primary->count == 1 ? find_column(c, primary->list[0]->name) : NULL;
        return d && !d->computed && !d->is_metadata ? mark_key_columns(c) : 0;
    }
    return format != KEY_FORMAT_UNSTATED ? mark_key_columns(c) : 0;
}

static void declare_input_key(const struct connector *c)
{
    struct record_format *format = &c->table->format;
    enum key_format stated = stated_key_format(c);
    size_t count = check_key_options(c) ? mark_stated_key(c, stated) : 0;
    /* ksqlDB never has a key in the value, but Weir's own outputs in JSON do. */
    bool omits =
        c->omits_key || (is_ksqldb_table(c) && (format->kind != RECORD_JSON || c->is_unwrapped));
    for (struct definition *d = c->table->columns; d; d = d->next) {
        if (d->part == PART_KEY_FIELD || (d->is_in_key && omits)) {
            count += d->part == PART_KEY_FIELD;
            d->computed = NULL;
            d->part = PART_KEY_FIELD;
            d->is_in_key = false;
        }
        if (d->part == PART_KEY_FIELD || d->is_in_key) {
            d->part_name = key_field_name(format, spelled(d));
        }
    }
    for (size_t i = 0; c->key_fields && i < c->table->names.count; i++) {
        const struct definition *d = find_column(c, c->table->names.list[i]->name);
        if (d && d->part_name.size == 0) {
            plan_error(
                c->planner, c->key_fields->place, "add it to 'key.fields'",
                "the key lacks \"%.*s\" of the PRIMARY KEY, so no tombstone could delete a row",
                NAME_ARGUMENTS(spelled(d)));
        }
    }
    if (count > 0) {
        format->key_format = stated == KEY_FORMAT_UNSTATED ? KEY_FORMAT_KSQLDB : stated;
        check_raw_key(c, stated, count);
    }
}

/* ---- metadata ---- */

static bool is_bytes_or_text(struct type type)
{
    return type_has_bytes(type) && !type_is_json(type);
}

static bool can_hold_headers(const struct connector *c, struct type type)
{
    if (!type_is_nested(type)) {
        return false;
    }
    const struct json_shape *shapes = c->planner->script->shapes, *shape = &shapes[type.precision];
    if (shape->is_object) {
        return !shape->fields && type_is_text(shape->key) && is_bytes_or_text(shape->element);
    }
    const struct definition *first =
        type_is_nested(shape->element) ? shapes[shape->element.precision].fields : NULL;
    const struct definition *second = first ? first->next : NULL;
    return second && !second->next && type_is_text(first->type) && is_bytes_or_text(second->type);
}

/* NULL: the column's type can hold its part of the record. Else the types that can. */
static const char *types_for_part(const struct connector *c, const struct definition *column)
{
    struct type type = column->type;
    bool is_text = type_is_text(type) && !type_is_json(type);
    if (column->part == PART_CREATE_TIME) {
        return type_is_time(type) || type.kind == TYPE_BIGINT || is_text ? NULL
                                                                         : "TIMESTAMP or BIGINT";
    }
    if (column->part == PART_PARTITION || column->part == PART_OFFSET) {
        return type_is_number(type) || is_text ? NULL : "INT or BIGINT";
    }
    if (column->part == PART_HEADERS) {
        return can_hold_headers(c, type)
                   ? NULL
                   : "MAP<STRING, BYTES> or ARRAY<STRUCT<key STRING, value BYTES>>";
    }
    bool is_bytes = column->part == PART_HEADER || column->part == PART_KEY_BYTES;
    return !is_bytes || is_bytes_or_text(type) ? NULL : "BYTES or STRING";
}

/* Where release 1.2 accepted the table, it took the time of arrival, and some queries are valid only so. */
static bool takes_create_time(const struct connector *c)
{
    return c->is_kafka || correction_applies(c->planner, CORRECTION_CREATE_TIME);
}

static void declare_metadata(const struct connector *c, bool is_topic)
{
    for (struct definition *d = c->table->columns; d; d = d->next) {
        if (d->part != PART_VALUE && !d->computed) {
            topic_require(c->planner, d->place);
        } else if (d->part == PART_CREATE_TIME && is_topic && takes_create_time(c)) {
            d->computed = NULL;
        }
        const char *types = d->computed ? NULL : types_for_part(c, d);
        if (types) {
            plan_error(c->planner, d->place, NULL, "this metadata must be declared as %s", types);
        }
        if (d->part == PART_TOPIC) {
            d->computed = made_text(c->planner, d->place, c->table->target);
        }
        c->table->format.has_parts |= d->part != PART_VALUE && !d->computed;
    }
}

/* NULL: the table has a column of this name. */
static struct definition *add_hidden_column(const struct connector *c, const char *name,
                                            enum record_part part, enum type_kind kind)
{
    struct definition **end = &c->table->columns;
    while (*end) {
        end = &(*end)->next;
    }
    if (find_column(c, bytes_of_string(name)) || !(*end = plan_take(c->planner, sizeof(**end)))) {
        return NULL;
    }
    **end = (struct definition){.place = c->table->name_place,
                                .name = bytes_of_string(name),
                                .type = type_of(kind),
                                .part = part,
                                .is_hidden = true};
    c->table->format.has_parts = true;
    return *end;
}

static void set_implicit_time(const struct connector *c, const struct definition *column,
                              bool is_rowtime)
{
    if (column && !c->table->event_time.time) {
        c->table->event_time = (struct event_time){
            .time = column_node(c, column),
            .lateness_ms = c->planner->script->has_grace ? 0 : IMPLICIT_LATENESS_MS,
            .idle_ms = IMPLICIT_IDLE_MS,
            .future_ms = FUTURE_DEFAULT_MS,
            .is_option = is_rowtime,
            .is_implicit = true};
    }
}

/* ksqlDB's ROWTIME, ROWPARTITION and ROWOFFSET, and `$rowtime` of Confluent's Flink. */
static void add_pseudo_columns(const struct connector *c)
{
    const struct script *script = c->planner->script;
    bool is_ksqldb = is_ksqldb_table(c);
    if (is_ksqldb && script->uses_position) {
        (void)add_hidden_column(c, "ROWPARTITION", PART_PARTITION, TYPE_INTEGER);
        (void)add_hidden_column(c, "ROWOFFSET", PART_OFFSET, TYPE_BIGINT);
    }
    if (is_ksqldb && script->uses_rowtime && !c->table->event_time.time && takes_create_time(c)) {
        set_implicit_time(c, add_hidden_column(c, "CREATE TIME", PART_CREATE_TIME, TYPE_TIMESTAMP),
                          true);
    }
    if (script->uses_dollar_rowtime) {
        set_implicit_time(c, add_hidden_column(c, "$ROWTIME", PART_CREATE_TIME, TYPE_TIMESTAMP),
                          false);
    }
}

/* ---- inputs ---- */

static void unwrap_single_value(const struct connector *c)
{
    size_t count = 0;
    for (struct definition *d = c->table->columns; d; d = d->next) {
        if (!d->computed && d->part == PART_VALUE) {
            d->mapping = bytes_of_string("$");
            count++;
        }
    }
    if (count != 1 || c->table->format.kind != RECORD_JSON) {
        plan_error(c->planner, c->table->name_place, "remove WRAP_SINGLE_VALUE",
                   "only a value of one column in JSON or Avro can be unwrapped");
    }
}

static bool differ_if_given(struct bytes a, struct bytes b)
{
    return a.size > 0 && b.size > 0 && !bytes_equal(a, b);
}

static void select_registry(const struct connector *c)
{
    struct registry_choice *all = &c->planner->plan->registry;
    const struct registry_choice *own = &c->registry;
    if (differ_if_given(all->name, own->name) || differ_if_given(all->url, own->url)) {
        plan_error(c->planner, c->table->name_place, "give all tables the same registry",
                   "an application reads only one schema registry");
    }
    all->place = all->place.line > 0 ? all->place : c->table->name_place;
    all->name = own->name.size > 0 ? own->name : all->name;
    all->url = own->url.size > 0 ? own->url : all->url;
}

static void choose_start(const struct connector *c)
{
    struct statement *table = c->table;
    enum start reset = c->reset != START_LAST ? c->reset : c->planner->script->default_start;
    if (table->start == START_LAST) {
        table->start = c->is_upsert ? START_TRIM_HORIZON : reset;
    }
}

void topic_declare_input(const struct connector *c, bool is_read)
{
    struct plan *plan = c->planner->plan;
    struct record_format *format = &c->table->format;
    bool is_stream = !c->is_file && !c->is_internal;
    bool is_topic = declares_topic(c);
    bool is_known = topics_are_known(c->planner);
    plan->topic_input = is_topic && is_read ? c->table->name_place : plan->topic_input;
    if (!is_stream && c->has_registry_format) {
        plan_error(c->planner, c->format->place, "use 'json' or 'csv'",
                   "only the records of a stream can have a schema registry's format");
    }
    declare_metadata(c, is_topic && is_known);
    if (!is_known || !is_stream) {
        return;
    }
    if (is_topic || c->key_fields) {
        format->has_parts = true;
        declare_input_key(c);
    }
    if (c->is_unwrapped) {
        unwrap_single_value(c);
    }
    add_pseudo_columns(c);
    choose_start(c);
    if (is_read && (format->has_schema || format->key_format == KEY_FORMAT_SCHEMA ||
                    c->registry.name.size > 0)) {
        format->has_parts = true;
        select_registry(c);
        plan->lacks_correction |= plan->rules < SQL_RULES_9; /* it finds fields only by name */
    }
    plan->uses_topics |= format->has_parts && is_read;
}

/* ---- outputs ---- */

static void refuse_registry_formats(const struct connector *c)
{
    const struct table_option *key = c->key_format;
    const struct table_option *refused = c->has_registry_format ? c->format
                                         : key && !is_among(key->value, " json raw kafka none ")
                                             ? key
                                             : NULL;
    if (refused) {
        plan_error(c->planner, refused->place, "write 'json' for this output",
                   "SQL reads '%.*s', but cannot write it, because Weir registers no schemas",
                   NAME_ARGUMENTS(refused->value));
    }
    if (c->is_unwrapped) {
        plan_error(c->planner, c->table->name_place, "remove WRAP_SINGLE_VALUE",
                   "an output writes each row as an object");
    }
}

/* The columns with is_in_key become the partition key. */
static void partition_by_key_columns(const struct connector *c, size_t count)
{
    struct statement *table = c->table;
    struct node **list = plan_take(c->planner, count * sizeof(struct node *));
    if (table->partition.count > 0) {
        plan_error(c->planner, table->name_place, "remove PARTITIONED BY",
                   "the columns of the key set the partition key already");
    }
    table->partition = (struct nodes){.list = list};
    for (struct definition *d = table->columns; list && d; d = d->next) {
        if (d->is_in_key) {
            list[table->partition.count++] = column_node(c, d);
            d->is_in_key = false;
        }
    }
}

/* Weir's producers write keys as text, whereas Flink's 'raw' has numbers in binary. */
static void check_written_raw_key(const struct connector *c)
{
    for (const struct definition *d = c->table->columns; d; d = d->next) {
        if (d->is_in_key && !type_is_text(d->type) && c->omits_key) {
            plan_error(c->planner, d->place, "use 'key.format' = 'json', or declare it STRING",
                       "an output's raw key must be text");
        } else if (d->is_in_key && !type_is_text(d->type)) {
            plan_warn(c->planner->plan, d->place, "use 'key.format' = 'json'",
                      "this key is written as text, which Flink cannot read as 'raw'");
        }
    }
}

static void declare_output_key(const struct connector *c)
{
    struct record_format *format = &c->table->format;
    bool is_flinks = c->key_format && is_among(c->key_format->name, " key.format ");
    size_t count = check_key_options(c) && is_flinks ? mark_key_columns(c) : 0;
    if (count > 0) {
        format->key_format =
            is_among(c->key_format->value, " json ") ? KEY_FORMAT_JSON : KEY_FORMAT_RAW;
        format->omits_key = c->omits_key;
        check_raw_key(c, format->key_format, count);
    }
    if (format->key_format == KEY_FORMAT_RAW) {
        check_written_raw_key(c);
    }
    for (struct definition *d = c->table->columns; d; d = d->next) {
        if (d->part == PART_KEY_FIELD) { /* ksqlDB's KEY, which also stays in the value */
            topic_require(c->planner, d->place);
            d->computed = NULL;
            d->part = PART_VALUE;
            d->is_metadata = false;
            d->is_in_key = true;
            count++;
        }
    }
    if (count > 0 && !c->planner->failed) {
        partition_by_key_columns(c, count);
    }
}

/* The value and the key each get a copy of the columns, in which those of the other are left out. */
void output_add_writers(struct planner *planner, const struct statement *s,
                        const struct plan_stream *stream, struct plan_output *output)
{
    struct arena *arena = &planner->plan->arena;
    if (s->format.writes_tombstones && s->format.key_format == KEY_FORMAT_UNSTATED) {
        /* The key alone must name the row, so it is neither cut nor joined from several columns. */
        output->format.key_format = output->key_count > 1 ? KEY_FORMAT_JSON : KEY_FORMAT_RAW;
    }
    struct record_format format = output->format;
    size_t size = (stream->count + 1) * sizeof(struct record_column);
    struct record_column *value = plan_take(planner, size), *key = plan_take(planner, size);
    if (!value || !key || !output->key) {
        return;
    }
    for (size_t i = 0; i < stream->count; i++) {
        value[i] = stream->columns[i];
        key[i].part = PART_KEY_FIELD;
    }
    for (size_t i = 0; i < output->key_count; i++) {
        size_t at = output->key[i];
        key[at] = stream->columns[at];
        key[at].name = key_field_name(&format, key[at].name);
        value[at].part = format.omits_key ? PART_KEY_FIELD : value[at].part;
    }
    format.has_raw_bytes = planner->plan->rules == SQL_RULES_1 || s->dialect != DIALECT_STANDARD;
    output->writer = record_writer_new(arena, &format, value, stream->count);
    if (format.key_format == KEY_FORMAT_JSON) {
        format.kind = RECORD_JSON;
        output->key_writer = record_writer_new(arena, &format, key, stream->count);
    }
}

/* ksqlDB would give the output the format of its source. */
static void warn_of_inherited_format(const struct connector *c)
{
    if (!c->format && c->table->options && c->planner->script->is_ksqldb &&
        c->planner->plan->registry.place.line > 0) {
        plan_warn(c->planner->plan, c->table->name_place, "add VALUE_FORMAT = 'JSON'",
                  "this output is written as JSON, not in the format of its source");
    }
}

void topic_declare_output(const struct connector *c)
{
    refuse_registry_formats(c);
    declare_output_key(c);
    warn_of_inherited_format(c);
    if (c->is_upsert && c->table->deletions == DELETIONS_UNSPECIFIED) {
        c->table->deletions = DELETIONS_WRITTEN;
    }
    c->table->is_topic = declares_topic(c);
    choose_deletions(c->planner, c->table);
}
