/* Gives a state to one controller, active or not, over a connection of its own (SITE_STAGE). */
#include <stdio.h>

#include "apps/archivist/server/standby.h"
#include "base/minmax.h"
#include "base/random.h"

enum {
    STAGE_PIECE_BYTES = 1024 * 1024,
    STAGE_CALL_MS = 10000,
    STAGE_CHECKED_BYTES_PER_MS = 5000, /* at least, after the last piece */
};

/* On the client's loop, until the waiter is woken. */
struct transfer {
    struct net_mail mail;
    struct worker *worker;
    uint32_t controller;
    struct bytes state;
    Weir__SiteStage piece;
    struct session *session;
    struct session_request request;
    struct waiter waiter;
    bool is_answered; /* `error` is the result */
    char *release;
    struct error error;
};

static void transfer_end(struct transfer *t, enum status status, const char *text)
{
    if (!t->is_answered && status != STATUS_OK) {
        (void)error_set(&t->error, status, "controller-%u: %s", t->controller, text);
    }
    t->is_answered = true;
}

static void transfer_send(struct transfer *t);

static void transfer_replied(struct session_request *request, const struct session_reply *reply)
{
    struct transfer *t = CONTAINER_OF(request, struct transfer, request);
    if (reply->status == STATUS_OK && !t->piece.is_last && !worker_is_stopping(t->worker)) {
        t->piece.offset += t->piece.data.len;
        transfer_send(t);
        return;
    }
    if (reply->status != STATUS_OK) {
        transfer_end(t, reply->status, reply->error.text);
    } else if (!t->piece.is_last) {
        transfer_end(t, STATUS_CANCELLED, "the worker is stopping");
    } else {
        Weir__SiteStaged *staged =
            weir__site_staged__unpack(NULL, reply->body.size, reply->body.data);
        (void)snprintf(t->release, STANDBY_RELEASE_BYTES, "%s",
                       staged != NULL ? staged->release : "");
        weir__site_staged__free_unpacked(staged, NULL);
        transfer_end(t, STATUS_OK, "");
    }
    session_close(t->session, STATUS_CLOSING, "answered");
}

static void transfer_send(struct transfer *t)
{
    Weir__SiteStage *piece = &t->piece;
    piece->data.len = min_u64(t->state.size - piece->offset, STAGE_PIECE_BYTES);
    piece->data.data =
        piece->data.len == 0 ? NULL : (uint8_t *)(uintptr_t)t->state.data + piece->offset;
    piece->is_last = piece->offset + piece->data.len == t->state.size;
    uint64_t check_ms = piece->is_last ? t->state.size / STAGE_CHECKED_BYTES_PER_MS : 0;
    enum status status =
        session_call(t->session, RPC_SITE_STAGE, (struct session_payload){.body = &piece->base},
                     (uint32_t)(STAGE_CALL_MS + check_ms), &t->request, transfer_replied);
    if (status != STATUS_OK) {
        transfer_end(t, status, status_text(status));
        session_close(t->session, STATUS_CLOSING, "it cannot be asked");
    }
}

static void transfer_opened(struct session *session)
{
    transfer_send(session_data(session));
}

static void transfer_called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "workers serve no controllers");
}

static void transfer_closed(struct session *session, const struct error *why)
{
    struct transfer *t = session_data(session);
    transfer_end(t, STATUS_UNAVAILABLE, why->text);
    waiter_wake(&t->waiter, NULL, NULL);
}

static void transfer_begin(struct net_mail *mail)
{
    static const struct session_handlers handlers = {
        .opened = transfer_opened, .called = transfer_called, .closed = transfer_closed};
    struct transfer *t = CONTAINER_OF(mail, struct transfer, mail);
    struct weir_client *client = t->worker->client;
    const struct route *metadata = cluster_metadata(client->cluster);
    const struct session_options options = {
        .loop = client->loop, .tls = client->tls, .handlers = &handlers, .data = t};
    for (uint32_t i = 0; i < route_controller_count(metadata) && t->session == NULL; i++) {
        const struct route_controller *row = route_controller_at(metadata, i);
        if (row->id == t->controller) {
            t->session = session_dial(&options, row->host, row->port, RPC_ROLE_CONTROLLER, row->id);
        }
    }
    if (t->session == NULL) {
        transfer_end(t, STATUS_STALE, "its address is not known yet");
        waiter_wake(&t->waiter, NULL, NULL);
    }
}

enum status standby_stage(struct worker *worker, uint32_t controller, uint64_t start_id,
                          struct bytes state, char out_release[STANDBY_RELEASE_BYTES],
                          struct error *error)
{
    struct transfer t = {.worker = worker,
                         .controller = controller,
                         .state = state,
                         .piece = WEIR__SITE_STAGE__INIT,
                         .release = out_release};
    out_release[0] = '\0';
    t.piece.transfer = random_u64() | 1;
    t.piece.start_id = start_id;
    t.mail.run = transfer_begin;
    waiter_init(&t.waiter);
    net_mailbox_send(worker->client->mailbox, &t.mail);
    status_ignore((enum status)waiter_wait_begun(&t.waiter, STATUS_OK, &t.error, NULL, NULL),
                  "the result is in the transfer");
    if (t.error.status != STATUS_OK) {
        *error = t.error;
    }
    return t.error.status;
}
