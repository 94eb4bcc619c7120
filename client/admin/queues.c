/* Queues at the controllers: their settings, redrives and ledgers. */
#include <weir/queue_admin.h>

#include <assert.h>
#include <string.h>

#include "client/admin/admin.h"
#include "client/handle/result.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "proto/schema/queue_settings.h"

#define SAME_BIT(name) (WEIR_QUEUE_SET_##name == QUEUE_GIVEN(name))
static_assert(SAME_BIT(VISIBILITY) && SAME_BIT(KEEP) && SAME_BIT(MAX_RECEIVES) && SAME_BIT(KEY),
              "the public bits are those of the wire");

void weir_queues_free(struct weir_queues *queues)
{
    result_free(queues);
}

enum weir_queue_kind weir_queue_kind_of(const char *name)
{
    const char *suffix = strrchr(name, '.');
    if (strchr(name, '/') != NULL) {
        return WEIR_QUEUE_OVER_STREAM;
    }
    return suffix != NULL && strcmp(suffix, ".fifo") == 0 ? WEIR_QUEUE_FIFO : WEIR_QUEUE_STANDARD;
}

/* The public struct and the message name their fields alike. */
#define COPY_NUMBERS(to, from)                                       \
    do {                                                             \
        (to)->visibility_s = (from)->visibility_s;                   \
        (to)->delay_s = (from)->delay_s;                             \
        (to)->wait_s = (from)->wait_s;                               \
        (to)->max_message_bytes = (from)->max_message_bytes;         \
        (to)->retention_s = (from)->retention_s;                     \
        (to)->keep_s = (from)->keep_s;                               \
        (to)->delay_max_s = (from)->delay_max_s;                     \
        (to)->max_receives = (from)->max_receives;                   \
        (to)->content_deduplication = (from)->content_deduplication; \
        (to)->deduplicate_by_group = (from)->deduplicate_by_group;   \
    } while (0)

static void decode_parts(struct arena *arena, const Weir__QueueRow *row, struct weir_queue *out)
{
    size_t count = 0;
    for (size_t i = 0; i < row->n_layouts; i++) {
        count += row->layouts[i]->n_parts;
    }
    struct weir_queue_part *parts = in_arena_take(arena, count * sizeof(*parts));
    for (size_t i = 0; parts != NULL && i < row->n_layouts; i++) {
        const Weir__QueueLayout *layout = row->layouts[i];
        for (size_t p = 0; p < layout->n_parts; p++) {
            parts[out->part_count++] =
                (struct weir_queue_part){.id = layout->parts[p]->id,
                                         .ledger = (uint32_t)(layout->parts[p]->ledger >> 32),
                                         .closed = layout->closed_ms != 0,
                                         .dedicated = layout->dedicated};
        }
    }
    out->parts = parts;
}

static void decode_queue(struct arena *arena, const Weir__QueueRow *row, struct weir_queue *out)
{
    static const Weir__QueueSettings none = WEIR__QUEUE_SETTINGS__INIT;
    const Weir__QueueSettings *settings = row->settings != NULL ? row->settings : &none;
    struct weir_queue_redrive *redrives = in_arena_take(arena, row->n_tasks * sizeof(*redrives));
    *out = (struct weir_queue){.id = row->id,
                               .name = row->name,
                               .kind = (enum weir_queue_kind)row->kind,
                               .settings = {.dead_letter_queue = settings->dead_letter_queue,
                                            .policy = settings->policy,
                                            .key = settings->key},
                               .created_ms = row->created_ms,
                               .fixed_parts = row->fixed_parts,
                               .redrive_count = row->n_tasks,
                               .redrives = redrives};
    COPY_NUMBERS(&out->settings, settings);
    decode_parts(arena, row, out);
    for (size_t i = 0; redrives != NULL && i < row->n_tasks; i++) {
        const Weir__QueueTask *task = row->tasks[i];
        const ProtobufCEnumValue *state = protobuf_c_enum_descriptor_get_value(
            &weir__queue_task__state__descriptor, (int)task->state);
        redrives[i] = (struct weir_queue_redrive){.id = task->id,
                                                  .started_ms = task->started_ms,
                                                  .moved = task->moved,
                                                  .to_move = task->to_move,
                                                  .state = state != NULL ? state->name : "UNKNOWN",
                                                  .destination = task->destination};
    }
}

static bool decode_into(struct weir_queues *out, struct bytes body)
{
    struct arena *arena = result_arena(out);
    const Weir__QueueControlReply *reply =
        weir__queue_control_reply__unpack(IN_ARENA(arena), body.size, body.data);
    if (reply == NULL) {
        return false;
    }
    size_t count = reply->row != NULL ? 1 : reply->n_rows;
    struct weir_queue *queues = in_arena_take(arena, count * sizeof(*queues));
    struct weir_queue_ledger *ledgers = in_arena_take(arena, reply->n_ledgers * sizeof(*ledgers));
    for (size_t i = 0; queues != NULL && i < count; i++) {
        decode_queue(arena, reply->row != NULL ? reply->row : reply->rows[i], &queues[i]);
    }
    for (size_t i = 0; ledgers != NULL && i < reply->n_ledgers; i++) {
        const Weir__QueueLedger *from = reply->ledgers[i];
        ledgers[i] = (struct weir_queue_ledger){.id = (uint32_t)(from->ledger >> 32),
                                                .parts = from->parts,
                                                .keep_s = from->keep_s,
                                                .leader = from->leader,
                                                .name = from->name,
                                                .queue = from->queue,
                                                .key = from->key,
                                                .reported = from->reported,
                                                .orphans = from->orphans,
                                                .bytes = from->bytes,
                                                .live_bytes = from->live_bytes,
                                                .error = from->error};
    }
    *out = (struct weir_queues){.count = count,
                                .queues = queues,
                                .ledger_count = reply->n_ledgers,
                                .ledgers = ledgers,
                                .next = reply->next,
                                .redrive = reply->task};
    return !arena->failed;
}

static void *decode(struct bytes body)
{
    struct weir_queues *queues = result_new(sizeof(*queues));
    if (queues != NULL && !decode_into(queues, body)) {
        result_free(queues);
        return NULL;
    }
    return queues;
}

ADMIN_GIVE(give, weir_queues_fn)

static const struct {
    Weir__QueueControl__Action wire;
    bool changes;
} actions[] = {
    [WEIR_QUEUE_CREATE] = {WEIR__QUEUE_CONTROL__ACTION__CREATE, true},
    [WEIR_QUEUE_SET] = {WEIR__QUEUE_CONTROL__ACTION__SET, true},
    [WEIR_QUEUE_DELETE] = {WEIR__QUEUE_CONTROL__ACTION__DELETE, true},
    [WEIR_QUEUE_GET] = {WEIR__QUEUE_CONTROL__ACTION__GET, false},
    [WEIR_QUEUE_LIST] = {WEIR__QUEUE_CONTROL__ACTION__LIST, false},
    [WEIR_QUEUE_START_REDRIVE] = {WEIR__QUEUE_CONTROL__ACTION__START_TASK, true},
    [WEIR_QUEUE_CANCEL_REDRIVE] = {WEIR__QUEUE_CONTROL__ACTION__CANCEL_TASK, true},
    [WEIR_QUEUE_LEDGERS] = {WEIR__QUEUE_CONTROL__ACTION__LEDGERS, false},
    [WEIR_QUEUE_PARTS] = {WEIR__QUEUE_CONTROL__ACTION__PARTS, true},
    [WEIR_QUEUE_ADOPT] = {WEIR__QUEUE_CONTROL__ACTION__ADOPT, true},
};

static enum weir_status ask(struct weir_client *client, const struct weir_queue_request *request,
                            const struct admin_way *way)
{
    if (request->action < WEIR_QUEUE_CREATE || request->action > WEIR_QUEUE_ADOPT) {
        return handle_error(way->error, STATUS_INVALID, "unknown queue action");
    }
    if (request->from == WEIR_AT_SEQUENCE_NUMBER || request->from == WEIR_AFTER_SEQUENCE_NUMBER) {
        return handle_error(way->error, STATUS_INVALID,
                            "a queue starts at trim-horizon, latest or a time");
    }
    Weir__QueueSettings settings = WEIR__QUEUE_SETTINGS__INIT;
    COPY_NUMBERS(&settings, &request->settings);
    settings.dead_letter_queue = admin_text(request->settings.dead_letter_queue);
    settings.policy = admin_text(request->settings.policy);
    settings.key = admin_text(request->settings.key);

    Weir__QueueTask task = WEIR__QUEUE_TASK__INIT;
    task.destination = admin_text(request->destination);
    task.rate = request->rate;
    task.to_move = request->to_move;

    Weir__QueueControl body = WEIR__QUEUE_CONTROL__INIT;
    body.action = actions[request->action].wire;
    body.name = admin_text(request->name);
    body.settings = &settings;
    body.given = request->settings.given;
    body.exclusive = request->exclusive;
    body.task = &task;
    body.parts = request->parts;
    body.after = admin_text(request->after);
    if (strchr(body.name, '/') != NULL && request->from != WEIR_LATEST) {
        body.start = request->from == WEIR_AT_TIMESTAMP ? WEIR__QUEUE_ROW__START__AT_TIMESTAMP
                                                        : WEIR__QUEUE_ROW__START__TRIM_HORIZON;
        body.start_ms = request->timestamp_ms;
    }
    const struct admin_question question = {.method = RPC_QUEUE_CONTROL,
                                            .body = &body.base,
                                            .changes = actions[request->action].changes,
                                            .take = decode,
                                            .drop = result_free,
                                            .give = give};
    return admin_ask(client, &question, way);
}

enum weir_status weir_queue_admin(struct weir_client *client,
                                  const struct weir_queue_request *request, uint32_t timeout_ms,
                                  struct weir_queues **out, struct weir_error *error)
{
    return ask(client, request, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_queue_admin_async(struct weir_client *client,
                                        const struct weir_queue_request *request,
                                        uint32_t timeout_ms, weir_queues_fn *done, void *context)
{
    return ask(client, request, ADMIN_CALL(timeout_ms, done, context));
}
