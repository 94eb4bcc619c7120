#include "broker/cluster/controllers/rights.h"

#include <stdlib.h>

#include "base/list.h"
#include "base/trace.h"

enum { RETRY_MS = 500, BEHIND_MS = 10, TIMEOUT_MS = 3000 };

static void drop_parts(struct rights_fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++) {
        weir__rights_rows__free_unpacked(fetch->parts[i], NULL);
    }
    fetch->part_count = 0;
}

static enum status keep_part(struct rights_fetch *fetch, struct bytes body)
{
    if (fetch->part_count == fetch->part_capacity) {
        size_t capacity = 2 * fetch->part_capacity + 4;
        Weir__RightsRows **parts = realloc(fetch->parts, capacity * sizeof(*parts));
        if (parts == NULL) {
            return STATUS_NO_MEMORY;
        }
        fetch->parts = parts;
        fetch->part_capacity = capacity;
    }
    Weir__RightsRows *part = weir__rights_rows__unpack(NULL, body.size, body.data);
    if (part == NULL) {
        return STATUS_INVALID;
    }
    fetch->parts[fetch->part_count++] = part;
    return STATUS_OK;
}

static void done(struct session_request *request, const struct session_reply *reply)
{
    struct rights_fetch *fetch = CONTAINER_OF(request, struct rights_fetch, request);
    enum status status = reply->status == STATUS_OK ? keep_part(fetch, reply->body) : reply->status;
    if (reply->more && status == STATUS_OK) {
        return;
    }
    if (reply->more) {
        session_cancel(&fetch->request); /* which comes here again */
        return;
    }
    fetch->asking = false;
    if (status == STATUS_OK) {
        status = cluster_view_write(&fetch->writer,
                                    (struct view_update){VIEW_RIGHTS, .rights = fetch->parts,
                                                         .rights_count = fetch->part_count});
    }
    drop_parts(fetch);
    fetch->not_before_ms = net_now_ms(fetch->loop) + (status == STATUS_OK ? BEHIND_MS : RETRY_MS);
    if (status == STATUS_OK) {
        fetch->keys_known = fetch->keys_asked;
        fetch->is_told = false;
        fetch->taken(fetch);
    } else if (!fetch->is_told) {
        trace(TRACE_WARNING, "rights", "users and policies cannot be fetched: %s",
              reply->status != STATUS_OK ? reply->error.text : status_text(status));
        fetch->is_told = true;
    }
}

/* Controllers of earlier releases send no keys, so their upgrade counts as a change. */
static uint64_t key_rows_version(const Weir__ClusterSettings *settings)
{
    return settings->rights_version == 0 ? 0 : settings->ring_version + settings->command_version;
}

void rights_fetch_look(struct rights_fetch *fetch, struct session *session)
{
    if (route_version(fetch->route) != 0 && route_settings(fetch->route)->rights_version == 0 &&
        rights_version(fetch->rights) != 0) {
        status_ignore(cluster_view_write(&fetch->writer, (struct view_update){.kind = VIEW_RIGHTS}),
                      "only a row can fail");
    }
    uint64_t known = rights_version(fetch->rights);
    if (fetch->asking || session == NULL || route_version(fetch->route) == 0 ||
        (route_settings(fetch->route)->rights_version == known &&
         key_rows_version(route_settings(fetch->route)) == fetch->keys_known) ||
        net_now_ms(fetch->loop) < fetch->not_before_ms) {
        return;
    }
    Weir__GetRights message = WEIR__GET_RIGHTS__INIT;
    message.version = known;
    fetch->keys_asked = key_rows_version(route_settings(fetch->route));
    message.with_keys = fetch->keys_asked != fetch->keys_known;
    if (session_call(session, RPC_GET_RIGHTS, (struct session_payload){.body = &message.base},
                     TIMEOUT_MS, &fetch->request, done) == STATUS_OK) {
        fetch->asking = true;
    }
}

void rights_fetch_release(struct rights_fetch *fetch)
{
    drop_parts(fetch);
    free(fetch->parts);
    fetch->parts = NULL;
}
