/* The commands that bring one shard or one stream back from the archive, or a shard empty. */
#include "apps/cli/archive/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/status/group_name.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/empty_shard.h"
#include "lib/flow/flow.h"

bool recover_is_dry_run(const struct program *program)
{
    return args_given(&program->args, "--dry-run", 0) != NULL;
}

static bool starts_empty(const struct program *program)
{
    return args_given(&program->args, "--empty", 0) != NULL;
}

/* Of the results with shards, only that of a deletion has a time limit. */
static bool is_deletion(const struct recovered *r)
{
    return r->result->shards > 0 && r->result->until_ms != 0;
}

static bool loses_checkpoints(const struct recovered *r)
{
    return is_deletion(r) && (r->undone == NULL || !r->undone->has_positions);
}

static unsigned flags_of(const struct program *program)
{
    return (recover_is_dry_run(program) ? WEIR_ARCHIVE_DRY_RUN : 0U) |
           (program->accept_loss ? WEIR_ARCHIVE_ACCEPT_LOSS : 0U) |
           (program->insist || program->force ? WEIR_ARCHIVE_INSIST : 0U);
}

enum { REWIND_BYTES = 640 };

/* The command with which a flow reads the stream again. False: it has no gap, or reads another stream. */
static bool write_rewind(const Weir__Flow *flow, const char *stream, char out[REWIND_BYTES])
{
    const char *name = flow->name;
    size_t size = strlen(stream);
    out[0] = '\0';
    if (flow->kind == FLOW_KIND(APP)) { /* it may read several streams */
        (void)snprintf(out, REWIND_BYTES,
                       "weirctl app reset %.300s --stream %.200s --from trim-horizon", name,
                       stream);
    } else if (flow->kind == FLOW_KIND(KAFKA)) {
        char operand[GROUP_OPERAND_BYTES];
        group_operand(name, operand);
        (void)snprintf(out, REWIND_BYTES,
                       "weirctl app reset --stream %.200s --from trim-horizon --kafka %s", stream,
                       operand);
    } else if (flow->kind == FLOW_KIND(DELIVERY) &&
               (flow->source[0] == '\0' || strcmp(flow->source, stream) == 0)) {
        (void)snprintf(out, REWIND_BYTES, "weirctl delivery rewind %.300s --from trim-horizon",
                       name);
    } else if (flow->kind == FLOW_KIND(SQL)) {
        (void)snprintf(out, REWIND_BYTES,
                       "weirctl sql stop %.200s && weirctl sql start %.200s --from trim-horizon",
                       name, name);
    } else if (flow->kind == FLOW_KIND(QUEUE) && strncmp(name, stream, size) == 0 &&
               name[size] == '/') {
        (void)snprintf(out, REWIND_BYTES, "weir queue create %.300s-again --from trim-horizon",
                       name);
    }
    return out[0] != '\0' && flow_is_dropping(flow);
}

/* Names the flows that may have skipped the hidden records: in `json`, or as text if that is NULL. */
static void list_rewinds(struct program *program, const char *stream, struct json *json)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__GetFlows request = WEIR__GET_FLOWS__INIT;
    struct admin_read call = {RPC_FLOWS, &request.base, &weir__flows__descriptor, &arena, NULL};
    const Weir__Flows *flows =
        admin_read(program->client, &call, program->timeout_ms, NULL) == WEIR_OK ? call.reply
                                                                                 : NULL;
    if (flows == NULL || flows->left_out > 0 || flows->is_incomplete || flows->hidden_kinds != 0) {
        (void)fprintf(stderr, "%s: warning: not all readers could be checked for gaps\n",
                      program->name);
    }
    const char *heading =
        "\nThese have a gap. Their commands also repeat what they have processed:\n";
    for (size_t i = 0; flows != NULL && i < flows->n_flows; i++) {
        const Weir__Flow *flow = flows->flows[i];
        char id[FLOW_ID_BYTES], command[REWIND_BYTES];
        if (!write_rewind(flow, stream, command)) {
            continue;
        }
        bool reads_it = flow->kind == FLOW_KIND(QUEUE) || strcmp(flow->source, stream) == 0;
        flow_id(flow->kind, flow->name, flow->detail, id);
        if (json != NULL) {
            json_object_begin(json, NULL);
            json_string(json, "flow", id);
            json_bool(json, "known_reader", reads_it);
            json_string(json, "command", command);
            json_object_end(json);
        } else {
            (void)fputs(heading, stdout);
            (void)printf("  %s%s\n    %s\n", id, reads_it ? "" : ", if it reads this stream",
                         command);
            heading = "";
        }
    }
}

static int print_json(struct program *program, const struct recovered *r)
{
    const struct weir_archive_recovered *result = r->result;
    const char *stream = r->stream;
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", stream);
    json_bool(&json, "dry_run", recover_is_dry_run(program));
    json_number(&json, "shards", result->shards);
    json_number(&json, "retention_hours", result->retention_hours);
    json_number(&json, "safe_ms", result->safe_ms);
    if (result->lost_records == UINT64_MAX) {
        json_null(&json, "lost_records");
    } else {
        json_number(&json, "lost_records", result->lost_records);
    }
    json_bool(&json, "loses_checkpoints", loses_checkpoints(r));
    json_number(&json, "until_ms", result->until_ms);
    if (is_deletion(r)) {
        json_array_begin(&json, "queues");
        for (const char *at = r->queues; *at != '\0'; at += strspn(at, " ")) {
            char name[REWIND_BYTES];
            size_t size = strcspn(at, " ");
            (void)snprintf(name, sizeof(name), "%.*s", (int)size, at);
            json_string(&json, NULL, name);
            at += size;
        }
        json_array_end(&json);
    }
    if (result->shards == 0) {
        json_array_begin(&json, "rewinds");
        list_rewinds(program, stream, &json);
        json_array_end(&json);
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}

static void print_loss(const struct recovered *r)
{
    const struct weir_archive_recovered *result = r->result;
    char when[TEXT_TIME_BYTES];
    text_time(result->safe_ms, when);
    if (is_deletion(r)) { /* the leaders' last reports are from before it */
        (void)printf("lost       only records that could not be uploaded before the deletion");
    } else if (result->lost_records == UINT64_MAX) {
        (void)printf("lost       an unknown number of records");
    } else {
        (void)printf("lost       %" PRIu64 " records as of the last reports", result->lost_records);
    }
    (void)printf(result->safe_ms != 0 ? ", and none from before %s\n" : "%.0s\n", when);
    if (loses_checkpoints(r)) {
        (void)printf(
            "           all checkpoints of native consumers and deliveries, and the offsets of\n"
            "           Kafka's groups: they begin again at their start position\n");
    } else if (is_deletion(r)) {
        (void)printf("readers    go on where they were\n");
    }
    if (r->queues[0] != '\0') {
        (void)printf("queues     %s\n", r->queues);
    }
}

void recover_print_raise(const Weir__ArchiveUndos__Item *undone)
{
    char before[TEXT_DURATION_BYTES], after[TEXT_DURATION_BYTES];
    text_duration(undone->retention_s * 1000, before);
    text_duration(undone->new_retention_s * 1000, after);
    if (undone->retention_s != 0 && undone->new_retention_s > undone->retention_s) {
        (void)printf("raised     the retention from %s to %s, so that nothing expires at once:\n"
                     "           set it back when the readers have caught up\n",
                     before, after);
    }
}

int recover_print(struct program *program, const struct recovered *r)
{
    const struct weir_archive_recovered *result = r->result;
    const char *stream = r->stream;
    if (program->json) {
        return print_json(program, r);
    }
    char retention[TEXT_DURATION_BYTES], until[TEXT_TIME_BYTES];
    text_retention(result->retention_hours, retention);
    text_time(result->until_ms, until);
    (void)printf("stream     %s\nretention  %s\n", stream, retention);
    if (result->shards == 0) {
        (void)printf(
            "lost       0 records, but consumers, deliveries and queues that have skipped some\n"
            "           meanwhile do not go back: see weirctl health\n");
        list_rewinds(program, stream, NULL);
    } else {
        (void)printf("shards     %u %s\n", result->shards,
                     starts_empty(program) ? "empty" : "from the archive");
        print_loss(r);
    }
    if (r->undone != NULL) {
        recover_print_raise(r->undone);
    }
    if (recover_is_dry_run(program) && result->until_ms != 0) {
        (void)printf("\nNothing was changed. This is possible until %s.\n", until);
    } else if (recover_is_dry_run(program)) {
        (void)printf("\nNothing was changed.\n");
    } else if (result->shards > 0 && !starts_empty(program)) {
        (void)printf("\nweirctl archive restore status shows the progress.\n");
    }
    return EXIT_CODE_OK;
}

int recover_without_survivor(struct program *program, const char *stream, uint32_t shard)
{
    struct weir_archive_recovered result = {0};
    struct weir_error error = {0};
    if (program->survivor != NULL ||
        (starts_empty(program) && args_given(&program->args, "--from-archive", 0) != NULL)) {
        return program_fail(program, WEIR_INVALID,
                            "pass only one of --survivor, --from-archive and --empty");
    }
    enum weir_status status = (starts_empty(program) ? admin_empty_shard
                                                     : weir_archive_recover_shard)(
        program->client, stream, shard, flags_of(program), program->timeout_ms, &result, &error);
    return status == WEIR_OK
               ? recover_print(program, &(struct recovered){stream, &result, NULL, ""})
               : program_error(program, &error);
}
