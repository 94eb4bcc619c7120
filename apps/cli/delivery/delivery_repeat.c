/* weirctl delivery repeat. A period is repeated by a second delivery with the same settings and an
 * end. It has its own checkpoints, object names and marks, so the first one runs on undisturbed. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/live/sized.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/delivery/delivery.h"
#include "apps/rejected/rejected.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "lib/delivery/spec/report.h"
#include "lib/delivery/spec/tables.h"
#include "lib/delivery/spec/usable.h"

#define REPEAT_SUFFIX "-repeat"

enum { REPEAT_INTERVAL_MS = 2000, REPEAT_POLL_MS = 500, REPEAT_QUIET_MS = 15000 };

struct repeat {
    struct program *program;
    const char *original;
    char name[SPEC_NAME_BYTES], application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    char from[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
    struct spec spec, other;
    bool adds_copies; /* it writes where the stream's records are already */
    uint64_t records; /* that arrived in the period */
    struct repeated_shard {
        struct weir_position first; /* of the period */
        bool is_due;
    } * shards;
    uint32_t shard_count;
};

static void repeat_free(struct repeat **r)
{
    if (*r != NULL) {
        free((*r)->shards);
    }
    free(*r);
}

/* ---- the definition ---- */

static int read_original(struct repeat *r)
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_KIND, .name = r->original}};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct error why;
    if (weir_define(r->program->client, &get, r->program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(r->program, &error);
    }
    enum status status = spec_parse(
        bytes_of(list->definitions[0].body, list->definitions[0].body_size), &r->spec, &why);
    weir_definitions_free(list);
    const char *wrong =
        status != STATUS_OK                 ? why.text
        : r->spec.from_queue                ? "it reads a queue: use 'weir queue replay'"
        : spec_has_several_tables(&r->spec) ? "it routes records to several tables"
        : r->spec.until_ms != 0             ? "it is a repeat itself"
        : r->spec.into[0] != '\0'
            ? "another cluster takes a shard's records without gaps: rewind it"
        : r->spec.own_target || r->spec.has_mapping || r->spec.has_channel
            ? "its settings belong to one of AWS's APIs: rewind it, or create a delivery with --from"
        : strlen(SPEC_APPLICATION REPEAT_SUFFIX) + strlen(r->original) >= SPEC_NAME_BYTES
            ? "its name leaves no room for " REPEAT_SUFFIX
            : NULL;
    (void)snprintf(r->name, sizeof(r->name), "%.112s" REPEAT_SUFFIX, r->original);
    (void)snprintf(r->application, sizeof(r->application), SPEC_APPLICATION "%.112s" REPEAT_SUFFIX,
                   r->original);
    return wrong == NULL ? EXIT_CODE_OK
                         : program_fail(r->program, WEIR_INVALID, "%s cannot be repeated: %s",
                                        r->original, wrong);
}

static int read_repeat_options(struct repeat *r)
{
    static struct target target;
    struct values values = {.program = r->program};
    struct spec *spec = &r->spec;
    struct error why;
    int code = delivery_find_target(r->program, spec->target, &target);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    spec->from = SPEC_AT_TIMESTAMP;
    spec->from_ms = values_time(&values, "--from", 0);
    spec->until_ms = values_time(&values, "--until", 0);
    spec->interval_ms = min_u64(spec->interval_ms, REPEAT_INTERVAL_MS);
    spec->backup_all = spec->alters_table = false;
    values_require(&values, spec->from_ms != 0 && spec->until_ms != 0,
                   "delivery repeat needs --from TIME and --until TIME");
    values_require(&values, spec->from_ms < spec->until_ms, "--from must be before --until");
    values_require(&values, spec->until_ms <= clock_unix_ms(), "--until must not be in the future");
    values_require(&values, !values_text(&values, "--prefix") || target_has_objects(target.type),
                   "--prefix applies only to a delivery that writes files");
    values_require(&values, !values_text(&values, "--table") || spec->table[0] != '\0',
                   "--table applies only to a delivery that writes a table or an index");
    if (delivery_take_option(r->program, "prefix", spec, &why) != STATUS_OK ||
        delivery_take_option(r->program, "table", spec, &why) != STATUS_OK ||
        delivery_take_option(r->program, "filter", spec, &why) != STATUS_OK ||
        spec_check(spec, &why) != STATUS_OK ||
        spec_check_target(spec, target.type, &why) != STATUS_OK) {
        values_require(&values, false, "%s", why.text);
    }
    text_time(spec->from_ms, r->from);
    text_time(spec->until_ms, r->until);
    return values_finish(&values);
}

static bool writes_same_place(const struct spec *a, const struct spec *b)
{
    return strcmp(a->target, b->target) == 0 &&
           (strcasecmp(a->table, b->table) == 0 || spec_has_unique_keys_for(b, a->table)) &&
           (a->table[0] != '\0' ||
            (strcmp(a->bucket, b->bucket) == 0 && strcmp(a->prefix, b->prefix) == 0));
}

/* A key's later change may be in any shard, or be committed while the repeat is under way. So nothing
 * but reading on to the present ends with the right rows. */
static int check_neighbours(struct repeat *r)
{
    const struct weir_define_options all = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    if (weir_define(r->program->client, &all, r->program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(r->program, &error);
    }
    int code = EXIT_CODE_OK;
    for (size_t i = 0; i < list->count && code == EXIT_CODE_OK; i++) {
        const struct weir_definition *row = &list->definitions[i];
        if (spec_parse(bytes_of(row->body, row->body_size), &r->other, NULL) != STATUS_OK ||
            strcmp(row->name, r->name) == 0 || !writes_same_place(&r->spec, &r->other)) {
            continue;
        }
        r->adds_copies |= strcmp(r->other.source, r->spec.source) == 0;
        if (spec_has_unique_keys_for(&r->other, r->spec.table)) {
            code = program_fail(
                r->program, WEIR_INVALID,
                "%s has unique keys, so the period's rows would replace newer ones: run weirctl delivery rewind %s --from %s, which ends with each key's latest row, or give another --table",
                r->spec.table, row->name, r->from);
        }
    }
    weir_definitions_free(list);
    return code;
}

/* ---- the period ---- */

/* The first record of the shard from that time on; if there is none, a position after all others. */
static enum weir_status locate(const struct repeat *r, uint32_t shard, uint64_t time_ms,
                               struct weir_position *out, struct weir_error *error)
{
    struct weir_records *records = NULL;
    enum weir_status status =
        call_read_first(r->program->client, r->spec.source, shard, (int64_t)time_ms,
                        r->program->timeout_ms, &records, error);
    if (status == WEIR_OK && records->count == 0 && !records->at_tip && !records->ended) {
        status = call_fail(error, WEIR_UNAVAILABLE, "a shard of the stream cannot be read");
    } else if (status == WEIR_OK) {
        *out = records->count > 0
                   ? records->records[0].position
                   : (struct weir_position){.offset = UINT64_MAX, .arrival_ms = UINT64_MAX};
    }
    weir_records_free(records);
    return status;
}

/* Whoever replaces files by those of a repeat would lose what it lacks. */
static enum weir_status check_retained(const struct repeat *r, const struct weir_stream *stream,
                                       struct weir_error *error)
{
    int64_t sized_ms = 0;
    if (sized_stream_whole_since(r->program->client, stream->name, r->program->timeout_ms,
                                 &sized_ms, error) != WEIR_OK) {
        return error->status;
    }
    const uint64_t now_ms = clock_unix_ms(), kept_ms = stream->retention_hours * UINT64_C(3600000);
    const bool has_expired = kept_ms > 0 && stream->created_ms + kept_ms < now_ms;
    const uint64_t whole_ms = max_u64((uint64_t)sized_ms, has_expired ? now_ms - kept_ms : 0);
    if (r->spec.from_ms >= whole_ms) {
        return WEIR_OK;
    }
    char time[TEXT_TIME_BYTES];
    text_time(whole_ms, time);
    (void)snprintf(error->text, sizeof(error->text),
                   "%.128s has all its records only from %s on: choose a later --from",
                   stream->name, time);
    return error->status = WEIR_INVALID;
}

static int find_period(struct repeat *r)
{
    struct weir_stream *stream = NULL;
    struct weir_error error;
    enum weir_status status = weir_stream_describe(r->program->client, r->spec.source, true,
                                                   r->program->timeout_ms, &stream, &error);
    status = status == WEIR_OK ? check_retained(r, stream, &error) : status;
    if (status == WEIR_OK) {
        r->shards = calloc(stream->shard_count + (size_t)1, sizeof(*r->shards));
        r->shard_count = r->shards != NULL ? stream->shard_count : 0;
        status = r->shards != NULL ? WEIR_OK : call_lacks_memory(&error);
    }
    for (uint32_t i = 0; status == WEIR_OK && i < r->shard_count; i++) {
        struct repeated_shard *shard = &r->shards[i];
        struct weir_position end = {0};
        if (strcmp(stream->shards[i].state, "DELETED") == 0 ||
            strcmp(stream->shards[i].state, "WAITING") == 0) {
            continue;
        }
        status = locate(r, i, r->spec.from_ms, &shard->first, &error);
        shard->is_due = status == WEIR_OK && shard->first.arrival_ms < r->spec.until_ms;
        status = shard->is_due ? locate(r, i, r->spec.until_ms, &end, &error) : status;
        if (shard->is_due && status == WEIR_OK) {
            r->records += max_u64(1, weir_stream_records_from(stream, i, shard->first.offset) -
                                         weir_stream_records_from(stream, i, end.offset));
        }
    }
    weir_stream_free(stream);
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(r->program, &error);
}

/* ---- waiting ---- */

/* Whether no record of the period follows the checkpoint, which may lie within an aggregate. */
static bool has_passed(const struct repeat *r, const struct weir_app_lease *lease)
{
    const struct weir_app_position *at = &lease->checkpoint;
    struct weir_position position = r->shards[lease->shard].first;
    if (at->type != WEIR_APP_AT_OFFSET || at->offset < position.offset) {
        return at->type == WEIR_APP_SHARD_END;
    }
    char number[WEIR_SEQUENCE_NUMBER_BYTES];
    position.offset = at->offset;
    weir_sequence_number(&position, number);
    const struct weir_reader_options from = {.from = WEIR_AT_SEQUENCE_NUMBER,
                                             .sequence_number = number,
                                             .read_bytes = 65536,
                                             .confirm_tip = true,
                                             .deaggregate = true,
                                             .uncounted = true};
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    struct weir_error ignored;
    bool is_open = weir_reader_open(r->program->client, r->spec.source, lease->shard, &from,
                                    r->program->timeout_ms, &reader, &ignored) == WEIR_OK;
    bool passed = false;
    while (is_open &&
           weir_reader_get(reader, r->program->timeout_ms, &records, &ignored) == WEIR_OK) {
        size_t i = 0;
        while (i < records->count && records->records[i].position.offset == at->offset &&
               records->records[i].sub_sequence < at->sub_sequence) {
            i++;
        }
        passed = i < records->count ? records->records[i].position.arrival_ms >= r->spec.until_ms
                                    : records->count == 0 && (records->at_tip || records->ended);
        is_open = records->count > 0 && i == records->count;
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return passed;
}

/* Returns how many shards are still due. A failed call changes nothing. */
static uint32_t follow_leases(struct repeat *r)
{
    struct weir_app_request request = {.action = WEIR_APP_DESCRIBE, .application = r->application};
    struct weir_apps *apps = NULL;
    struct weir_error ignored;
    for (bool more = true; more && weir_app(r->program->client, &request, r->program->timeout_ms,
                                            &apps, &ignored) == WEIR_OK;) {
        for (const struct weir_app_lease *l = apps->leases; l < apps->leases + apps->lease_count;
             l++) {
            if (l->shard < r->shard_count && r->shards[l->shard].is_due) {
                r->shards[l->shard].is_due = !has_passed(r, l);
            }
            request.after_stream_id = l->stream_id;
            request.after_shard = l->shard;
        }
        more = request.has_after = apps->more;
        weir_apps_free(apps);
    }
    uint32_t due = 0;
    for (uint32_t i = 0; i < r->shard_count; i++) {
        due += r->shards[i].is_due;
    }
    return due;
}

/* Says once why the repeat does not advance. Fails if it is gone. */
static int look_at_repeat(const struct repeat *r, bool is_overdue, char said[REPORT_TROUBLE_BYTES])
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_KIND, .name = r->name},
                                            .want_reports = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    if (weir_define(r->program->client, &get, r->program->timeout_ms, &list, &error) != WEIR_OK) {
        return error.status == WEIR_UNAVAILABLE || error.status == WEIR_TIMEOUT
                   ? EXIT_CODE_OK
                   : program_error(r->program, &error);
    }
    struct report report = {0};
    for (size_t i = 0; i < list->report_count && report.trouble[0] == '\0'; i++) {
        status_ignore(
            report_parse(bytes_of(list->reports[i].body, list->reports[i].body_size), &report),
            "of a newer worker");
    }
    const char *why = list->report_count == 0 && is_overdue ? "no worker runs it" : report.trouble;
    if (why[0] != '\0' && strcmp(why, said) != 0) {
        (void)fprintf(stderr, "%s: %s waits: %s\n", r->program->name, r->name, why);
        (void)snprintf(said, REPORT_TROUBLE_BYTES, "%s", why);
    }
    weir_definitions_free(list);
    return EXIT_CODE_OK;
}

/* A repeat that an interrupted command has left is waited for again. */
static int create_repeat(const struct repeat *r)
{
    AUTO(json_release) struct json body = {.compact = true};
    spec_write(&r->spec, &body);
    struct weir_define_options options = {
        .what = WEIR_DEFINE_CREATE,
        .definition = {
            .kind = SPEC_KIND, .name = r->name, .body = body.out.data, .body_size = body.out.size}};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    enum weir_status status = body.failed ? call_lacks_memory(&error)
                                          : weir_define(r->program->client, &options,
                                                        r->program->timeout_ms, NULL, &error);
    if (status != WEIR_EXISTS) {
        return status == WEIR_OK ? EXIT_CODE_OK : program_error(r->program, &error);
    }
    options = (struct weir_define_options){.what = WEIR_DEFINE_GET,
                                           .definition = {.kind = SPEC_KIND, .name = r->name}};
    bool is_same =
        weir_define(r->program->client, &options, r->program->timeout_ms, &list, NULL) == WEIR_OK &&
        bytes_equal(buf_bytes(&body.out),
                    bytes_of(list->definitions[0].body, list->definitions[0].body_size));
    weir_definitions_free(list);
    return is_same
               ? EXIT_CODE_OK
               : program_fail(
                     r->program, WEIR_EXISTS,
                     "%s exists, with another period or other settings: describe it, and delete it when it is idle",
                     r->name);
}

/* Only a delivery that exists can retry its rejected records. */
static int end_repeat(const struct repeat *r)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct rejected_filter filter = {.kind = WEIR__FLOW__KIND__DELIVERY, .flow = r->name};
    struct weir_define_options options = {.what = WEIR_DEFINE_GET,
                                          .definition = {.kind = SPEC_KIND, .name = r->name}};
    struct weir_definitions *own = NULL;
    Weir__RejectedReply *list = NULL;
    struct weir_error error;
    enum weir_status status =
        weir_define(r->program->client, &options, r->program->timeout_ms, &own, &error);
    status = status == WEIR_OK ? rejected_list(r->program->client, &filter, r->program->timeout_ms,
                                               &arena, &list, &error)
                               : status;
    uint64_t rejected = 0;
    for (size_t i = 0; status == WEIR_OK && i < list->n_stores; i++) {
        rejected += list->stores[i]->owner == own->definitions[0].id ? list->stores[i]->open : 0;
    }
    weir_definitions_free(own);
    if (rejected > 0) {
        return program_fail(
            r->program, WEIR_INVALID,
            "the period is repeated, except for %" PRIu64
            " rejected records: see weirctl rejected list, and then delete the delivery %s",
            rejected, r->name);
    }
    options.what = WEIR_DEFINE_DELETE;
    options.application = r->application;
    if (status == WEIR_OK || status == WEIR_UNSUPPORTED) {
        status = weir_define(r->program->client, &options, r->program->timeout_ms, NULL, &error);
    }
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(r->program, &error);
}

static int run_repeat(struct repeat *r)
{
    char said[REPORT_TROUBLE_BYTES] = "";
    const uint64_t overdue_ms = clock_steady_ms() + REPEAT_QUIET_MS;
    int code = create_repeat(r);
    while (code == EXIT_CODE_OK && follow_leases(r) > 0) {
        clock_sleep_ms(REPEAT_POLL_MS);
        code = look_at_repeat(r, clock_steady_ms() >= overdue_ms, said);
    }
    return code == EXIT_CODE_OK ? end_repeat(r) : code;
}

static void print_repeat(const struct repeat *r, bool is_dry_run)
{
    const struct spec *spec = &r->spec;
    const char *place = spec->table[0] != '\0' ? spec->table : spec->prefix;
    (void)printf("%" PRIu64 " records of %s arrived from %s to %s.\n", r->records, spec->source,
                 r->from, r->until);
    if (r->records > 0) {
        (void)printf("%s %s delivered to %s%s%s%s.\n",
                     spec->filter[0] != '\0' ? "Those that match the filter" : "They",
                     is_dry_run ? "would be" : "were", spec->target, place[0] != '\0' ? ", " : "",
                     place, r->adds_copies ? ", in addition to their first copies" : "");
    }
}

int run_delivery_repeat(struct program *program, const char *const *words)
{
    AUTO(repeat_free) struct repeat *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    r->program = program;
    r->original = words[0];
    const bool is_dry_run = args_given(&program->args, "--dry-run", 0) != NULL;
    int code = read_original(r);
    code = code == EXIT_CODE_OK ? read_repeat_options(r) : code;
    code = code == EXIT_CODE_OK ? check_neighbours(r) : code;
    if (code == EXIT_CODE_OK && r->adds_copies && !is_dry_run &&
        args_given(&program->args, "--accept-repeats", 0) == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "the destination would get the period's records a second time: %sconfirm with --accept-repeats",
            r->spec.table[0] != '\0' ? "give another --table, or "
            : r->spec.invokes        ? ""
                                     : "give files another --prefix, or ");
    }
    code = code == EXIT_CODE_OK ? find_period(r) : code;
    code = code == EXIT_CODE_OK && !is_dry_run && r->records > 0 ? run_repeat(r) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!program->json && !program->quiet) {
        print_repeat(r, is_dry_run);
    }
    const struct program_total totals[] = {{"records", r->records},
                                           {"from_ms", r->spec.from_ms},
                                           {"until_ms", r->spec.until_ms},
                                           {NULL, 0}};
    return program_print_totals(program, totals);
}
