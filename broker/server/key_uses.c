#include "broker/server/key_uses.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/credentials.h"
#include "base/hash.h"
#include "proto/schema/identity.pb-c.h"

enum { USE_EVERY_MS = 60 * 1000, USES_PER_REPORT = 200, REPORT_REST = 2, REPORT_TIMEOUT_MS = 3000 };

struct key_use {
    struct idmap_node node; /* by the hash of the key that has signed */
    char id[ACCESS_KEY_ID_BYTES];
    const char *service;
    uint64_t used_ms;
    enum { USE_NEW, USE_SENT, USE_DONE } state;
};

void key_uses_note(struct key_uses *uses, const char *access_key, struct bytes token,
                   const char *service, uint64_t cluster_ms)
{
    uint64_t hash = hash_name(bytes_of_string(access_key));
    struct key_use *use = (struct key_use *)idmap_find(&uses->keys, hash);
    if (use != NULL && cluster_ms < use->used_ms + USE_EVERY_MS) {
        return;
    }
    if (use == NULL) {
        use = calloc(1, sizeof(*use));
        if (use == NULL) {
            return;
        }
        use->node.key = hash;
        idmap_insert(&uses->keys, &use->node);
    }
    /* A user's temporary credentials end with the key that they were derived from, so they count
     * for it. Those of a role depend on no key. */
    struct session_token temporary;
    bool is_derived = token.size > 0 && session_token_parse(token, &temporary) == STATUS_OK;
    (void)snprintf(use->id, sizeof(use->id), "%.32s", is_derived ? temporary.owner : access_key);
    use->service = service;
    use->used_ms = cluster_ms;
    use->state = token.size == 0 || is_derived ? USE_NEW : USE_DONE;
}

static void settle_uses(struct key_uses *uses, bool is_stored)
{
    IDMAP_FOR_EACH (node, &uses->keys) {
        struct key_use *use = (struct key_use *)node;
        if (use->state == USE_SENT) {
            use->state = is_stored ? USE_DONE : USE_NEW;
        }
    }
}

static void on_uses_reply(struct session_request *request, const struct session_reply *reply)
{
    struct key_uses *uses = CONTAINER_OF(request, struct key_uses, request);
    uses->is_asked = false;
    settle_uses(uses, reply->status == STATUS_OK);
}

void key_uses_run(struct key_uses *uses, struct session *controller, uint64_t cluster_ms)
{
    if (uses->is_asked || uses->rest > 0) {
        uses->rest -= uses->rest > 0;
        return;
    }
    Weir__KeyUses__Use items[USES_PER_REPORT], *list[USES_PER_REPORT];
    Weir__KeyUses message = WEIR__KEY_USES__INIT;
    message.uses = list;
    IDMAP_FOR_EACH (node, &uses->keys) {
        struct key_use *use = (struct key_use *)node;
        if (use->state == USE_DONE && cluster_ms >= use->used_ms + USE_EVERY_MS) {
            idmap_remove(&uses->keys, node);
            free(use);
        } else if (use->state == USE_NEW && controller != NULL &&
                   message.n_uses < USES_PER_REPORT) {
            Weir__KeyUses__Use *item = &items[message.n_uses];
            list[message.n_uses++] = item;
            weir__key_uses__use__init(item);
            item->id = use->id;
            item->used_ms = use->used_ms;
            item->service = (char *)(uintptr_t)use->service; /* protobuf-c has no const */
            use->state = USE_SENT;
        }
    }
    if (message.n_uses == 0) {
        return;
    }
    uses->rest = REPORT_REST;
    uses->is_asked = true;
    if (session_call(controller, RPC_KEY_USES, (struct session_payload){.body = &message.base},
                     REPORT_TIMEOUT_MS, &uses->request, on_uses_reply) != STATUS_OK) {
        uses->is_asked = false;
        settle_uses(uses, false);
    }
}

void key_uses_release(struct key_uses *uses)
{
    idmap_free_nodes(&uses->keys);
}
