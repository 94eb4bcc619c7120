/* The commands about deliveries: streams that are written into folders and stores. */
#include "apps/cli/delivery/delivery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "apps/cli/queue/queue.h"
#include "base/minmax.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/options.h"
#include "lib/delivery/spec/usable.h"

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
        is_table && (delivery_changes_option(program, "columns")
                         ? !is_new && spec->columns[0] != '\0'
                         : spec->alters_table && !delivery_changes_option(program, "table") &&
                               !delivery_changes_option(program, "target"));
}

static int check_queue(const struct program *program, bool is_new, struct spec *spec)
{
    struct weir_queues *found = NULL;
    int code = queue_get(program, spec->source, &found);
    if (found != NULL && args_given(&program->args, "--retry-delay", 0) == NULL &&
        (is_new || delivery_changes_option(program, "retry-delay"))) {
        spec->retry_delay_ms = min_u64((uint64_t)found->queues[0].settings.visibility_s * 1000,
                                       SPEC_RETRY_DELAY_MAX_MS);
    }
    weir_queues_free(found);
    return code;
}

enum status delivery_complete_spec(const struct program *program, bool is_new,
                                   enum target_type type, struct spec *spec, struct error *error)
{
    enum status status = delivery_fit_options(program, is_new, type, spec, error);
    const char *initial = program_text(program, DELIVERY_INITIAL_COLUMNS);
    if (status == STATUS_OK && strcmp(spec->columns, "auto") == 0) {
        status = initial == NULL ? delivery_infer_columns(program, spec, error)
                                 : spec_option_set(spec_option_find(bytes_of_string("columns")),
                                                   initial, spec, error);
    }
    status = status == STATUS_OK ? spec_check(spec, error) : status;
    status = status == STATUS_OK ? spec_check_usable(spec, error) : status;
    choose_evolution(program, is_new, type, spec);
    return status == STATUS_OK ? spec_check_target(spec, type, error) : status;
}

static int check_names(struct program *program, bool is_new, struct spec *spec)
{
    static struct target target, function;
    struct weir_error error;
    int code = delivery_find_target(program, spec->target, &target);
    struct error why;
    if (code == EXIT_CODE_OK &&
        delivery_complete_spec(program, is_new, target.type, spec, &why) != STATUS_OK) {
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
        return code == EXIT_CODE_OK ? check_queue(program, is_new, spec) : code;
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
    const bool keeps_columns =
        program->delivery.columns == NULL || strcmp(program->delivery.columns, spec->columns) == 0;
    if (delivery_read_options(program, what == WEIR_DEFINE_CREATE, spec, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    int code = check_names(program, what == WEIR_DEFINE_CREATE, spec);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!keeps_columns && delivery_check_spelling(program, name, spec, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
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
    if (program->from == NULL || delivery_take_from(program, &where, &why) != STATUS_OK) {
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
