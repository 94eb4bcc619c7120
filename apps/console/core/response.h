/* Carries a response from the threads that write it to the loop of the HTTP server. */
#pragma once

#include <stdatomic.h>

#include "apps/console/core/lock.h"
#include "lib/http/http.h"

/* Strings are borrowed until the response has ended. Those that are NULL give no header. */
struct response_head {
    uint16_t status;
    const char *type, *cookie, *disposition;
    const char *cache;  /* NULL: no-store */
    const char *policy; /* Content-Security-Policy; NULL: that of the console's page */
    bool is_gzip;
};

struct response {
    struct http_request *request; /* NULL once it is answered */
    struct net_mailbox *mailbox;
    struct net_mail mail;
    atomic_bool is_gone; /* the client is */

    pthread_mutex_t lock;
    struct response_head head;
    struct buf pending;
    bool is_mailed, has_begun, is_complete, is_aborted;
};

/* On the loop: a whole response, with the security headers. Takes over the bytes of `body`. */
void respond_now(struct http_request *request, const struct response_head *head, struct buf *body);

/* On the loop. It is released when nobody writes to it any more and its mail has run. */
void response_init(struct response *response, struct http_request *request,
                   struct net_mailbox *mailbox);
void response_release(struct response *response);

/* The rest is for any thread, and never blocks. */

/* A whole response. Takes over the bytes of `body`. */
void response_send(struct response *response, const struct response_head *head, struct buf *body);

/* A response in pieces. A writer limits its memory by looking at the backlog, in bytes. What is still in
 * the backlog at the end is lost, and the response aborted. */
void response_begin(struct response *response, const struct response_head *head);
void response_write(struct response *response, struct bytes piece);
size_t response_backlog(struct response *response);
void response_end(struct response *response, bool is_aborted);
