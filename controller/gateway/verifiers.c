#include "controller/gateway/verifiers.h"

#include <stdlib.h>

#include <uv.h>

#include "base/cleanup.h"
#include "controller/context/calls.h"
#include "controller/context/engine.h"
#include "controller/state/secret/secret.h"
#include "lib/aws/scram.h"

enum {
    BATCH = 32,
    KEPT_MAX = 2 * COMMAND_ACCESS_KEYS_MAX, /* those of deleted keys stay until it is full */
};

struct kept {
    char id[DB_KEY_ID_BYTES]; /* first, so that an entry compares as its ID */
    struct scram_verifier verifier;
};

struct verifiers {
    size_t count;
    struct kept kept[KEPT_MAX]; /* by ID */

    uv_work_t work;
    size_t order_count; /* unless it is 0, the orders belong to the other thread */
    struct order {
        struct kept result;
        enum status status;
        size_t secret_bytes;
        uint8_t secret[SECRET_PLAIN_MAX];
    } order[BATCH];
};

static int compare_ids(const void *a, const void *b)
{
    return strcmp(a, b);
}

static struct kept *find(struct verifiers *v, const char *id)
{
    return bsearch(id, v->kept, v->count, sizeof(*v->kept), compare_ids);
}

static void derive(uv_work_t *work)
{
    struct verifiers *v = CONTAINER_OF(work, struct verifiers, work);
    for (struct order *o = v->order; o < v->order + v->order_count; o++) {
        o->status = scram_derive(bytes_of_string(o->result.id),
                                 bytes_of(o->secret, o->secret_bytes), &o->result.verifier);
    }
}

static void drop_orders(struct verifiers *v)
{
    secret_wipe(v->order, sizeof(v->order));
    v->order_count = 0;
}

static void on_derived(uv_work_t *work, int code)
{
    struct verifiers *v = CONTAINER_OF(work, struct verifiers, work);
    v->count = v->count + v->order_count > KEPT_MAX ? 0 : v->count;
    for (size_t i = 0; i < v->order_count && code == 0; i++) {
        if (v->order[i].status == STATUS_OK) {
            v->kept[v->count++] = v->order[i].result;
        }
    }
    qsort(v->kept, v->count, sizeof(*v->kept), compare_ids);
    drop_orders(v);
}

static void order_missing(struct controller *c, struct verifiers *v, const Weir__GetVerifiers *in)
{
    for (size_t i = 0; i < in->n_ids && v->order_count < BATCH; i++) {
        struct order *o = &v->order[v->order_count];
        struct db_key row;
        if (strlen(in->ids[i]) < sizeof(row.id) && find(v, in->ids[i]) == NULL &&
            db_key_get(c->db, in->ids[i], &row) && row.enabled &&
            secret_open(c->options.secrets, PURPOSE_ACCESS_KEY, row.id,
                        bytes_of(row.sealed, row.sealed_bytes), o->secret,
                        &o->secret_bytes) == STATUS_OK) {
            memcpy(o->result.id, row.id, sizeof(row.id));
            v->order_count++;
        }
    }
    if (v->order_count > 0 &&
        uv_queue_work(net_loop_uv(c->options.loop), &v->work, derive, on_derived) != 0) {
        drop_orders(v);
    }
}

static void reply_with_kept(struct verifiers *v, struct session_call *call,
                            const Weir__GetVerifiers *in)
{
    AUTO(free_pointer) Weir__Verifiers__Verifier *items = calloc(in->n_ids + 1, sizeof(*items));
    AUTO(free_pointer) Weir__Verifiers__Verifier **list = calloc(in->n_ids + 1, sizeof(*list));
    if (items == NULL || list == NULL) {
        reply_no_memory(call);
        return;
    }
    Weir__Verifiers reply = WEIR__VERIFIERS__INIT;
    reply.verifiers = list;
    for (size_t i = 0; i < in->n_ids; i++) {
        struct kept *kept = find(v, in->ids[i]);
        if (kept != NULL) {
            weir__verifiers__verifier__init(&items[i]);
            items[i].id = kept->id;
            items[i].stored_key = (ProtobufCBinaryData){SCRAM_KEY_BYTES, kept->verifier.stored_key};
            items[i].server_key = (ProtobufCBinaryData){SCRAM_KEY_BYTES, kept->verifier.server_key};
            list[reply.n_verifiers++] = &items[i];
        }
    }
    reply_message(call, &reply.base);
}

void handle_verifiers(struct controller *c, struct session_call *call, Weir__GetVerifiers *in)
{
    if (!has_cluster_key(c, call)) {
        return;
    }
    if (in->n_ids > KEPT_MAX) {
        session_reply_error(call, STATUS_INVALID, NULL, "no cluster has so many access keys");
        return;
    }
    if (c->engine->verifiers == NULL) {
        c->engine->verifiers = calloc(1, sizeof(struct verifiers));
    }
    if (c->engine->verifiers == NULL) {
        reply_no_memory(call);
        return;
    }
    if (!verifiers_are_busy(c)) {
        order_missing(c, c->engine->verifiers, in);
    }
    reply_with_kept(c->engine->verifiers, call, in);
}

bool verifiers_are_busy(const struct controller *c)
{
    return c->engine->verifiers != NULL && c->engine->verifiers->order_count > 0;
}

void verifiers_release(struct controller *c)
{
    if (c->engine->verifiers != NULL) {
        secret_wipe(c->engine->verifiers, sizeof(struct verifiers));
        free(c->engine->verifiers);
        c->engine->verifiers = NULL;
    }
}
