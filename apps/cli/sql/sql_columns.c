/* The columns of streams that have no declaration: for queries, and for weir sql discover. */
#include <stdio.h>
#include <string.h>

#include "apps/analytics/definition/calls.h"
#include "apps/cli/common/place.h"
#include "apps/cli/common/print.h"
#include "apps/cli/sql/sql.h"
#include "base/clock.h"
#include "lib/sql/record/discover.h"
#include "lib/sql/record/stated.h"

enum { SAMPLE_RECORDS = 200 };

static void warn_of_empty_columns(const struct program *program, const char *name,
                                  const struct sample *sample)
{
    if (sample_is_full(sample) && sample_has_empty_column(sample)) {
        (void)fprintf(
            stderr,
            "%s: warning: some columns of %s have no value in the sample, and count as text: declare those that have numbers\n",
            program->name, name);
    }
}

static struct sample_request sample_request_of(const struct program *program, const char *stream,
                                               const struct registry_choice *choice)
{
    return (struct sample_request){.client = program->client,
                                   .stream = stream,
                                   .most = SAMPLE_RECORDS,
                                   .timeout_ms = program->timeout_ms,
                                   .choice = choice};
}

/* Of --from or --until. take_options() reports what is wrong with them. */
static uint64_t time_or_zero(const char *text, const char *what)
{
    struct read_place place;
    return text && place_read(text, what, &place, &(struct error){0}) == STATUS_OK
               ? place.timestamp_ms
               : 0;
}

static enum status sample_into(struct sql_inference *inference, const char *name,
                               struct statement *input, struct arena *arena, struct error *error)
{
    const struct program *program = inference->program;
    struct weir_error why;
    struct sample *sample = sample_new(arena);
    struct record_column *columns;
    if (!sample || !name) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct sample_request request = sample_request_of(program, name, &input->registry);
    request.has_period = program->until_now;
    request.from_ms = time_or_zero(program->from, program->from_what);
    request.until_ms = time_or_zero(program->until, program->until_what);
    if (live_sample(&request, sample, &why) != WEIR_OK) {
        return error_set(error, (enum status)why.status, "%s", why.text);
    }
    const struct stated_sample *stated = sample_stated(sample);
    if (stated) {
        input->column_text = stated_column_text(stated, input->format.is_debezium, arena);
        input->format.has_schema = request.registry[0] != '\0';
        return STATUS_OK;
    }
    warn_of_empty_columns(program, name, sample);
    size_t count = sample_columns(sample, &input->format, &columns);
    struct definition **end = &input->columns;
    for (size_t i = 0; i < count; i++) {
        *end = arena_take(arena, sizeof(**end));
        if (!*end) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        **end = (struct definition){.place = input->name_place,
                                    .name = columns[i].name,
                                    .type = columns[i].type,
                                    .mapping = columns[i].path};
        end = &(*end)->next;
        if (program->until_now && sample_has_numbers_as_text(sample, i)) {
            inference->mixed[inference->mixed_count++ % SQL_MIXED_MAX] = columns[i].name.data;
        }
    }
    input->column_text = program->until_now ? sample_typed_arrays(sample) : input->column_text;
    return STATUS_OK;
}

void sql_warn_of_mixed_columns(const struct sql_inference *inference, const struct plan *plan)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        for (const struct record_column *c = stream->columns; c < stream->columns + stream->count;
             c++) {
            bool is_mixed = false;
            for (size_t k = 0; k < SQL_MIXED_MAX; k++) {
                is_mixed |= inference->mixed[k] == c->name.data;
            }
            if (is_mixed && !c->is_unused) {
                (void)fprintf(
                    stderr,
                    "%s: warning: %.*s has numbers and text, so it is text, in which 9 is more than 10: TRY_CAST(… AS DOUBLE) gives its numbers\n",
                    inference->program->name, NAME_ARGUMENTS(c->name));
            }
        }
    }
}

/* FROM orders means the stream 'orders', though the name has become upper case. */
static enum status describe(void *context, struct statement *input, struct arena *arena,
                            struct error *error)
{
    struct sql_inference *inference = context;
    const struct program *program = inference->program;
    struct weir_stream_list *list = NULL;
    struct weir_error why;
    if (weir_stream_list(program->client, program->timeout_ms, &list, &why) != WEIR_OK) {
        return error_set(error, (enum status)why.status, "%s", why.text);
    }
    const char *found = NULL;
    for (size_t i = 0; i < list->count; i++) {
        const char *name = list->streams[i].name;
        bool is_like = strlen(name) == input->target.size &&
                       strncasecmp(name, (const char *)input->target.data, input->target.size) == 0;
        bool is_same = is_like && memcmp(name, input->target.data, input->target.size) == 0;
        found = is_same || (is_like && !found) ? name : found;
    }
    enum status status = STATUS_NOT_FOUND;
    if (found) {
        input->target = arena_copy(arena, bytes_of_string(found));
        status = sample_into(inference, (const char *)input->target.data, input, arena, error);
    }
    weir_stream_list_free(list);
    return status;
}

struct plan_given sql_given(struct sql_inference *inference)
{
    const struct program *program = inference->program;
    return (struct plan_given){.describe = describe,
                               .context = inference,
                               .is_bounded = program->until_now,
                               .now_ms = (int64_t)clock_unix_ms(),
                               .wants_retractions =
                                   program->json && args_given(&program->args, "--changes", 0)};
}

static int print_columns(const struct program *program, struct sample *sample, struct bytes sql)
{
    struct record_format format;
    struct record_column *columns;
    struct json json = {0};
    const struct stated_sample *stated = sample_stated(sample);
    size_t count = stated ? 0 : sample_columns(sample, &format, &columns);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "columns");
    for (const struct stated_column *c = stated ? stated->columns : NULL; c; c = c->next) {
        json_object_begin(&json, NULL);
        json_text(&json, "name", c->name);
        json_text(&json, "type", c->type);
        json_object_end(&json);
    }
    for (size_t i = 0; i < count; i++) {
        json_object_begin(&json, NULL);
        json_text(&json, "name", columns[i].name);
        json_text(&json, "type", sample_declared_type(sample, i));
        json_object_end(&json);
    }
    json_array_end(&json);
    json_text(&json, "sql", sql);
    json_object_end(&json);
    return program_print_json(program, &json);
}

int run_sql_discover(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    struct weir_error error;
    struct buf text = {0};
    struct sample *sample = sample_new(&arena);
    int exit_code = EXIT_CODE_OK;
    const char *registry = args_given(&program->args, "--registry", 0);
    const struct registry_choice choice = {.name = bytes_of_string(registry ? registry : "")};
    struct sample_request request = sample_request_of(program, words[0], &choice);
    if (!sample || live_sample(&request, sample, &error) != WEIR_OK) {
        exit_code = sample ? program_error(program, &error)
                           : program_fail(program, WEIR_NO_MEMORY, "out of memory");
    } else {
        warn_of_empty_columns(program, words[0], sample);
        if (sample_stated(sample)) {
            stated_print(sample_stated(sample), words[0], request.registry, &text);
        } else {
            sample_print(sample, bytes_of_string(words[0]), bytes_of_string(words[0]), &text);
        }
        if (program->json) {
            exit_code = print_columns(program, sample, buf_bytes(&text));
        } else {
            (void)print_data(buf_bytes(&text));
        }
    }
    buf_release(&text);
    arena_release(&arena);
    return exit_code;
}
