/* Writes on their way to the active controller: one call is under way at a time, with all that has
 * gathered meanwhile, so calls grow with the load. After a call of several writes the next one
 * waits a little longer than the controller would let it (controller/rpc/gather.c), and gathers more.
 *
 * A write whose outcome is uncertain, because the active controller changed, is sent again as it
 * was: by its digest the controllers know it. */

#include "base/sha256.h"
#include "broker/gateway/dynamodb/private.h"

enum {
    CALL_BYTES_MAX = 900 * 1024,
    WAITING_MAX = 16384,
    CALL_EVERY_MS = 5,
};

struct pending_write {
    struct list node;
    struct call *c;
    Weir__TableRequest message;
    size_t bytes;
    write_done *done;
    uint8_t digest[32]; /* the first half counts */
    uint8_t token[32];
};

static void flush(struct tables *t);

/* ---- who wrote what ---- */

static void feed(struct sha256 *digest, struct bytes bytes)
{
    uint64_t size = bytes.size; /* so that no two lists of parts look alike */
    sha256_add(digest, bytes_of(&size, sizeof(size)));
    sha256_add(digest, bytes);
}

/* SDKs name all attempts of a call by one id. Others are known by what they sent, and from where:
 * that may be somebody else's, too, so it counts for less. */
static void sign(struct pending_write *p, struct bytes token)
{
    const struct gateway_request *r = p->c->r;
    struct bytes id = token.size > 0 ? token : gateway_invocation(r).id;
    struct sha256 digest = sha256_begin();
    feed(&digest, bytes_of_string(r->caller.access_key));
    feed(&digest, bytes_of_string(p->c->operation->name));
    feed(&digest, id.size > 0 ? id : bytes_of_string(r->http->source));
    feed(&digest, bytes_of(r->body_hash, sizeof(r->body_hash)));
    sha256_end(&digest, p->digest);
    p->message.is_weak = id.size == 0;
    p->message.digest = (ProtobufCBinaryData){.data = p->digest, .len = 16};
}

/* A ClientRequestToken holds for the whole account. Its parameters are the decoded writes, so that the
 * spelling of the request does not matter. */
static void add_client_token(struct pending_write *p, struct bytes token)
{
    uint8_t writes[32];
    struct sha256 digest = sha256_begin();
    for (size_t i = 0; i < p->message.n_writes; i++) {
        const Weir__TableWrite *w = p->message.writes[i];
        feed(&digest, bytes_of(&w->kind, sizeof(w->kind)));
        feed(&digest, bytes_of_string(w->table));
        feed(&digest, bytes_of(w->item.data, w->item.len));
        feed(&digest, bytes_of(w->condition.data, w->condition.len));
        feed(&digest, bytes_of(w->changes.data, w->changes.len));
    }
    sha256_end(&digest, writes);
    digest = sha256_begin();
    feed(&digest, token);
    sha256_end(&digest, p->token);
    memcpy(p->token + 16, writes, 16);
    p->message.token = (ProtobufCBinaryData){.data = p->token, .len = sizeof(p->token)};
}

/* ---- answers ---- */

static void answer(struct pending_write *p, enum status status, const char *text,
                   const Weir__TableAnswer *with)
{
    struct gateway_request *r = p->c->r;
    list_remove(&p->node);
    if (status != STATUS_OK) {
        p->c->why = bytes_of_string(call_text(p->c, bytes_of_string(text)));
    }
    p->done(p->c, status, with);
    gateway_release(r);
}

static void answer_all(struct list *writes, enum status status, const char *text)
{
    struct list mine;
    list_move(&mine, writes);
    while (!list_empty(&mine)) {
        answer(CONTAINER_OF(mine.next, struct pending_write, node), status, text, NULL);
    }
}

static void take_answers(struct list *flown, struct bytes body)
{
    Weir__TableAnswers *answers = weir__table_answers__unpack(NULL, body.size, body.data);
    for (size_t i = 0; answers != NULL && i < answers->n_answers && !list_empty(flown); i++) {
        answer(CONTAINER_OF(flown->next, struct pending_write, node), STATUS_OK, "",
               answers->answers[i]);
    }
    weir__table_answers__free_unpacked(answers, NULL);
    answer_all(flown, STATUS_INTERNAL, "The controllers' answer cannot be read.");
}

/* ---- calls ---- */

static void waited(struct net_timer *timer)
{
    flush(CONTAINER_OF(timer, struct tables, again));
}

/* After a call that reached no controller before the deadline of its oldest write. The writes whose
 * time is over are rejected; the others go before those that came since, in their order. */
static void put_back(struct tables *t, struct list *flown, const char *cause)
{
    uint64_t next_ms = gateway_now_ms(t->gateway) + CONTROLLER_RETRY_MS;
    struct list later;
    list_move(&later, &t->waiting);
    while (!list_empty(flown)) {
        struct pending_write *p = CONTAINER_OF(flown->next, struct pending_write, node);
        if (next_ms >= p->c->r->deadline_ms) {
            answer(p, STATUS_UNAVAILABLE, cause, NULL);
        } else {
            list_push(&t->waiting, list_pop(flown));
            t->waiting_count++;
        }
    }
    while (!list_empty(&later)) {
        list_push(&t->waiting, list_pop(&later));
    }
    if (t->closing || net_timer_start(gateway_options(t->gateway)->loop, &t->again, next_ms,
                                      waited) != STATUS_OK) {
        answer_all(&t->waiting, STATUS_UNAVAILABLE, "The broker is closing: try again.");
        t->waiting_count = 0;
    }
}

static void on_writes_reply(struct controller_call *call, enum status status, const char *text,
                            struct bytes body)
{
    struct tables *t = CONTAINER_OF(call, struct tables, call);
    struct list flown;
    t->in_flight = false;
    list_move(&flown, &t->flying);
    if (status == STATUS_OK) {
        take_answers(&flown, body);
    } else if (status == STATUS_UNAVAILABLE) {
        put_back(t, &flown, text);
        return;
    } else {
        answer_all(&flown, status, text);
    }
    if (t->in_flight || t->closing || gateway_now_ms(t->gateway) >= t->next_call_ms ||
        net_timer_start(gateway_options(t->gateway)->loop, &t->again, t->next_call_ms, waited) !=
            STATUS_OK) {
        flush(t);
    }
}

static size_t gather(struct tables *t, Weir__TableRequest *requests[WRITES_MAX])
{
    size_t count = 0, bytes = 0;
    while (!list_empty(&t->waiting) && count < WRITES_MAX) {
        struct pending_write *p = CONTAINER_OF(t->waiting.next, struct pending_write, node);
        if (count > 0 && bytes + p->bytes > CALL_BYTES_MAX) {
            break;
        }
        bytes += p->bytes;
        requests[count++] = &p->message;
        list_push(&t->flying, list_pop(&t->waiting));
        t->waiting_count--;
    }
    return count;
}

static void flush(struct tables *t)
{
    if (t->in_flight || t->closing || list_empty(&t->waiting)) {
        return;
    }
    weir__table_writes__init(&t->message);
    t->message.requests = t->requests;
    t->message.n_requests = gather(t, t->requests);
    t->next_call_ms = t->message.n_requests > 1 ? gateway_now_ms(t->gateway) + CALL_EVERY_MS : 0;
    t->call = (struct controller_call){
        .method = RPC_TABLE_WRITES, .message = &t->message.base, .done = on_writes_reply};
    t->in_flight = true;
    const struct pending_write *oldest = CONTAINER_OF(t->flying.next, struct pending_write, node);
    gateway_call_controller_until(t->gateway, &t->call, oldest->c->r->deadline_ms);
}

void writer_submit(struct call *c, Weir__TableWrite **writes, size_t count, bool all_or_nothing,
                   struct bytes token, write_done *done)
{
    struct tables *t = c->r->service_state;
    struct pending_write *p = arena_take(&c->r->arena, sizeof(*p));
    if (p == NULL || c->r->arena.failed) {
        call_fail(c, STATUS_NO_MEMORY, "The broker is out of memory.");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        capacity_add_write(c, writes[i]->table, writes[i]->item.len + writes[i]->changes.len);
    }
    p->c = c;
    p->done = done;
    weir__table_request__init(&p->message);
    p->message.writes = writes;
    p->message.n_writes = count;
    p->message.all_or_nothing = all_or_nothing;
    sign(p, token);
    if (token.size > 0) {
        add_client_token(p, token);
    }
    p->bytes = weir__table_request__get_packed_size(&p->message);
    if (!gateway_is_authorized(c->r)) {
        gateway_fail(c->r, STATUS_INTERNAL, NULL);
    } else if (p->bytes > CALL_BYTES_MAX) {
        call_fail(c, STATUS_VALIDATION,
                  "The writes of one request have at most 900 KiB together: tables of this cluster "
                  "are for leases, not for data.");
    } else if (t->closing || t->waiting_count >= WAITING_MAX) {
        call_fail(c, STATUS_UNAVAILABLE, "Too many writes wait at this broker: try again.");
    } else {
        gateway_hold(c->r);
        list_push(&t->waiting, &p->node);
        t->waiting_count++;
        if (!net_timer_is_set(&t->again)) {
            flush(t);
        }
    }
}

void writer_close(struct tables *t)
{
    t->closing = true;
    net_timer_stop(gateway_options(t->gateway)->loop, &t->again);
    answer_all(&t->waiting, STATUS_UNAVAILABLE, "The broker is closing: try again.");
}
