/* What the files of the gateway share, and its services do not see. */
#pragma once

#include "broker/gateway/service.h"
#include "broker/stream/route/route.h"

enum {
    FORWARDED_SERVICES = 3, /* IAM, STS and KMS */
    GATEWAY_ENTRIES = SIGNING_SERVICES + FORWARDED_SERVICES,
};

struct operation_stats {
    uint64_t responses[3]; /* 2xx, 4xx, 5xx */
    struct histogram duration;
};

/* A service at this gateway. */
struct service_entry {
    const struct gateway_service *service; /* NULL: there is none */
    const char *scope;                     /* its name in signatures */
    enum signing_service signing;          /* SIGNING_SERVICES: the controllers verify */
    bool is_open;                          /* false: it is turned off */
    void *state;
    uint32_t operation_count;
    struct operation_stats *operations; /* and one more, for unknown ones */
};

struct gateway {
    struct gateway_options options;
    struct http_server *server; /* NULL once closed */
    struct service_entry entries[GATEWAY_ENTRIES];
    struct list requests;         /* gateway_request.node */
    struct list waiting;          /* gateway_request.waiting */
    struct list controller_calls; /* controller_call.node: those between two attempts */
    struct router router;
    struct compressor compressor;
    uint32_t forwarded; /* requests in flight at the active controller */
    bool draining, closing;
    void (*pass_on)(void *context, struct http_request *request); /* dev.h; may be NULL */
    void *pass_on_context;
};

/* The first service at or after `entry` that is turned on; NULL if there is none. */
static inline struct service_entry *open_service_from(struct gateway *g,
                                                      struct service_entry *entry)
{
    while (entry < g->entries + GATEWAY_ENTRIES && !entry->is_open) {
        entry++;
    }
    return entry < g->entries + GATEWAY_ENTRIES ? entry : NULL;
}

/* A loop whose variable is `entry`. */
#define FOR_EACH_OPEN_SERVICE(g)                                                            \
    for (struct service_entry *entry = open_service_from((g), (g)->entries); entry != NULL; \
         entry = open_service_from((g), entry + 1))

static inline bool starts_with(struct bytes text, const char *start)
{
    return text.size > 0 && text.size >= strlen(start) &&
           memcmp(text.data, start, strlen(start)) == 0;
}

static inline bool has_text(struct bytes text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* dispatch.c: the HTTP server's callback; `data` is the gateway. */
void gateway_on_request(struct http_request *http, void *data);

/* unserved.c: the service that a request is for, which is signed for `scope`. Empty: unknown. */
struct bytes service_called(const struct gateway_request *r, struct bytes scope);
void reject_unserved(struct gateway_request *r, struct bytes service);
void reject_for_any_client(struct gateway_request *r, uint16_t http_status, const char *code,
                           struct bytes text);

/* dev.c: selects the service anew. False: the request has been rejected or passed on. */
bool dev_prepare(struct gateway_request *r);
/* dev_browser.c */
bool dev_is_foreign_page(const struct gateway_request *r);
/* dev_reset.c: always false in a production cluster. */
bool dev_is_reset_request(const struct gateway_request *r);
void dev_reset_cluster(struct gateway_request *r);
/* dev_status.c: always false in a production cluster. */
bool dev_is_status_request(const struct gateway_request *r);
void dev_respond_status(struct gateway_request *r);

/* authorize.c: from r->input. */
void request_read_tags(struct gateway_request *r);

/* operation.c */
void operation_begin(struct gateway_request *r);

/* gateway.c: NULL after the last. */
const char *entry_operation_name(const struct service_entry *entry, uint32_t operation);
/* GATEWAY_NO_OPERATION, and NULL, if there is none of that name. */
uint32_t entry_operation(const struct service_entry *entry, struct bytes name);
struct service_entry *entry_find(struct gateway *gateway, struct bytes scope);

/* request.c: a new request, held once. NULL when out of memory. */
struct gateway_request *request_new(struct gateway *gateway, struct service_entry *entry,
                                    struct http_request *http);
void requests_reject_waiting(struct gateway *gateway);
void requests_free(struct gateway *gateway);

/* response.c: to a browser's OPTIONS. */
void respond_to_preflight(struct gateway_request *r);
/* Takes over `body`, which is `fault` encoded. */
void respond_with_fault(struct gateway_request *r, const struct aws_fault *fault, struct buf *body);

/* native.c, for requests with `is_native`. `fault` is NULL unless it is an error. */
void native_identify(const struct gateway_request *r, struct rights_request *by);
void native_respond(struct http_request *http, const struct aws_fault *fault,
                    const struct buf *body);

/* leader_call.c */
void leader_calls_open(struct gateway *gateway);

/* controller_call.c: fails the calls that are between two attempts. */
void controller_calls_close(struct gateway *gateway);

/* metrics.c */
void metrics_count_response(const struct gateway_request *r, uint16_t http_status);

/* forward.c */
extern const struct gateway_service forwarded_services[FORWARDED_SERVICES];
void forward_request(struct gateway_request *r);
