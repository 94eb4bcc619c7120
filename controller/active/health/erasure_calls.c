#include <stdlib.h>

#include "base/cleanup.h"
#include "base/random.h"
#include "base/stream_name.h"
#include "controller/active/health/erasures.h"
#include "proto/schema/command_version.h"
#include "proto/wire/erased_keys.h"

enum { ERASURES_LISTED_MAX = 1000 }; /* the newest */

/* ---- ERASE ---- */

static void on_erasure_asked(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__erasures__descriptor);
}

static void propose_erasure(struct controller *c, struct session_call *call, Weir__Erase *in)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct db_stream *stream = watch_stream_find(c->watch, in->stream);
    if (stream == NULL || stream->state == DB_STREAM_DELETING) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no stream %.200s", in->stream);
        return;
    }
    if (stream_is_hidden(stream->name)) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "%s is one of Weir's own streams, whose records have no users' keys",
                            stream->name);
        return;
    }
    if (in->keys == 0 || in->keys > ERASED_KEYS_MAX ||
        in->digests.len != in->keys * ERASED_KEY_BYTES) {
        session_reply_error(call, STATUS_INVALID, NULL, "an erasure takes 1 to %d keys",
                            ERASED_KEYS_MAX);
        return;
    }
    uint8_t salt[ERASED_KEY_BYTES];
    random_fill(salt, sizeof(salt));
    const Weir__Erasure *queued = db_erasure_queued(c->db, stream->id, &arena);
    Weir__Erasure ask = WEIR__ERASURE__INIT;
    ask.stream = stream->id;
    ask.salt = queued != NULL ? queued->salt : (ProtobufCBinaryData){sizeof(salt), salt};
    ask.fingerprints = in->digests;
    for (size_t at = 0; at < in->digests.len; at += ERASED_KEY_BYTES) {
        erased_key_fingerprint(ask.salt.data, in->digests.data + at, in->digests.data + at);
    }
    Weir__CmdErasure change = WEIR__CMD_ERASURE__INIT;
    change.ask = &ask;
    Weir__Command command = COMMAND(ERASURE, erasure, &change);
    command.request = in->request;
    command_for_call(c, call, &command, PIPELINE_SHARD_WEIGHT, on_erasure_asked);
}

static void reply_erasures(struct session_call *call, const Weir__Erasures *reply,
                           const struct arena *arena)
{
    if (arena->failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply->base);
    }
}

static void list_erasures(struct controller *c, struct session_call *call, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Erasures reply = WEIR__ERASURES__INIT;
    reply.erasures = arena_take(&arena, ERASURES_LISTED_MAX * sizeof(*reply.erasures));
    for (Weir__Erasure *row = db_erasure_next(c->db, 0, &arena); row != NULL && !arena.failed;
         row = db_erasure_next(c->db, row->id, &arena)) {
        if (strcmp(row->stream_name, name) != 0) {
            continue;
        }
        if (row->stage != ERASURE_STAGE(ENDED)) {
            const Weir__Erasure next = erasure_next_stage(c, row, &arena);
            row->waits = next.waits;
            row->n_waits = next.n_waits;
        }
        row->salt.len = row->fingerprints.len = row->n_streams = row->n_stores = 0;
        if (reply.n_erasures == ERASURES_LISTED_MAX) {
            memmove(reply.erasures, reply.erasures + 1,
                    --reply.n_erasures * sizeof(*reply.erasures));
        }
        reply.erasures[reply.n_erasures++] = row;
    }
    if (reply.n_erasures == 0 && !arena.failed && watch_stream_find(c->watch, name) == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no stream %.200s", name);
    } else {
        reply_erasures(call, &reply, &arena);
    }
}

void handle_erase(struct controller *c, struct session_call *call, Weir__Erase *in)
{
    char why[GATE_TEXT_BYTES];
    if (command_is_held_back(c, COMMAND_VERSION_9, why)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "%s", why);
    } else if (in->action == WEIR__ERASE__ACTION__LIST) {
        list_erasures(c, call, in->stream);
    } else if (in->action == WEIR__ERASE__ACTION__ASK) {
        propose_erasure(c, call, in);
    } else {
        reply_malformed(call);
    }
}

/* ---- ERASURE_SYNC ---- */

/* Without memory the old note stays, and the next report comes soon. */
static void keep_note(struct idmap *notes, uint64_t key, const ProtobufCMessage *message)
{
    AUTO(free_pointer) uint8_t *packed = malloc(protobuf_c_message_get_packed_size(message) + 1);
    ProtobufCMessage *copy =
        packed == NULL
            ? NULL
            : protobuf_c_message_unpack(message->descriptor, NULL,
                                        protobuf_c_message_pack(message, packed), packed);
    struct erasure_note *note = (struct erasure_note *)idmap_find(notes, key);
    if (copy != NULL && note == NULL && (note = calloc(1, sizeof(*note))) != NULL) {
        note->node.key = key;
        idmap_insert(notes, &note->node);
    }
    ProtobufCMessage *unused = copy;
    if (copy != NULL && note != NULL) {
        unused = note->message;
        note->message = copy;
    }
    if (unused != NULL) {
        protobuf_c_message_free_unpacked(unused, NULL);
    }
}

static void forget_notes(struct idmap *notes)
{
    IDMAP_FOR_EACH (node, notes) {
        protobuf_c_message_free_unpacked(((struct erasure_note *)node)->message, NULL);
    }
    idmap_free_nodes(notes);
}

void erasures_forget_notes(struct controller *c)
{
    struct erasures *all = duty_state(c, DUTY_ERASURES);
    forget_notes(&all->shards);
    forget_notes(&all->reporters);
}

/* What a leader has found stays true when another one begins anew. */
static void keep_shard_notes(struct erasures *all, const Weir__ErasureSync *in)
{
    for (size_t i = 0; i < in->n_shards; i++) {
        const Weir__ErasureSync__Shard *report = in->shards[i];
        const Weir__ErasureSync__Shard *known =
            report->found == NULL ? NULL : erasure_note(&all->shards, report->found->shard);
        if (report->found != NULL && (known == NULL || known->erasure < report->erasure ||
                                      (known->erasure == report->erasure && !known->is_done))) {
            keep_note(&all->shards, report->found->shard, &report->base);
        }
    }
}

static bool is_order_for(const Weir__Erasure *row, bool is_broker)
{
    return is_broker
               ? row->stage == ERASURE_STAGE(STREAM) || row->stage == ERASURE_STAGE(REJECTED) ||
                     row->stage == ERASURE_STAGE(WIPE)
               : row->stage == ERASURE_STAGE(ARCHIVE);
}

void handle_erasure_sync(struct controller *c, struct session_call *call, Weir__ErasureSync *in)
{
    enum { ORDER_BYTES_MAX = 2 * 1024 * 1024 }; /* later erasures wait for the earlier ones */
    AUTO(arena_release) struct arena arena = {0};
    struct erasures *all = duty_state(c, DUTY_ERASURES);
    bool is_broker = call->caller.role == RPC_ROLE_BROKER;
    if (is_broker) {
        keep_shard_notes(all, in);
    }
    Weir__ErasureSync looks = *in;
    looks.n_shards = 0;
    if (is_broker || in->n_looks > 0) {
        keep_note(&all->reporters,
                  is_broker ? erasure_reporter(call->caller.id, in->group) : ERASURE_ARCHIVIST,
                  &looks.base);
    }
    Weir__Erasures reply = WEIR__ERASURES__INIT;
    reply.erasures = arena_take(&arena, ERASURES_LISTED_MAX * sizeof(*reply.erasures));
    size_t bytes = 0;
    FOR_EACH_OPEN_ERASURE(row, c->db, &arena)
    {
        if (is_order_for(row, is_broker) && !arena.failed && bytes < ORDER_BYTES_MAX &&
            reply.n_erasures < ERASURES_LISTED_MAX) {
            bytes += weir__erasure__get_packed_size(row);
            reply.erasures[reply.n_erasures++] = row;
            reply.version = idmap_mix(reply.version + row->id) + row->stage;
        }
    }
    reply.n_erasures = is_broker && reply.version == in->version ? 0 : reply.n_erasures;
    reply_erasures(call, &reply, &arena);
}
