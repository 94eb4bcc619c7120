/* The commands that change applications. */
#include "apps/cli/stream/apps.h"

#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/program.h"
#include "base/clock.h"

/* ---- where to begin ---- */

static int take_position(const struct program *program, struct weir_app_position *out)
{
    struct read_place place;
    struct error bad;
    if (program->from == NULL) {
        return program_fail(program, WEIR_INVALID,
                            "app reset needs --from trim-horizon, latest or a time");
    }
    if (place_read(program->from, program->from_what, &place, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "--from: %s", bad.text);
    }
    if (place.sequence_number != NULL) {
        return program_fail(program, WEIR_INVALID, "--from must be trim-horizon, latest or a time");
    }
    out->type = place.from == WEIR_LATEST         ? WEIR_APP_LATEST
                : place.from == WEIR_AT_TIMESTAMP ? WEIR_APP_AT_TIMESTAMP
                                                  : WEIR_APP_TRIM_HORIZON;
    out->timestamp_ms = place.timestamp_ms;
    return EXIT_CODE_OK;
}

/* The lease of one shard of --stream, or of the application's only stream. */
static int take_shard(struct program *program, const char *name, struct weir_app_request *request)
{
    uint32_t shard = 0;
    const struct weir_app_lease *lease = NULL;
    struct description d = {0};
    if (weir_shard_parse(program->shard, &shard) != WEIR_OK) {
        return program_fail(program, WEIR_INVALID,
                            "--shard must be like shardId-000000000003, or just 3, not '%.60s'",
                            program->shard);
    }
    int code = app_describe(program, name, &d);
    for (size_t i = 0; code == EXIT_CODE_OK && i < d.lease_count; i++) {
        const struct weir_app_lease *one = &d.leases[i];
        if (one->shard != shard ||
            (program->stream != NULL && strcmp(one->stream, program->stream) != 0)) {
            continue;
        }
        if (lease != NULL) {
            code = program_fail(
                program, WEIR_INVALID,
                "%s reads several streams with a shard %u: choose one with --stream", name, shard);
        }
        lease = one;
    }
    if (code == EXIT_CODE_OK && lease == NULL) {
        code = program_fail(program, WEIR_NOT_FOUND, "%s has no lease of shard %u%s%s", name, shard,
                            program->stream == NULL ? "" : " of ",
                            program->stream == NULL ? "" : program->stream);
    } else if (code == EXIT_CODE_OK) {
        request->has_shard = true;
        request->stream_id = lease->stream_id;
        request->shard = shard;
    }
    description_release(&d);
    return code;
}

static int print_changed(const struct program *program, const char *name, const char *what,
                         uint32_t count)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "application", name);
    json_number(&json, what, count);
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* ---- Amazon's client library, which keeps places and no times ---- */

/* The first record of a shard that arrived at that time or later; where the shard ends when there is
 * none yet, or for LATEST. */
static enum weir_status find_offset(struct program *program, const struct weir_app_lease *lease,
                                    struct weir_app_position to, uint64_t *out,
                                    struct weir_error *error)
{
    const struct weir_reader_options options = {
        .from = to.type == WEIR_APP_LATEST ? WEIR_LATEST : WEIR_AT_TIMESTAMP,
        .timestamp_ms = to.timestamp_ms,
        .confirm_tip = true};
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    enum weir_status status = weir_reader_open(program->client, lease->stream, lease->shard,
                                               &options, program_left_ms(program), &reader, error);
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
    const struct weir_app_request given = *request;
    if (to.type == WEIR_APP_AT_TIMESTAMP && to.timestamp_ms > clock_unix_ms() + 1000) {
        (void)program_fail(
            program, WEIR_INVALID,
            "warning: a KCL application cannot wait for a time in the future, and continues with the next record");
    }
    for (size_t i = 0; i < d->lease_count; i++) {
        const struct weir_app_lease *lease = &d->leases[i];
        struct weir_error error;
        struct weir_apps *apps;
        if ((to.type == WEIR_APP_LATEST && lease->checkpoint.type == WEIR_APP_SHARD_END) ||
            (given.has_shard &&
             (lease->shard != given.shard || lease->stream_id != given.stream_id)) ||
            (program->stream != NULL && strcmp(program->stream, lease->stream) != 0)) {
            continue;
        }
        if (lease->stream[0] == '\0') {
            return program_fail(program, WEIR_INVALID,
                                "%s has checkpointed nothing yet, so its stream is not known: "
                                "reset it to trim-horizon or latest",
                                d->app.name);
        }
        request->has_shard = true;
        request->stream_id = lease->stream_id;
        request->shard = lease->shard;
        enum weir_status found = find_offset(program, lease, to, &request->position.offset, &error);
        bool may_not_read = found == WEIR_DENIED && to.type == WEIR_APP_LATEST;
        request->position.type = may_not_read ? WEIR_APP_LATEST : WEIR_APP_AT_OFFSET;
        if ((found != WEIR_OK && !may_not_read) ||
            weir_app(program->client, request, program->timeout_ms, &apps, &error) != WEIR_OK) {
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

/* ---- commands ---- */

static int reset(struct program *program, struct weir_app_request *request, uint32_t *count)
{
    struct weir_error error;
    struct weir_apps *apps;
    struct description d = {0};
    if (request->position.type != WEIR_APP_TRIM_HORIZON) {
        const struct probe probe = {.client = program->client,
                                    .timeout_ms = program_left_ms(program)};
        bool is_latest = request->position.type == WEIR_APP_LATEST;
        /* A reset to LATEST works without the permission to describe. */
        int code = description_get(&probe, WEIR_APP_DESCRIBE, request->application, &d, &error) ==
                               WEIR_OK ||
                           (is_latest && error.status == WEIR_DENIED)
                       ? EXIT_CODE_OK
                       : program_error(program, &error);
        bool needs_offsets = d.is_kcl && (!is_latest || is_stream_certain(&probe, &d));
        if (code == EXIT_CODE_OK && needs_offsets) {
            code = reset_to_time(program, request, &d, count);
        }
        description_release(&d);
        if (code != EXIT_CODE_OK || needs_offsets) {
            return code;
        }
    }
    if (weir_app(program->client, request, program->timeout_ms, &apps, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    *count = apps->changed;
    weir_apps_free(apps);
    return EXIT_CODE_OK;
}

int run_app_reset(struct program *program, const char *const *words)
{
    uint32_t count = 0;
    struct weir_app_request request = {
        .action = WEIR_APP_RESET, .application = words[0], .stream = program->stream};
    int code = take_position(program, &request.position);
    if (code == EXIT_CODE_OK && program->shard != NULL) {
        code = take_shard(program, words[0], &request);
    }
    code = code == EXIT_CODE_OK ? reset(program, &request, &count) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (program->json) {
        return print_changed(program, words[0], "shards_reset", count);
    }
    (void)printf(count == 1 ? "%u shard begins again\n" : "%u shards begin again\n", count);
    return EXIT_CODE_OK;
}

int run_app_delete(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_apps *apps;
    struct weir_app_request request = {
        .action = WEIR_APP_DELETE, .application = words[0], .force = program->force};
    if (weir_app(program->client, &request, program->timeout_ms, &apps, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    weir_apps_free(apps);
    return program->json ? print_changed(program, words[0], "deleted", 1) : EXIT_CODE_OK;
}

int run_app_adopt(struct program *program, const char *const *words)
{
    struct weir_error error;
    struct weir_apps *apps;
    if (weir_app_adopt(program->client, words[0], words[1], program->timeout_ms, &apps, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    uint32_t count = apps->changed;
    weir_apps_free(apps);
    if (program->json) {
        return print_changed(program, words[1], "shards", count);
    }
    (void)printf("%s starts in %u %s at the checkpoints of %s\n", words[1], count,
                 count == 1 ? "shard" : "shards", words[0]);
    return EXIT_CODE_OK;
}
