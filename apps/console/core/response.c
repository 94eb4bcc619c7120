#include "apps/console/core/response.h"

enum { HEADERS_MAX = 12 };

static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'";

static uint32_t list_headers(const struct response_head *head, struct http_header out[HEADERS_MAX])
{
    const char *const all[HEADERS_MAX][2] = {
        {"Content-Type", head->type},
        {"Content-Encoding", head->is_gzip ? "gzip" : NULL},
        {"Content-Disposition", head->disposition},
        {"Set-Cookie", head->cookie},
        {"Cache-Control", head->cache != NULL ? head->cache : "no-store"},
        {"Vary", "Accept-Encoding"},
        {"Content-Security-Policy", head->policy != NULL ? head->policy : policy},
        {"X-Content-Type-Options", "nosniff"},
        {"Referrer-Policy", "no-referrer"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        {"Cross-Origin-Opener-Policy", "same-origin"},
        {"X-Accel-Buffering", "no"}, /* or nginx holds events back */
    };
    uint32_t count = 0;
    for (size_t i = 0; i < HEADERS_MAX; i++) {
        if (all[i][1] != NULL) {
            out[count++] =
                (struct http_header){bytes_of_string(all[i][0]), bytes_of_string(all[i][1])};
        }
    }
    return count;
}

void respond_now(struct http_request *request, const struct response_head *head, struct buf *body)
{
    struct http_header headers[HEADERS_MAX];
    uint32_t count = list_headers(head, headers);
    http_respond(request, head->status, headers, count, body);
    buf_release(body);
}

static void flush_pieces(struct response *r)
{
    if (!r->has_begun) {
        struct http_header headers[HEADERS_MAX];
        uint32_t count = list_headers(&r->head, headers);
        http_respond_begin(r->request, r->head.status, headers, count);
        r->has_begun = true;
    }
    enum status status =
        r->pending.size > 0 ? http_stream_write(r->request, &r->pending) : STATUS_OK;
    if (status != STATUS_OK && status != STATUS_BUSY) {
        r->is_gone = r->is_aborted = true;
    }
    if (r->is_complete) {
        http_stream_end(r->request, r->is_aborted || status != STATUS_OK);
    }
}

static void on_mail(struct net_mail *mail)
{
    struct response *r = CONTAINER_OF(mail, struct response, mail);
    LOCKED(&r->lock);
    if (r->is_complete && !r->has_begun && !r->is_aborted) {
        respond_now(r->request, &r->head, &r->pending);
    } else {
        flush_pieces(r);
    }
    r->is_mailed = r->is_complete; /* nothing follows the end */
    if (r->is_complete) {
        r->request = NULL;
    }
}

static void send_mail(struct response *r)
{
    if (!r->is_mailed) {
        r->is_mailed = true;
        net_mailbox_send(r->mailbox, &r->mail);
    }
}

static void on_writable(struct http_request *request)
{
    response_write(request->data, bytes_of_string(""));
}

static void on_cancelled(struct http_request *request)
{
    ((struct response *)request->data)->is_gone = true;
}

void response_init(struct response *response, struct http_request *request,
                   struct net_mailbox *mailbox)
{
    /* Recursive: the HTTP server may report room from inside a write. */
    *response = (struct response){.request = request,
                                  .mailbox = mailbox,
                                  .mail.run = on_mail,
                                  .lock = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP};
    request->data = response;
    request->cancelled = on_cancelled;
    request->writable = on_writable;
}

void response_release(struct response *response)
{
    CHECK(response->request == NULL);
    buf_release(&response->pending);
    (void)pthread_mutex_destroy(&response->lock);
}

void response_send(struct response *response, const struct response_head *head, struct buf *body)
{
    LOCKED(&response->lock);
    response->head = *head;
    response->pending = *body;
    *body = (struct buf){0};
    response->is_complete = true;
    send_mail(response);
}

void response_begin(struct response *response, const struct response_head *head)
{
    LOCKED(&response->lock);
    response->head = *head;
    send_mail(response);
}

void response_write(struct response *response, struct bytes piece)
{
    LOCKED(&response->lock);
    if (response->is_gone || buf_append(&response->pending, piece.data, piece.size) != STATUS_OK) {
        response->is_gone = response->is_aborted = true;
    }
    send_mail(response);
}

size_t response_backlog(struct response *response)
{
    LOCKED(&response->lock);
    return response->pending.size;
}

void response_end(struct response *response, bool is_aborted)
{
    LOCKED(&response->lock);
    response->is_complete = true;
    response->is_aborted |= is_aborted;
    send_mail(response);
}
