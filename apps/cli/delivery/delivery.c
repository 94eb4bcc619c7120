/* The commands about deliveries: streams that are written into folders and stores. */
#include "apps/cli/delivery/delivery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "base/quantity.h"
#include "lib/delivery/spec/expression.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/usable.h"
#include "lib/record/time_pattern.h"

enum {
    INTO_INTERVAL_MS = 1000,       /* the default for another cluster, a queue and a topic */
    MESSAGE_WINDOW_RECORDS = 1000, /* each request looks through its window */
};

/* ---- options ---- */

static enum status take_text(const char *option, const char *name, char *out, size_t size,
                             struct error *error)
{
    if (option != NULL && strlen(option) >= size) {
        return error_set(error, STATUS_INVALID, "%s is longer than %zu bytes", name, size - 1);
    }
    if (option != NULL) {
        memset(out, 0, size);
        (void)snprintf(out, size, "%s", option);
    }
    return STATUS_OK;
}

static enum status take_from(const struct program *program, struct spec *out, struct error *error)
{
    struct read_place place;
    if (program->from == NULL) {
        return STATUS_OK;
    }
    enum status status = place_read(program->from, program->from_what, &place, error);
    if (status != STATUS_OK || place.sequence_number != NULL) {
        return status != STATUS_OK ? status
                                   : error_set(error, STATUS_INVALID,
                                               "--from must be trim-horizon, latest or a time");
    }
    out->from = place.from == WEIR_LATEST         ? SPEC_LATEST
                : place.from == WEIR_AT_TIMESTAMP ? SPEC_AT_TIMESTAMP
                                                  : SPEC_TRIM_HORIZON;
    out->from_ms = place.timestamp_ms;
    return STATUS_OK;
}

/* `json` and `none`, or the text between records. */
static enum status take_split(const struct program *program, struct spec *out, struct error *error)
{
    const char *split = program->delivery.split;
    if (split == NULL) {
        return STATUS_OK;
    }
    out->split = strcmp(split, "json") == 0   ? SPEC_SPLIT_JSON
                 : strcmp(split, "none") == 0 ? SPEC_SPLIT_NONE
                                              : SPEC_SPLIT_DELIMITER;
    return out->split == SPEC_SPLIT_DELIMITER
               ? take_text(split, "--split", out->splitter, sizeof(out->splitter), error)
               : STATUS_OK;
}

static enum status take_numbers(const struct program *program, struct spec *out,
                                struct error *error)
{
    const struct program_delivery *given = &program->delivery;
    struct error why;
    if (given->size != NULL && quantity_bytes(given->size, &out->size, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "--size: %s", why.text);
    }
    if (program->interval != NULL &&
        quantity_duration(program->interval, 1000, &out->interval_ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "--interval: %s", why.text);
    }
    if (given->retry != NULL &&
        quantity_duration(given->retry, 1000, &out->retry_ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "--retry: %s", why.text);
    }
    return STATUS_OK;
}

/* The place of a word in a list that ends with NULL. */
static enum status take_word(const char *word, const char *name, const char *const *words, int *out,
                             struct error *error)
{
    for (int i = 0; word != NULL && words[i] != NULL; i++) {
        if (strcmp(word, words[i]) == 0) {
            *out = i;
            return STATUS_OK;
        }
    }
    return word == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "%s is not a valid value for %s", word, name);
}

enum status delivery_take_input_format(const struct program *program, enum input_format *out,
                                       struct error *error)
{
    int format = (int)*out;
    enum status status = take_word(args_given(&program->args, "--input-format", 0),
                                   "--input-format", input_format_names, &format, error);
    *out = (enum input_format)format;
    return status;
}

/* What only some kinds of targets look at. */
static enum status take_special(const struct program *program, struct spec *out,
                                struct error *error)
{
    static const char *const rotations[] = {"never", "hourly", "daily", "weekly", "monthly", NULL};
    static const char *const packed[] = {"nothing", "gzip", "cloudwatch-logs", NULL};
    const struct program_delivery *given = &program->delivery;
    static const char *const files[] = {"parquet", "orc", NULL};
    int rotation = (int)out->rotation, unpack = (int)out->unpack, file = (int)out->file;
    enum status status = take_word(given->rotate, "--rotate", rotations, &rotation, error);
    status =
        status == STATUS_OK ? take_word(given->unpack, "--unpack", packed, &unpack, error) : status;
    status = status == STATUS_OK ? take_word(given->columns_as, "--columns-as", files, &file, error)
                                 : status;
    out->file = (enum spec_file)file;
    if (status == STATUS_OK && out->file != SPEC_PARQUET && out->columns[0] == '\0') {
        status = error_set(error, STATUS_INVALID, "--columns-as needs --columns");
    }
    const char *why = out->time_formats[0] != '\0' ? time_format_check(out->time_formats) : NULL;
    if (status == STATUS_OK && why != NULL) {
        status = error_set(error, STATUS_INVALID, "--time-format: %s", why);
    }
    out->rotation = (enum spec_rotation)rotation;
    out->unpack = (enum spec_unpack)unpack;
    out->no_create |= values_text(&(struct values){.program = program}, "--no-create") != NULL;
    out->details = (out->details || args_given(&program->args, "--details", 0) != NULL) &&
                   args_given(&program->args, "--no-details", 0) == NULL;
    out->no_ids |= given->no_ids;
    out->envelopes |= given->envelopes;
    out->backup_all |= given->backup_all;
    if (status == STATUS_OK && strstr(out->registry, "://") != NULL) {
        status = error_set(error, STATUS_INVALID,
                           "--registry takes the name of a target, which weirctl delivery target "
                           "create NAME --registry URL makes");
    }
    status = status == STATUS_OK ? delivery_take_input_format(program, &out->input, error) : status;
    return status == STATUS_OK && strcmp(out->columns, "auto") == 0
               ? delivery_infer_columns(program, out, error)
               : status;
}

static enum status take_texts(const struct program *program, struct spec *out, struct error *error)
{
    const struct program_delivery *given = &program->delivery;
    const struct values values = {.program = program};
    const char *separator = args_given(&program->args, "--input-delimiter", 0);
    separator = separator != NULL && strcmp(separator, "\\t") == 0 ? "\t" : separator;
    const struct {
        const char *value, *name;
        char *out;
        size_t size;
    } texts[] = {
        {program->stream, "--stream", out->source, sizeof(out->source)},
        {given->target, "--target", out->target, sizeof(out->target)},
        {given->bucket, "--bucket", out->bucket, sizeof(out->bucket)},
        {given->prefix, "--prefix", out->prefix, sizeof(out->prefix)},
        {given->error_prefix, "--error-prefix", out->error_prefix, sizeof(out->error_prefix)},
        {given->columns, "--columns", out->columns, sizeof(out->columns)},
        {values_text(&values, "--time-format"), "--time-format", out->time_formats,
         sizeof(out->time_formats)},
        {given->table, "--table", out->table, sizeof(out->table)},
        {values_text(&values, "--into"), "--into", out->into, sizeof(out->into)},
        {values_text(&values, "--unique-keys"), "--unique-keys", out->unique_keys,
         sizeof(out->unique_keys)},
        {values_text(&values, "--metadata"), "--metadata", out->metadata, sizeof(out->metadata)},
        {values_text(&values, "--partition-by"), "--partition-by", out->partition_by,
         sizeof(out->partition_by)},
        {given->table_columns, "--table-columns", out->table_columns, sizeof(out->table_columns)},
        {given->copy_options, "--copy-options", out->copy_options, sizeof(out->copy_options)},
        {separator, "--input-delimiter", out->input_delimiter, sizeof(out->input_delimiter)},
        {values_text(&values, "--registry"), "--registry", out->registry, sizeof(out->registry)},
        {given->through, "--through", out->function, sizeof(out->function)},
        {given->backup, "--backup", out->backup, sizeof(out->backup)},
        {given->backup_bucket, "--backup-bucket", out->backup_bucket, sizeof(out->backup_bucket)},
        {given->backup_prefix, "--backup-prefix", out->backup_prefix, sizeof(out->backup_prefix)},
        {given->time_zone, "--time-zone", out->time_zone, sizeof(out->time_zone)},
    };
    enum status status = STATUS_OK;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]) && status == STATUS_OK; i++) {
        status = take_text(texts[i].value, texts[i].name, texts[i].out, texts[i].size, error);
    }
    return status;
}

static enum status take_options(const struct program *program, struct spec *out,
                                struct error *error)
{
    const struct program_delivery *given = &program->delivery;
    bool had_columns = out->columns[0] != '\0';
    enum status status = take_texts(program, out, error);
    if (status == STATUS_OK && program->compression != NULL &&
        format_parse(bytes_of_string(program->compression), &out->format) != STATUS_OK) {
        status = error_set(error, STATUS_INVALID,
                           "--compression must be none, gzip, zstd, zip, snappy or hadoop-snappy");
    }
    if (status == STATUS_OK && program->delimiter != NULL) {
        out->delimit =
            strcmp(program->delimiter, "none") == 0 ? SPEC_DELIMIT_NEVER : SPEC_DELIMIT_MISSING;
        status = out->delimit == SPEC_DELIMIT_NEVER
                     ? STATUS_OK
                     : take_text(program->delimiter, "--delimiter", out->delimiter,
                                 sizeof(out->delimiter), error);
    }
    if (given->columns != NULL && !had_columns && program->compression == NULL) {
        out->format = FORMAT_SNAPPY; /* as most programs write such files */
    }
    status = status == STATUS_OK ? take_from(program, out, error) : status;
    status = status == STATUS_OK ? take_split(program, out, error) : status;
    status = status == STATUS_OK ? take_numbers(program, out, error) : status;
    status = status == STATUS_OK ? take_special(program, out, error) : status;
    if (status == STATUS_OK && given->partition != NULL) {
        status = spec_parse_keys(given->partition, out, error);
    }
    if (status == STATUS_OK && out->key_count > 0 && out->table[0] != '\0' &&
        out->prefix[0] == '\0') {
        status = error_set(
            error, STATUS_INVALID,
            "--partition applies only to targets that store objects; Iceberg tables have --partition-by");
    }
    if (status == STATUS_OK && out->error_prefix[0] == '\0') {
        (void)snprintf(out->error_prefix, sizeof(out->error_prefix), "errors/");
    }
    status = status == STATUS_OK ? spec_check(out, error) : status;
    return status == STATUS_OK ? spec_check_usable(out, error) : status;
}

/* ---- changes ---- */

int delivery_change(struct program *program, const struct weir_define_options *options)
{
    struct weir_definitions *list = NULL;
    struct weir_error error;
    if (weir_define(program->client, options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = EXIT_CODE_OK;
    if (program->json && list->count == 1) {
        const struct weir_definition *row = &list->definitions[0];
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "name", row->name);
        json_number(&json, "version", row->version);
        json_number(&json, "run", row->run);
        json_bool(&json, "paused", row->paused);
        json_object_end(&json);
        code = program_print_json(program, &json);
    }
    weir_definitions_free(list);
    return code;
}

int delivery_find_target(struct program *program, const char *name, struct target *out)
{
    struct weir_error error;
    struct error why;
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = TARGET_KIND, .name = name}};
    struct weir_definitions *list = NULL;
    if (weir_define(program->client, &get, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    enum status status = target_parse(
        bytes_of(list->definitions[0].body, list->definitions[0].body_size), out, &why);
    weir_definitions_free(list);
    return status == STATUS_OK ? EXIT_CODE_OK
                               : program_fail(program, (enum weir_status)status, "%s", why.text);
}

/* What the target's kind needs, and what would do nothing with it. NULL: all is well. */
static const char *misfit(const struct spec *spec, const struct target_traits *traits)
{
    if (spec->invokes) {
        return traits->is_function ? NULL
                                   : "--invoke needs a target that was created with --function";
    }
    if (traits->is_catalog) {
        return spec->table[0] == '\0' ? "an Iceberg target needs --table NAMESPACE.TABLE"
               : spec->key_count > 0  ? "Iceberg tables are partitioned with --partition-by"
                                      : NULL;
    }
    bool plain = !traits->has_objects && !traits->is_database;
    return traits->is_function
               ? "a function cannot be the target: use --invoke, or --through to transform records"
           : traits->needs_table && spec->table[0] == '\0' ? "the target needs --index or --table"
           : !traits->has_objects && spec->key_count > 0
               ? "--partition applies only to targets that store objects"
           : plain && spec->columns[0] != '\0'
               ? "--columns applies only to files and database tables"
           : traits->stages_in_backup && spec->backup[0] == '\0'
               ? "Redshift loads files: --backup must name the S3 target that stages them"
               : NULL;
}

/* The bucket of a store has to be said; a folder needs none. */
static int check_store(struct program *program, const char *name, const struct target *target,
                       const char *bucket, const char *option)
{
    struct error why;
    if (target_check_bucket(target, bucket, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s: %s", option, why.text);
    }
    return target_traits(target)->has_buckets && bucket[0] == '\0'
               ? program_fail(program, WEIR_INVALID, "target %s is an object store: %s is required",
                              name, option)
               : EXIT_CODE_OK;
}

static int check_backup(struct program *program, const struct spec *spec)
{
    static struct target target;
    struct error why;
    if (spec->backup[0] == '\0') {
        return EXIT_CODE_OK;
    }
    int code = delivery_find_target(program, spec->backup, &target);
    if (code == EXIT_CODE_OK && !target_has_objects(target.type)) {
        return program_fail(program, WEIR_INVALID,
                            "--backup must be a directory or S3 target, and %s is not",
                            spec->backup);
    }
    if (code == EXIT_CODE_OK && spec_check_backup(spec, target.type, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    return code == EXIT_CODE_OK
               ? check_store(program, spec->backup, &target, spec->backup_bucket, "--backup-bucket")
               : code;
}

static int check_registry(struct program *program, const char *name)
{
    static struct target target;
    if (name[0] == '\0') {
        return EXIT_CODE_OK;
    }
    int code = delivery_find_target(program, name, &target);
    return code == EXIT_CODE_OK && !target_traits(&target)->has_schemas
               ? program_fail(program, WEIR_INVALID, "target %s was not created with --registry",
                              name)
               : code;
}

/* Only an update of the columns alters a table that exists, and only the one that it names. */
static void choose_evolution(const struct program *program, bool is_new, enum target_type type,
                             struct spec *spec)
{
    const char *columns = program->delivery.columns;
    bool is_table = target_types[type]->manages_table;
    spec->infers_columns =
        (columns != NULL ? strcmp(columns, "auto") == 0 : spec->infers_columns) &&
        (is_table || target_has_objects(type));
    spec->alters_table =
        is_table && (columns != NULL ? !is_new && columns[0] != '\0'
                                     : spec->alters_table && program->delivery.table == NULL &&
                                           program->delivery.target == NULL);
}

static int check_names(struct program *program, bool is_new, struct spec *spec)
{
    static struct target target, function;
    struct weir_error error;
    int code = delivery_find_target(program, spec->target, &target);
    const char *wrong = code == EXIT_CODE_OK ? misfit(spec, target_traits(&target)) : NULL;
    if (wrong != NULL) {
        return program_fail(program, WEIR_INVALID, "%s", wrong);
    }
    if (code == EXIT_CODE_OK && args_given(&program->args, "--time-format", 0) != NULL &&
        spec->columns[0] == '\0' && !target_traits(&target)->is_catalog) {
        return program_fail(program, WEIR_INVALID, "--time-format needs --columns");
    }
    if (is_new && target_traits(&target)->is_catalog && program->compression == NULL) {
        spec->format = FORMAT_SNAPPY;
    }
    if (is_new && target_traits(&target)->messages != TARGET_NO_MESSAGES) {
        spec->as_messages = true;
        spec->records = MESSAGE_WINDOW_RECORDS;
        spec->interval_ms = program->interval != NULL ? spec->interval_ms : INTO_INTERVAL_MS;
    }
    struct error why;
    choose_evolution(program, is_new, target.type, spec);
    if (code == EXIT_CODE_OK && spec_check_target(spec, target.type, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    code = code == EXIT_CODE_OK
               ? check_store(program, spec->target, &target, spec->bucket, "--bucket")
               : code;
    code = code == EXIT_CODE_OK ? check_backup(program, spec) : code;
    code = code == EXIT_CODE_OK ? check_registry(program, spec->registry) : code;
    if (code == EXIT_CODE_OK && spec->function[0] != '\0') {
        code = delivery_find_target(program, spec->function, &function);
        if (code == EXIT_CODE_OK && !target_traits(&function)->is_function) {
            return program_fail(program, WEIR_INVALID, "%s is not a function", spec->function);
        }
    }
    if (code != EXIT_CODE_OK || spec->from_queue) {
        return code;
    }
    struct weir_stream *stream = NULL;
    if (weir_stream_describe(program->client, spec->source, false, program->timeout_ms, &stream,
                             &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (is_new && spec->unique_keys[0] != '\0' && stream->shard_count > 1) {
        (void)fprintf(
            stderr,
            "weirctl: %s has several shards, so a row's changes stay in order only if they have one partition key, as with weir put --key-field\n",
            spec->source);
    }
    weir_stream_free(stream);
    return EXIT_CODE_OK;
}

int delivery_define(struct program *program, const char *name, struct spec *spec,
                    enum weir_define what, uint32_t version)
{
    struct error why = {0};
    int code = delivery_take_invoke(program, what == WEIR_DEFINE_CREATE, spec);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (args_given(&program->args, "--into", 0) != NULL && spec->into[0] == '\0') {
        if (what != WEIR_DEFINE_CREATE) { /* its waiting records were read without their keys */
            return program_fail(
                program, WEIR_INVALID,
                "an update cannot turn %s to another cluster: create a new delivery", name);
        }
        spec->interval_ms = INTO_INTERVAL_MS;
    }
    if (take_options(program, spec, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    code = check_names(program, what == WEIR_DEFINE_CREATE, spec);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (spec->unique_keys[0] != '\0' && spec->retry_ms != 0) {
        (void)fprintf(
            stderr,
            "weirctl: with --retry, an outage leaves rows out of date, and only a rewind within the stream's retention repairs them\n");
    }
    if (spec_has_week_year(spec)) {
        (void)fprintf(stderr,
                      "weirctl: YYYY in a prefix is the year of the week, which differs from "
                      "that of the day around New Year; yyyy is the calendar year\n");
    }
    if (what == WEIR_DEFINE_CREATE && spec->table[0] != '\0' && spec->input == INPUT_RAW &&
        spec->function[0] == '\0' && !spec->infers_columns && !spec->invokes) {
        delivery_hint_at_input_format(program, spec);
    }
    struct json body = {.compact = true};
    spec_write(spec, &body);
    const struct weir_define_options options = {
        .what = what,
        .expected_version = version,
        .definition = {
            .kind = SPEC_KIND, .name = name, .body = body.out.data, .body_size = body.out.size}};
    code = body.failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                       : delivery_change(program, &options);
    json_release(&body);
    return code;
}

int run_delivery_create(struct program *program, const char *const *words)
{
    struct spec spec;
    spec_init(&spec);
    return delivery_define(program, words[0], &spec, WEIR_DEFINE_CREATE, 0);
}

static int switch_delivery(struct program *program, const char *name, bool paused)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_PAUSE,
        .definition = {.kind = SPEC_KIND, .name = name, .paused = paused}};
    return delivery_change(program, &options);
}

int run_delivery_pause(struct program *program, const char *const *words)
{
    return switch_delivery(program, words[0], true);
}

int run_delivery_resume(struct program *program, const char *const *words)
{
    return switch_delivery(program, words[0], false);
}

bool delivery_reads_queue(const struct program *program, const char *name)
{
    static struct spec spec; /* too large for the stack */
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_KIND, .name = name}};
    struct weir_definitions *list = NULL;
    struct error why;
    bool reads = weir_define(program->client, &get, program->timeout_ms, &list, NULL) == WEIR_OK &&
                 spec_parse(bytes_of(list->definitions[0].body, list->definitions[0].body_size),
                            &spec, &why) == STATUS_OK &&
                 spec.from_queue;
    weir_definitions_free(list);
    return reads;
}

int run_delivery_rewind(struct program *program, const char *const *words)
{
    static const enum weir_from from[] = {WEIR_TRIM_HORIZON, WEIR_LATEST, WEIR_AT_TIMESTAMP};
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    struct spec where;
    struct error why = {0};
    if (delivery_reads_queue(program, words[0])) {
        return program_fail(program, WEIR_INVALID, "%s reads a queue: use 'weir queue replay'",
                            words[0]);
    }
    spec_init(&where);
    if (program->from == NULL || take_from(program, &where, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s",
                            program->from == NULL ? "delivery rewind needs --from POSITION"
                                                  : why.text);
    }
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%.128s", words[0]);
    const struct weir_define_options options = {.what = WEIR_DEFINE_REWIND,
                                                .definition = {.kind = SPEC_KIND, .name = words[0]},
                                                .application = application,
                                                .from = from[where.from],
                                                .timestamp_ms = where.from_ms};
    return delivery_change(program, &options);
}

int run_delivery_delete(struct program *program, const char *const *words)
{
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%.128s", words[0]);
    const struct weir_define_options options = {.what = WEIR_DEFINE_DELETE,
                                                .definition = {.kind = SPEC_KIND, .name = words[0]},
                                                .application = application};
    const struct weir_define_options release = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = SPEC_RELEASE_KIND, .name = words[0]}};
    struct weir_error error;
    int code = delivery_change(program, &options);
    if (code == EXIT_CODE_OK) {
        status_ignore(
            (enum status)weir_define(program->client, &release, program->timeout_ms, NULL, &error),
            "most have none, and one that is left applies to no other delivery");
    }
    return code;
}
