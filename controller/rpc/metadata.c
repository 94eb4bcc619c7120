/* GET_METADATA: one image of the metadata. */
#include <stdio.h>
#include <stdlib.h>

#include "base/stream_name.h"
#include "controller/rpc/internal.h"

/* A GET_METADATA that waits until what it reads is known to be current. */
struct read {
    struct raft_node_request request;
    struct controller *controller;
    struct session_call *call;
    char stream[STREAM_NAME_MAX + 2]; /* a longer name is that of no stream, also when cut here */
    bool wants_ledgers;
};

struct image {
    struct controller *controller;
    struct session_call *call;
    bool wants_ledgers;
};

/* The last part ends the call. */
static enum status send_image(void *context, const Weir__MetadataUpdate *update)
{
    struct session_payload payload = {.body = &update->base};
    if (update->partial) {
        return session_reply_more(context, payload);
    }
    session_reply(context, payload);
    return STATUS_OK;
}

static enum status emit_image(void *context, const Weir__MetadataUpdate *update)
{
    const struct image *image = context;
    return rights_emit(image->controller, image->call, image->wants_ledgers, update, send_image);
}

static void reply_image(struct controller *c, struct session_call *call, const char *stream,
                        bool wants_ledgers)
{
    bool inspects_ledger = stream_is_hidden(stream) && (call->caller.role == RPC_ROLE_ADMIN ||
                                                        call->caller.role == RPC_ROLE_CONSOLE ||
                                                        call->caller.role == RPC_ROLE_BROKER);
    struct image image = {c, call, wants_ledgers || inspects_ledger};
    struct watch_request request = {.stream = stream[0] == '\0' ? NULL : stream,
                                    .time_ms = net_wall_ms()};
    enum status status =
        request.stream != NULL && !inspects_ledger && !rights_see(c, call, stream, NULL)
            ? STATUS_NOT_FOUND
            : watch_emit(c->watch, &request, emit_image, &image);
    if (status == STATUS_NOT_FOUND) {
        session_reply_error(call, status, NULL, "there is no stream %.128s", stream);
    } else if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", status_text(status));
    }
}

static void finish(struct read *read, enum status status)
{
    if (status == STATUS_OK) {
        reply_image(read->controller, read->call, read->stream, read->wants_ledgers);
    } else if (status == STATUS_NOT_ACTIVE) {
        reply_not_active(read->controller, read->call);
    } else {
        session_reply_error(read->call, status, NULL, "%s", status_text(status));
    }
    free(read);
}

static void read_done(struct raft_node_request *request, enum status status)
{
    finish(CONTAINER_OF(request, struct read, request), status);
}

void handle_get_metadata(struct controller *c, struct session_call *call, Weir__GetMetadata *in)
{
    if (in->stale_ok) {
        reply_image(c, call, in->stream, in->ledgers);
        return;
    }
    if (!c->active) {
        reach_redirect(c, call);
        return;
    }
    struct read *read = calloc(1, sizeof(*read));
    if (read == NULL) {
        reply_no_memory(call);
        return;
    }
    read->controller = c;
    read->call = call;
    read->wants_ledgers = in->ledgers;
    (void)snprintf(read->stream, sizeof(read->stream), "%s", in->stream);
    enum status status = raft_node_read_barrier(c->engine->raft, &read->request, read_done);
    if (status != STATUS_OK) {
        finish(read, status);
    }
}
