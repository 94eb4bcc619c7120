/* What operators do with applications of Amazon's client library. Their leases are items, which are
 * written here as the library itself writes them. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/split.h"
#include "controller/active/consumers/kcl.h"
#include "controller/active/consumers/leases.h"
#include "controller/context/rights.h"
#include "lib/dynamodb/write.h"
#include "proto/wire/seqnum.h"

enum {
    PAGE_WRITES = 2000,
    RENEWAL_MS = 60 * 1000,
};

/* ---- writes ---- */

static struct attribute text_value(const char *text)
{
    return (struct attribute){.kind = ATTRIBUTE_S, .bytes = bytes_of_string(text)};
}

static struct attribute number_value(const char *text)
{
    return (struct attribute){.kind = ATTRIBUTE_N, .bytes = bytes_of_string(text)};
}

static struct path path_of(const char *name)
{
    return (struct path){.count = 1, .element = {{.name = bytes_of_string(name)}}};
}

static enum status set(struct buf *out, const char *name, struct attribute value)
{
    AUTO(buf_release) struct buf program = {0};
    struct path path = path_of(name);
    uint8_t step = STEP_VALUE;
    enum status status = buf_append(&program, &step, 1);
    status = status == STATUS_OK ? attribute_encode(&value, &program) : status;
    return status == STATUS_OK ? change_set(out, &path, buf_bytes(&program)) : status;
}

static enum status unset(struct buf *out, const char *name)
{
    struct path path = path_of(name);
    return change_remove(out, &path);
}

/* The new checkpoint, and a new counter without an owner: whoever has the lease loses it, and
 * whoever takes it begins there. */
static enum status write_changes(const char *checkpoint, uint32_t sub_sequence, struct buf *out)
{
    char number[16];
    (void)snprintf(number, sizeof(number), "%u", sub_sequence);
    static const char *const gone[] = {"leaseOwner", "checkpointOwner", "pendingCheckpoint",
                                       "pendingCheckpointSubSequenceNumber",
                                       "pendingCheckpointState"};
    struct path counter = path_of("leaseCounter");
    struct attribute one = number_value("1");
    enum status status = set(out, "checkpoint", text_value(checkpoint));
    if (status == STATUS_OK) {
        status = set(out, "checkpointSubSequenceNumber", number_value(number));
    }
    if (status == STATUS_OK) {
        status = change_by(out, CHANGE_ADD, &counter, &one);
    }
    for (size_t i = 0; i < sizeof(gone) / sizeof(*gone) && status == STATUS_OK; i++) {
        status = unset(out, gone[i]);
    }
    return status;
}

/* The attributes of an item that is written anew, except for its key. */
static enum status write_attributes(const struct attribute *item, struct buf *out)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < item->count && status == STATUS_OK; i++) {
        const char *name = (const char *)item->items[i].name.data;
        status = strcmp(name, "leaseKey") == 0 ? STATUS_OK : set(out, name, item->items[i]);
    }
    return status;
}

/* That the item is still there. */
static enum status write_condition(struct buf *out)
{
    struct path path = path_of("leaseCounter");
    uint8_t from = STEP_PATH, exists = STEP_EXISTS;
    enum status status = buf_append(out, &from, 1);
    status = status == STATUS_OK ? item_path_encode(out, &path) : status;
    return status == STATUS_OK ? buf_append(out, &exists, 1) : status;
}

static ProtobufCBinaryData kept(struct arena *arena, struct buf *bytes, enum status status)
{
    struct bytes copy = arena_copy(arena, buf_bytes(bytes));
    buf_release(bytes);
    arena->failed = arena->failed || status != STATUS_OK;
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)copy.data, .len = copy.size};
}

/* The library names the last record that was processed, and the last user record in it. */
static const char *checkpoint_text(const struct controller *c, uint64_t shard_id,
                                   const Weir__LeasePosition *to, char out[SEQNUM_DECIMAL_BYTES],
                                   uint32_t *out_sub_sequence)
{
    static const char *const words[] = {[DB_TRIM_HORIZON] = "TRIM_HORIZON",
                                        [DB_LATEST] = "LATEST",
                                        [DB_AT_TIMESTAMP] = "AT_TIMESTAMP",
                                        [DB_AT_OFFSET] = "TRIM_HORIZON",
                                        [DB_SHARD_END] = "SHARD_END"};
    struct db_shard shard;
    *out_sub_sequence = 0;
    if (to->type != WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET || to->offset == 0 ||
        !db_shard_get(c->db, shard_id, &shard)) {
        return words[(unsigned)to->type <= DB_SHARD_END ? (unsigned)to->type : DB_TRIM_HORIZON];
    }
    const struct seqnum last = {.created_s = shard.created_s,
                                .shard_number = (uint32_t)shard_id,
                                .generation = shard.generation,
                                .offset = to->offset - (to->sub_sequence == 0),
                                .record_s = shard.created_s};
    *out_sub_sequence = to->sub_sequence == 0 ? KCL_WHOLE_RECORD : to->sub_sequence - 1;
    seqnum_to_decimal(&last, out);
    return out;
}

/* ---- one command for many leases ---- */

struct lease_edits {
    struct controller *c;
    const Weir__AppControl *in;
    struct arena *arena;
    Weir__TableRequest request;
    Weir__FormerPositions former; /* one for each write */
};

static struct lease_edits edits_open(struct controller *c, const Weir__AppControl *in,
                                     const Weir__AppReply *app, struct arena *arena)
{
    struct lease_edits edits = {c, in, arena, WEIR__TABLE_REQUEST__INIT,
                                WEIR__FORMER_POSITIONS__INIT};
    edits.request.writes = arena_take(arena, (app->n_leases + 1) * sizeof(Weir__TableWrite *));
    edits.request.digest = in->request;
    edits.former.leases = arena_take(arena, (app->n_leases + 1) * sizeof(Weir__AdoptedLease *));
    edits.former.application = in->application;
    /* A retry makes a second event, which must not hide the first. */
    edits.former.group =
        in->group != 0 ? in->group : hash_name(bytes_of(in->request.data, in->request.len));
    return edits;
}

/* A write of the lease's item that has only its key yet. NULL: out of memory. */
static Weir__TableWrite *edits_add(struct lease_edits *edits, const struct kcl_lease *lease)
{
    const Weir__TableKey *schema = lease->table->info->key;
    struct attribute key[2];
    struct attribute map = {.kind = ATTRIBUTE_M, .items = key};
    struct buf item = {0};
    Weir__TableWrite *write = arena_take(edits->arena, sizeof(*write));
    Weir__AdoptedLease *former = arena_take(edits->arena, sizeof(*former));
    if (edits->arena->failed) {
        return NULL;
    }
    for (size_t i = 0; i < lease->item.count && map.count < 2; i++) {
        const struct attribute *one = &lease->item.items[i];
        if (bytes_are(one->name, schema->hash) || bytes_are(one->name, schema->range)) {
            key[map.count++] = *one;
        }
    }
    weir__table_write__init(write);
    write->table = lease->table->info->name;
    write->item = kept(edits->arena, &item, attribute_encode(&map, &item));
    weir__adopted_lease__init(former);
    former->shard = lease->info.shard;
    former->checkpoint = lease->info.checkpoint;
    if (former->checkpoint->offset > 0 && lease->sub_done > 1 &&
        lease->sub_done <= KCL_WHOLE_RECORD) {
        former->checkpoint->offset--;
        former->checkpoint->sub_sequence = lease->sub_done;
    }
    edits->former.leases[edits->former.n_leases++] = former;
    return edits->request.writes[edits->request.n_writes++] = write;
}

static void edits_move(struct lease_edits *edits, Weir__LeaseInfo *info, uint64_t shard,
                       const Weir__LeasePosition *to)
{
    char text[SEQNUM_DECIMAL_BYTES];
    uint32_t sub_sequence;
    struct buf condition = {0}, changes = {0};
    const char *checkpoint = checkpoint_text(edits->c, shard, to, text, &sub_sequence);
    /* The library writes 0 for a plain record, and also for the first user record of an aggregate.
     * Both were kept as the next offset, so a whole record would skip the rest of the aggregate. */
    if (edits->in->action == WEIR__APP_CONTROL__ACTION__UNDO && sub_sequence == KCL_WHOLE_RECORD) {
        sub_sequence = 0;
    }
    const struct kcl_lease *lease = CONTAINER_OF(info, struct kcl_lease, info);
    Weir__TableWrite *write = edits_add(edits, lease);
    if (write != NULL) {
        enum status status = lease->is_deleted ? write_attributes(&lease->item, &changes)
                                               : write_condition(&condition);
        write->kind = WRITE_UPDATE;
        write->condition = kept(edits->arena, &condition, status);
        write->changes =
            kept(edits->arena, &changes, write_changes(checkpoint, sub_sequence, &changes));
    }
}

/* ---- beginning again ---- */

static bool is_meant(const Weir__AppControl *in, const Weir__LeaseInfo *lease)
{
    bool is_finished = lease->checkpoint == NULL ||
                       lease->checkpoint->type == WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
    bool from_latest = in->position->type == WEIR__LEASE_POSITION_TYPE__LEASE_LATEST;
    return (!in->has_shard || lease->shard == in->shard) &&
           (!in->has_after || lease->shard > in->after) &&
           (in->stream[0] == '\0' || strcmp(in->stream, lease->stream) == 0) &&
           !(is_finished && from_latest);
}

static void answer_reset(struct controller *c, struct session_call *call, struct bytes body)
{
    Weir__TableAnswers *made = weir__table_answers__unpack(NULL, body.size, body.data);
    Weir__AppReply reply = WEIR__APP_REPLY__INIT;
    (void)c;
    for (size_t i = 0; made != NULL && made->n_answers == 1 && i < made->answers[0]->n_outcomes;
         i++) {
        reply.changed += made->answers[0]->outcomes[i]->code == WEIR__TABLE_OUTCOME__CODE__DONE;
    }
    reply_message(call, &reply.base);
    weir__table_answers__free_unpacked(made, NULL);
}

static bool can_begin(struct session_call *call, const Weir__AppControl *in)
{
    const Weir__LeasePosition *to = in->position;
    const char *why = to == NULL || to->type == WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END
                          ? "an application begins again at TRIM_HORIZON, LATEST or an offset"
                      : to->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP
                          ? "Amazon's client library keeps no times: name the offset in each shard"
                      : to->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET && !in->has_shard
                          ? "an offset is a place in one shard: name the shard that is reset to it"
                          : NULL;
    if (why != NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "%s", why);
    }
    return why == NULL;
}

static void edits_submit(struct lease_edits *edits, struct session_call *call)
{
    struct controller *c = edits->c;
    Weir__TableRequest *requests[] = {&edits->request};
    Weir__TableWrites writes = WEIR__TABLE_WRITES__INIT;
    Weir__CmdTableWrites body = WEIR__CMD_TABLE_WRITES__INIT;
    size_t count = edits->request.n_writes;
    if (edits->arena->failed) {
        reply_no_memory(call);
        return;
    }
    if (count == 0 || count > PAGE_WRITES) {
        session_reply_error(call, count == 0 ? STATUS_NOT_FOUND : STATUS_LIMIT, NULL,
                            count == 0
                                ? "application %s has no such lease"
                                : "application %s has too many leases to reset them at once: name "
                                  "one stream, or each shard",
                            edits->in->application);
        return;
    }
    writes.requests = requests;
    writes.n_requests = 1;
    body.items_max = c->options.tables.items;
    body.bytes_max = c->options.tables.bytes;
    body.writes = &writes;
    body.former = &edits->former;
    Weir__Command command = COMMAND(TABLE_WRITES, table_writes, &body);
    command_for_call(c, call, &command, (uint32_t)count, answer_reset);
}

static void reset(struct controller *c, struct session_call *call, const Weir__AppControl *in,
                  Weir__AppReply *app, struct arena *arena)
{
    struct error error;
    if (!can_begin(call, in)) {
        return;
    }
    bool may_need_deleted = in->position->type != WEIR__LEASE_POSITION_TYPE__LEASE_LATEST &&
                            (!in->has_shard || in->shard >> 32 != 0);
    if (may_need_deleted &&
        kcl_add_deleted_leases(c, in->stream, arena, app, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
        return;
    }
    struct lease_edits edits = edits_open(c, in, app, arena);
    for (size_t i = 0; i < app->n_leases; i++) {
        if (is_meant(in, app->leases[i])) {
            edits_move(&edits, app->leases[i], app->leases[i]->shard, in->position);
        }
    }
    edits_submit(&edits, call);
}

/* Without a checkpoint, as after a reset to TRIM_HORIZON, the stream of a lease is not known. */
static const Weir__AdoptedLease *find_former(const Weir__FormerPositions *former, uint64_t shard)
{
    for (size_t i = former->n_leases; i > 0; i--) {
        uint64_t other = former->leases[i - 1]->shard;
        if (other == shard ||
            ((uint32_t)other == (uint32_t)shard && (other >> 32 == 0 || shard >> 32 == 0))) {
            return former->leases[i - 1];
        }
    }
    return NULL;
}

static void undo(struct controller *c, struct session_call *call, const Weir__AppControl *in,
                 const Weir__AppReply *app, struct arena *arena)
{
    Weir__FormerPositions former;
    if (!app_undo_find(c, call, in, app->applications[0]->created_ms, arena, &former)) {
        return;
    }
    if (in->action == WEIR__APP_CONTROL__ACTION__DESCRIBE_UNDO) {
        app_undo_describe(c, call, &former, arena);
        return;
    }
    struct lease_edits edits = edits_open(c, in, app, arena);
    for (size_t i = 0; i < app->n_leases; i++) {
        const Weir__AdoptedLease *to = find_former(&former, app->leases[i]->shard);
        if (to != NULL) {
            edits_move(&edits, app->leases[i], to->shard, to->checkpoint);
        }
    }
    edits_submit(&edits, call);
}

/* ---- deleting ---- */

static bool has_workers(const Weir__AppReply *app)
{
    for (size_t i = 0; i < app->n_workers; i++) {
        if (app->workers[i]->age_ms < RENEWAL_MS) {
            return true;
        }
    }
    return false;
}

/* Spring's groups share a table, so the permission for an application does not cover it. */
static bool may_delete_item(struct controller *c, struct session_call *call,
                            const char *application, const struct db_table *table,
                            struct arena *arena)
{
    const char *name = table->info->name;
    if (strcmp(name, application) == 0 ||
        rights_probe(c, call, ACCESS_dynamodb_DeleteItem,
                     rights_resource(c, ARN_TABLE, name, arena))) {
        return true;
    }
    session_reply_error(call, STATUS_DENIED, NULL,
                        "this needs dynamodb:DeleteItem on the table with the checkpoints of %s",
                        application);
    return false;
}

/* Those of one stream, or all of an application that has no table of its own. */
static void delete_leases(struct controller *c, struct session_call *call,
                          const Weir__AppControl *in, const Weir__AppReply *app,
                          struct arena *arena)
{
    struct lease_edits edits = edits_open(c, in, app, arena);
    bool takes_all = in->action == WEIR__APP_CONTROL__ACTION__DELETE;
    for (size_t i = 0; i < app->n_leases; i++) {
        const struct kcl_lease *lease = CONTAINER_OF(app->leases[i], struct kcl_lease, info);
        if (!takes_all && strcmp(lease->info.stream, in->stream) != 0) {
            continue;
        }
        if (!takes_all && lease->info.worker[0] != '\0' && !kcl_is_unattended(&lease->info) &&
            lease->info.checkpoint->type != WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END) {
            session_reply_error(
                call, STATUS_IN_USE, NULL,
                "a worker of application %s has read stream %s within the last minute",
                in->application, in->stream);
            return;
        }
        if (lease->table != NULL &&
            !may_delete_item(c, call, in->application, lease->table, arena)) {
            return;
        }
        Weir__TableWrite *write = lease->table != NULL ? edits_add(&edits, lease) : NULL;
        if (write != NULL) {
            write->kind = WRITE_DELETE;
        }
    }
    edits_submit(&edits, call);
}

void kcl_companion_name(const char *lease_table, size_t index, char out[KCL_COMPANION_BYTES])
{
    static const char *const endings[KCL_COMPANIONS] = {"CoordinatorState", "WorkerMetricStats"};
    (void)snprintf(out, KCL_COMPANION_BYTES, "%.255s-%s", lease_table, endings[index]);
}

static void answer_delete(struct controller *c, struct session_call *call, struct bytes body)
{
    Weir__TableDescription *gone = weir__table_description__unpack(NULL, body.size, body.data);
    for (size_t i = 0; gone != NULL && gone->table != NULL && i < KCL_COMPANIONS; i++) {
        char name[KCL_COMPANION_BYTES];
        Weir__TableInfo table = WEIR__TABLE_INFO__INIT;
        Weir__TableControl control = WEIR__TABLE_CONTROL__INIT;
        Weir__CmdTableControl command_body = WEIR__CMD_TABLE_CONTROL__INIT;
        kcl_companion_name(gone->table->name, i, name);
        if (db_table_find(c->db, name) != NULL) {
            table.name = name;
            control.action = WEIR__TABLE_CONTROL__ACTION__DELETE;
            control.table = &table;
            command_body.control = &control;
            Weir__Command command = COMMAND(TABLE_CONTROL, table_control, &command_body);
            command_of_ours(c, &command, 1000);
        }
    }
    weir__table_description__free_unpacked(gone, NULL);
    Weir__AppReply reply = WEIR__APP_REPLY__INIT;
    reply_message(call, &reply.base);
}

static void delete_tables(struct controller *c, struct session_call *call,
                          const Weir__AppControl *in, const Weir__AppReply *app,
                          struct arena *arena)
{
    Weir__TableInfo table = WEIR__TABLE_INFO__INIT;
    Weir__TableControl control = WEIR__TABLE_CONTROL__INIT;
    Weir__CmdTableControl body = WEIR__CMD_TABLE_CONTROL__INIT;
    if (has_workers(app) && !in->force) {
        session_reply_error(call, STATUS_IN_USE, NULL,
                            "workers of application %s have renewed leases within the last minute: "
                            "stop them first, or force it",
                            in->application);
        return;
    }
    if (strcmp(app->applications[0]->kind, "spring") == 0) {
        delete_leases(c, call, in, app, arena);
        return;
    }
    table.name = in->application;
    control.action = WEIR__TABLE_CONTROL__ACTION__DELETE;
    control.table = &table;
    body.control = &control;
    Weir__Command command = COMMAND(TABLE_CONTROL, table_control, &body);
    command.request = in->request;
    command_for_call(c, call, &command, 1000, answer_delete);
}

void kcl_control(struct controller *c, struct session_call *call, const Weir__AppControl *in)
{
    struct arena arena = {0};
    Weir__AppReply app = WEIR__APP_REPLY__INIT;
    bool adopts = in->action == WEIR__APP_CONTROL__ACTION__ADOPT;
    const char *name = adopts ? in->adopted : in->application;
    if (!kcl_describe(c, name, &arena, &app)) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no application %s%s", name,
                            adopts ? " of Amazon's client library" : "");
    } else if (arena.failed) {
        reply_no_memory(call);
    } else if (in->action == WEIR__APP_CONTROL__ACTION__DELETE) {
        delete_tables(c, call, in, &app, &arena);
    } else if (in->action == WEIR__APP_CONTROL__ACTION__REMOVE_STREAM) {
        delete_leases(c, call, in, &app, &arena);
    } else if (strncmp(app.applications[0]->kind, "kcl", 3) != 0) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "%s is a %s application, whose checkpoints cannot be moved: stop it, "
                            "delete it, and start it with another initial position",
                            name, app.applications[0]->kind);
    } else if (adopts) {
        kcl_adopt(c, call, in, &app, &arena);
    } else if (in->action == WEIR__APP_CONTROL__ACTION__RESET) {
        reset(c, call, in, &app, &arena);
    } else {
        undo(c, call, in, &app, &arena);
    }
    arena_release(&arena);
}
