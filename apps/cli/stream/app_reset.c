/* The commands that move checkpoints: reset, skip, remove-stream and undo. */
#include <inttypes.h>
#include <math.h>

#include <weir/consumer.h>

#include "apps/cli/common/text.h"
#include "apps/cli/stream/apps.h"
#include "apps/cli/stream/reset_plan.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/random.h"
#include "client/admin/admin.h"
#include "client/admin/app_group.h"
#include "proto/schema/lease.pb-c.h"

static bool is_dry_run(const struct program *program)
{
    return args_given(&program->args, "--dry-run", 0) != NULL;
}

static int send_change(struct program *program, const struct weir_app_request *request,
                       uint32_t *out_count)
{
    struct weir_error error;
    struct weir_apps *apps;
    if (weir_app(program->client, request, program->timeout_ms, &apps, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    *out_count = apps->changed;
    weir_apps_free(apps);
    return EXIT_CODE_OK;
}

int app_take_shard(const struct program *program, uint32_t *room, const uint32_t **out)
{
    *out = program->shard != NULL ? room : NULL;
    if (program->shard != NULL && weir_shard_parse(program->shard, room) != WEIR_OK) {
        return program_fail(program, WEIR_INVALID,
                            "--shard must be like shardId-000000000003, or just 3, not '%.60s'",
                            program->shard);
    }
    return EXIT_CODE_OK;
}

int app_take_place(const struct program *program, struct read_place *out)
{
    struct error bad;
    if (program->from == NULL) {
        return program_fail(program, WEIR_INVALID,
                            "app reset needs --from trim-horizon, latest or a time");
    }
    return place_read_in_shard(program->from, program->from_what, out, &bad) == STATUS_OK
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_INVALID, "--from: %s", bad.text);
}

int app_take_since(const struct program *program, struct read_place *out)
{
    struct error bad = {.text = "it must be a time, such as 1h or 14:00"};
    if (program->from != NULL &&
        (place_read(program->from, program->from_what, out, &bad) != STATUS_OK ||
         out->from != WEIR_AT_TIMESTAMP)) {
        return program_fail(program, WEIR_INVALID, "--from: %s", bad.text);
    }
    return EXIT_CODE_OK;
}

/* ---- showing a plan ---- */

enum { RECORDS_TEXT_BYTES = 40 };

static const char *records_text(double records, bool is_upper_bound, char out[RECORDS_TEXT_BYTES])
{
    (void)snprintf(out, RECORDS_TEXT_BYTES, "%s%.0f", is_upper_bound && records > 0 ? "<=" : "",
                   fabs(records));
    return isnan(records) ? "?" : out;
}

void app_write_effect(const struct reset_plan *plan, char out[APP_EFFECT_BYTES])
{
    char repeated[RECORDS_TEXT_BYTES], skipped[RECORDS_TEXT_BYTES];
    (void)snprintf(
        out, APP_EFFECT_BYTES, "in %zu %s%s, %s record%s would be read again and %s skipped",
        plan->count, plan->is_of_group ? "partition" : "shard", plan->count == 1 ? "" : "s",
        records_text(plan->repeated, plan->is_upper_bound, repeated),
        plan->repeated == 1 ? "" : "s", records_text(plan->skipped, plan->is_upper_bound, skipped));
}

static void write_records(struct json *json, const char *key, double records)
{
    if (isnan(records)) {
        json_null(json, key);
    } else {
        json_number(json, key, (uint64_t)fmax(records, 0));
    }
}

static void write_planned(const struct reset_plan *plan, const struct weir_app_position *at,
                          char out[APP_POSITION_BYTES])
{
    if (plan->is_of_group && at->type != WEIR_APP_AT_OFFSET) {
        (void)snprintf(out, APP_POSITION_BYTES, "none");
    } else {
        app_position_text(at, out);
    }
}

static void add_move_row(const struct reset_plan *plan, const struct reset_move *move,
                         struct json *json, struct table *table)
{
    const bool is_upper_bound = plan->is_upper_bound;
    char from[APP_POSITION_BYTES], to[APP_POSITION_BYTES], records[RECORDS_TEXT_BYTES];
    char shard[WEIR_SHARD_ID_BYTES];
    weir_shard_id(move->shard, shard);
    write_planned(plan, &move->from, from);
    write_planned(plan, &move->to, to);
    json_object_begin(json, NULL);
    json_string(json, "stream", move->stream);
    json_string(json, "shard", shard);
    if (plan->is_of_group) {
        json_number(json, "partition", move->partition);
        (void)snprintf(shard, sizeof(shard), "%u", move->partition);
    }
    json_string(json, "old", from);
    json_string(json, "new", to);
    write_records(json, "repeated", move->more);
    write_records(json, "skipped", -move->more);
    json_object_end(json);
    table_add(table, TABLE_PLAIN, "%s", move->stream[0] != '\0' ? move->stream : "-");
    table_add(table, TABLE_PLAIN, "%s", shard);
    table_add(table, TABLE_PLAIN, "%s", from);
    table_add(table, TABLE_PLAIN, "%s", to);
    table_add(table, TABLE_PLAIN, "%s",
              records_text(move->more < 0 ? 0 : move->more, is_upper_bound, records));
    table_add(table, move->more < 0 ? TABLE_BAD : TABLE_PLAIN, "%s",
              records_text(move->more > 0 ? 0 : -move->more, is_upper_bound, records));
}

int app_print_plan(const struct program *program, const char *name, const struct reset_plan *plan)
{
    const char *const headings[] = {
        "STREAM", plan->is_of_group ? "PARTITION" : "SHARD", "OLD", "NEW", ">REPEATED", ">SKIPPED"};
    char effect[APP_EFFECT_BYTES];
    struct json json = {0};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(*headings));
    json_object_begin(&json, NULL);
    json_string(&json, "application", name);
    json_bool(&json, "dry_run", true);
    write_records(&json, "repeated", plan->repeated);
    write_records(&json, "skipped", plan->skipped);
    json_bool(&json, "is_upper_bound", plan->is_upper_bound);
    json_array_begin(&json, "leases");
    for (size_t i = 0; i < plan->count; i++) {
        add_move_row(plan, &plan->moves[i], &json, &table);
    }
    json_array_end(&json);
    json_object_end(&json);
    int code = program_print_either(program, &json, &table);
    if (!program->json) {
        app_write_effect(plan, effect);
        (void)printf("%s\n", effect);
    }
    return code;
}

/* Prints the plan for --dry-run, or asks. *out_proceeds says whether the change is to be made. */
static int review(struct program *program, const struct weir_app_request *request,
                  bool *out_proceeds)
{
    AUTO(description_release) struct description d = {0};
    AUTO(reset_plan_release) struct reset_plan plan = {0};
    const struct probe probe = app_probe(program);
    struct weir_error error;
    char effect[APP_EFFECT_BYTES] = "records may be read again or skipped";
    *out_proceeds = !is_dry_run(program) && !program_asks(program);
    if (*out_proceeds) {
        return EXIT_CODE_OK;
    }
    if (description_get(&probe, WEIR_APP_DESCRIBE, request->application, &d, &error) == WEIR_OK &&
        reset_plan_make(&probe, &d, request, &plan, &error) == WEIR_OK) {
        app_write_effect(&plan, effect);
    } else if (error.status != WEIR_DENIED || is_dry_run(program)) {
        return program_error(program, &error);
    }
    if (is_dry_run(program)) {
        return app_print_plan(program, request->application, &plan);
    }
    *out_proceeds = program_confirm(program, "Move the checkpoints of application %s (%s)?",
                                    request->application, effect);
    return *out_proceeds ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

static int print_moved(const struct program *program, const char *name, uint32_t count)
{
    if (program->json) {
        return app_print_changed(program, name, "shards_reset", count);
    }
    (void)printf(count == 1 ? "%u shard begins again\n" : "%u shards begin again\n", count);
    return EXIT_CODE_OK;
}

/* ---- Amazon's client library, which keeps places and no times ---- */

/* The first record of a shard that arrived at that time or later; where the shard ends when there is
 * none yet, or for LATEST. */
static enum weir_status find_offset(struct program *program, const struct reset_move *move,
                                    struct weir_app_position to, uint64_t *out,
                                    struct weir_error *error)
{
    const struct weir_reader_options options = {
        .from = to.type == WEIR_APP_LATEST ? WEIR_LATEST : WEIR_AT_TIMESTAMP,
        .timestamp_ms = to.timestamp_ms,
        .confirm_tip = true};
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    enum weir_status status = weir_reader_open(program->client, move->stream, move->shard, &options,
                                               program_left_ms(program), &reader, error);
    if (status == WEIR_OK) {
        status = weir_reader_get(reader, 0, &records, error);
    }
    if (status == WEIR_OK) {
        *out = records->count > 0 ? records->records[0].position.offset : records->next_offset;
        weir_records_free(records);
    }
    weir_reader_close(reader);
    return status;
}

static int reset_to_time(struct program *program, struct weir_app_request *request,
                         const struct description *d, uint32_t *count)
{
    const struct weir_app_position to = request->position;
    AUTO(reset_plan_release) struct reset_plan plan = {0};
    const struct probe probe = app_probe(program);
    struct weir_error error;
    const uint64_t group = random_u64();
    if (to.type == WEIR_APP_AT_TIMESTAMP && to.timestamp_ms > clock_unix_ms() + 1000) {
        (void)program_fail(
            program, WEIR_INVALID,
            "warning: a KCL application cannot wait for a time in the future, and continues with the next record");
    }
    if (reset_plan_make(&probe, d, request, &plan, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (plan.may_lack_shards) {
        return program_fail(
            program, WEIR_UNAVAILABLE,
            "the stream of %s cannot be described, so the shards that it has finished are not known",
            d->app.name);
    }
    for (size_t i = 0; i < plan.count; i++) {
        const struct reset_move *move = &plan.moves[i];
        struct weir_apps *apps;
        if (to.type == WEIR_APP_LATEST && move->from.type == WEIR_APP_SHARD_END) {
            continue;
        }
        if (move->stream[0] == '\0') {
            return program_fail(program, WEIR_INVALID,
                                "%s has checkpointed nothing yet, so its stream is not known: "
                                "reset it to trim-horizon or latest",
                                d->app.name);
        }
        request->has_shard = true;
        request->stream_id = move->stream_id;
        request->shard = move->shard;
        enum weir_status found = find_offset(program, move, to, &request->position.offset, &error);
        bool may_not_read = found == WEIR_DENIED && to.type == WEIR_APP_LATEST;
        request->position.type = may_not_read ? WEIR_APP_LATEST : WEIR_APP_AT_OFFSET;
        if ((found != WEIR_OK && !may_not_read) ||
            admin_app_in_group(program->client, request, group, program->timeout_ms, &apps,
                               &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        *count += apps->changed;
        weir_apps_free(apps);
    }
    return EXIT_CODE_OK;
}

/* The stream is inferred from the second in which it was created, so the offsets could be those of
 * another one from that second. */
static bool is_stream_certain(const struct probe *probe, const struct description *d)
{
    struct weir_stream_list *list = NULL;
    uint64_t created_s = 0;
    size_t candidates = 0;
    if (d->lease_count == 0 ||
        weir_stream_list(probe->client, probe_left_ms(probe), &list, NULL) != WEIR_OK) {
        return false;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (list->streams[i].id == d->leases[0].stream_id) {
            created_s = list->streams[i].created_ms / 1000;
        }
    }
    for (size_t i = 0; i < list->count; i++) {
        candidates += list->streams[i].created_ms / 1000 == created_s;
    }
    weir_stream_list_free(list);
    return candidates == 1;
}

/* ---- reset ---- */

/* A reset of all shards to TRIM_HORIZON or LATEST works without the permission to describe. */
static int describe_for_reset(struct program *program, const char *name,
                              const struct read_place *place, struct description *d)
{
    const struct probe probe = app_probe(program);
    struct weir_error error;
    if ((program->shard == NULL && place->from == WEIR_TRIM_HORIZON) ||
        description_get(&probe, WEIR_APP_DESCRIBE, name, d, &error) == WEIR_OK ||
        (program->shard == NULL && place->from == WEIR_LATEST && error.status == WEIR_DENIED)) {
        return EXIT_CODE_OK;
    }
    return program_error(program, &error);
}

static int send_reset(struct program *program, struct weir_app_request *request,
                      const struct description *d)
{
    const struct probe probe = app_probe(program);
    enum weir_app_position_type to = request->position.type;
    uint32_t count = 0;
    bool needs_offsets = d->is_kcl && (to == WEIR_APP_AT_TIMESTAMP ||
                                       (to == WEIR_APP_LATEST && is_stream_certain(&probe, d)));
    int code = needs_offsets ? reset_to_time(program, request, d, &count)
                             : send_change(program, request, &count);
    return code == EXIT_CODE_OK ? print_moved(program, request->application, count) : code;
}

int run_app_reset(struct program *program, const char *const *words)
{
    AUTO(description_release) struct description d = {0};
    const struct probe probe = app_probe(program);
    struct weir_app_request request = {
        .action = WEIR_APP_RESET, .application = words[0], .stream = program->stream};
    struct read_place place = {0};
    struct weir_error error;
    uint32_t number;
    const uint32_t *shard = NULL;
    bool proceeds = false;
    int code = app_take_place(program, &place);
    code = code == EXIT_CODE_OK ? app_take_shard(program, &number, &shard) : code;
    if (code != EXIT_CODE_OK || group_takes_command(program, words, app_group_reset, &code)) {
        return code;
    }
    code = describe_for_reset(program, words[0], &place, &d);
    if (code == EXIT_CODE_OK && reset_aim(&probe, &d, place, shard, &request, &error) != WEIR_OK) {
        code = program_error(program, &error);
    }
    code = code == EXIT_CODE_OK ? review(program, &request, &proceeds) : code;
    return proceeds ? send_reset(program, &request, &d) : code;
}

/* ---- skip ---- */

enum { SKIP_READ_MS = 10000 };

static enum weir_status open_at_checkpoint(struct program *program,
                                           const struct weir_app_lease *lease, bool deaggregate,
                                           struct weir_reader **out, struct weir_error *error)
{
    const struct weir_app_position *at = &lease->checkpoint;
    struct place_in_shard shard;
    struct read_place place = {.is_offset = true, .position.offset = at->offset};
    struct weir_reader_options options = {
        .from = at->type == WEIR_APP_AT_TIMESTAMP ? WEIR_AT_TIMESTAMP
                : at->type == WEIR_APP_AT_OFFSET  ? WEIR_AT_SEQUENCE_NUMBER
                                                  : WEIR_TRIM_HORIZON,
        .timestamp_ms = at->timestamp_ms,
        .deaggregate = deaggregate,
        .confirm_tip = true,
        .uncounted = true};
    if (at->type == WEIR_APP_AT_OFFSET &&
        place_locate(program->client, lease->stream, lease->shard, program->timeout_ms, &place,
                     &shard, error) != WEIR_OK) {
        return error->status;
    }
    options.sequence_number = place.sequence_number;
    return weir_reader_open(program->client, lease->stream, lease->shard, &options,
                            program->timeout_ms, out, error);
}

/* Only the position of *out is valid. A checkpoint may be inside an aggregated record, or at its end.
 * *out_is_last: no other record waits in the shard. */
static int find_unprocessed(struct program *program, const struct weir_app_lease *lease,
                            bool deaggregate, struct weir_read_record *out, bool *out_is_last)
{
    const struct weir_app_position *at = &lease->checkpoint;
    struct weir_reader *reader = NULL;
    struct weir_error error;
    bool is_found = false, has_more = true, is_at_end = at->type == WEIR_APP_SHARD_END;
    if (at->type == WEIR_APP_LATEST || lease->stream[0] == '\0') {
        return program_fail(program, WEIR_INVALID, "shard %u has no checkpoint yet", lease->shard);
    }
    enum weir_status status =
        is_at_end ? WEIR_OK : open_at_checkpoint(program, lease, deaggregate, &reader, &error);
    while (status == WEIR_OK && has_more && !is_found && !is_at_end) {
        struct weir_records *records = NULL;
        status = weir_reader_get(reader, SKIP_READ_MS, &records, &error);
        for (size_t i = 0; status == WEIR_OK && i < records->count && !is_found; i++) {
            *out = records->records[i];
            is_found = out->position.offset > at->offset || out->sub_sequence >= at->sub_sequence;
            *out_is_last = i + 1 == records->count && records->records_behind == 0;
        }
        has_more = status == WEIR_OK && records->count > 0;
        is_at_end = status == WEIR_OK && (records->at_tip || records->ended);
        weir_records_free(records);
    }
    weir_reader_close(reader);
    if (status != WEIR_OK) {
        return program_error(program, &error);
    }
    return is_found ? EXIT_CODE_OK
           : is_at_end
               ? program_fail(program, WEIR_NOT_FOUND, "no record waits in shard %u of %s",
                              lease->shard, lease->stream)
               : program_fail(program, WEIR_UNAVAILABLE, "shard %u of %s cannot be read now",
                              lease->shard, lease->stream);
}

/* Whether a worker has narrowed its failure down to exactly this record. */
static bool is_known_bad(const struct program *program, const char *name,
                         const struct weir_app_lease *lease, const struct weir_read_record *record)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t shard = (uint64_t)lease->stream_id << 32 | lease->shard;
    Weir__AppControl request = WEIR__APP_CONTROL__INIT;
    request.action = WEIR__APP_CONTROL__ACTION__DESCRIBE;
    request.application = (char *)(uintptr_t)name;
    request.has_after = true;
    request.after = shard - 1;
    struct admin_read read = {RPC_APP_CONTROL, &request.base, &weir__app_reply__descriptor, &arena,
                              NULL};
    struct weir_error error;
    if (admin_read(program->client, &read, program->timeout_ms, &error) != WEIR_OK) {
        return false;
    }
    const Weir__AppReply *reply = read.reply;
    const Weir__LeaseFailure *failure = reply->n_leases > 0 ? reply->leases[0]->failure : NULL;
    return failure != NULL && failure->shard == shard && failure->records == 1 &&
           failure->first != NULL && failure->first->offset == record->position.offset &&
           failure->first->sub_sequence == record->sub_sequence;
}

/* For a worker that has not narrowed its failure down yet, or never does, such as the KCL. */
static void warn_of_batch(const struct program *program, const char *name, const char *stream,
                          const struct weir_read_record *record)
{
    char number[WEIR_EXTENDED_SEQUENCE_NUMBER_BYTES];
    weir_extended_sequence_number(record, number);
    (void)program_fail(
        program, WEIR_UNCERTAIN,
        "warning: this is only the first of the records that wait. If the worker fails on a batch, "
        "this record may be good, and the bad one a later one.\n"
        "  to see them:           weir get %s --from %s --count 20%s\n"
        "  to reach the bad one:  wait until 'app describe' names one record; a worker of the KCL "
        "or of Weir 1.2 must run with one record per batch\n"
        "  to take a skip back:   weirctl app undo %s\n"
        "A program that keeps its own positions ignores a skip: move its position instead.",
        stream, number, record->aggregated ? " --deaggregate" : "", name);
}

static int print_skipped(const struct program *program, const char *name, const char *stream,
                         const struct weir_read_record *record, const char *described)
{
    char shard[WEIR_SHARD_ID_BYTES], number[WEIR_SEQUENCE_NUMBER_BYTES];
    struct json json = {0};
    if (!program->json) {
        (void)printf("%s %s\n", is_dry_run(program) ? "this would skip" : "skipped", described);
        return EXIT_CODE_OK;
    }
    weir_shard_id(record->position.shard, shard);
    weir_sequence_number(&record->position, number);
    json_object_begin(&json, NULL);
    json_string(&json, "application", name);
    json_bool(&json, "dry_run", is_dry_run(program));
    json_string(&json, "stream", stream);
    json_string(&json, "shard", shard);
    json_string(&json, "sequence_number", number);
    json_number(&json, "offset", record->position.offset);
    json_number(&json, "sub_sequence", record->sub_sequence);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int skip_record(struct program *program, const char *name,
                       const struct weir_app_lease *lease, const struct weir_read_record *record)
{
    char number[WEIR_SEQUENCE_NUMBER_BYTES], part[48] = "", described[WEIR_ERROR_TEXT_BYTES + 64];
    uint32_t count;
    const struct weir_app_request request = {
        .action = WEIR_APP_RESET,
        .application = name,
        .has_shard = true,
        .stream_id = lease->stream_id,
        .shard = lease->shard,
        .position = {.type = WEIR_APP_AT_OFFSET,
                     .offset = record->position.offset + !record->aggregated,
                     .sub_sequence = record->aggregated ? record->sub_sequence + 1 : 0}};
    weir_sequence_number(&record->position, number);
    if (record->aggregated) {
        (void)snprintf(part, sizeof(part), "user record %u of ", record->sub_sequence);
    }
    (void)snprintf(described, sizeof(described),
                   "%srecord %s (offset %" PRIu64 " in shard %u of %s)", part, number,
                   record->position.offset, lease->shard, lease->stream);
    int code = is_dry_run(program) ? EXIT_CODE_OK
               : program_confirm(program, "Make application %s skip %s?", name, described)
                   ? send_change(program, &request, &count)
                   : EXIT_CODE_FAILED;
    return code == EXIT_CODE_OK ? print_skipped(program, name, lease->stream, record, described)
                                : code;
}

int run_app_skip(struct program *program, const char *const *words)
{
    AUTO(description_release) struct description d = {0};
    const struct weir_app_lease *lease = NULL;
    struct weir_read_record record = {0};
    struct weir_error error;
    uint32_t number;
    const uint32_t *shard = NULL;
    int code = app_take_shard(program, &number, &shard);
    if (code != EXIT_CODE_OK || group_takes_command(program, words, app_group_skip, &code)) {
        return code;
    }
    code = app_describe(program, words[0], &d);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (reset_find_lease(&d, program->stream, shard, &lease, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    bool is_last = false;
    code = find_unprocessed(program, lease, !d.is_kcl, &record, &is_last);
    if (code == EXIT_CODE_OK && !is_last &&
        (d.is_kcl || !is_known_bad(program, words[0], lease, &record))) {
        warn_of_batch(program, words[0], lease->stream, &record);
    }
    return code == EXIT_CODE_OK ? skip_record(program, words[0], lease, &record) : code;
}

/* ---- remove-stream and undo ---- */

int run_app_remove_stream(struct program *program, const char *const *words)
{
    const struct weir_app_request request = {
        .action = WEIR_APP_REMOVE_STREAM, .application = words[0], .stream = words[1]};
    uint32_t count = 0;
    int code = EXIT_CODE_OK;
    if (group_takes_command(program, words, app_group_remove_stream, &code)) {
        return code;
    }
    if (is_dry_run(program)) {
        return review(program, &request, &(bool){false});
    }
    code = send_change(program, &request, &count);
    return code == EXIT_CODE_OK && program->json
               ? app_print_changed(program, words[0], "shards_removed", count)
               : code;
}

int run_app_undo(struct program *program, const char *const *words)
{
    struct weir_app_request request = {.action = WEIR_APP_UNDO, .application = words[0]};
    struct read_place place = {0};
    uint32_t count = 0;
    bool proceeds = false;
    int code = app_take_since(program, &place);
    if (code != EXIT_CODE_OK || group_takes_command(program, words, app_group_undo, &code)) {
        return code;
    }
    if (program->from != NULL) {
        request.position.type = WEIR_APP_AT_TIMESTAMP;
        request.position.timestamp_ms = place.timestamp_ms;
    }
    code = review(program, &request, &proceeds);
    if (!proceeds) {
        return code;
    }
    code = send_change(program, &request, &count);
    return code == EXIT_CODE_OK ? print_moved(program, words[0], count) : code;
}
