/* One HTTP request and its answer, as all targets that speak HTTP need them. */
#pragma once

#include <curl/curl.h>

#include "lib/delivery/spec/target.h"

/* A zeroed struct with what is asked is ready; exchange_release() it. */
struct exchange {
    const char *method; /* "POST" */
    const char *url;
    struct bytes body;
    uint32_t limit_ms; /* for all of it; 0: as long as something moves */
    size_t answer_max; /* 0: 1 MiB */
    struct curl_slist *headers;
    struct buf answer;
    unsigned runs;                    /* how often it was sent */
    char signed_by[TARGET_KEY_BYTES]; /* an access key; "": it is not signed */
    long code;
    bool is_too_large; /* the response exceeds answer_max */
    /* It was refused by a server whose clock differs. This thread signs by that clock from now on. */
    bool was_clock_off;
};

/* INVALID: the value has a line end; NO_MEMORY. */
NODISCARD enum status exchange_header(struct exchange *x, const char *name, const char *value);
/* Name and password, when the target has any. For a search service with a region: Signature Version
 * 4; with a secret and no name: an API key. Method, address and body are as they will be sent. */
NODISCARD enum status exchange_login(struct exchange *x, const struct target *target);

/* What is signed beside the method and the body. */
struct exchange_place {
    const char *service, *host, *path, *query; /* as they are sent */
    const char *range;                         /* the header x-amz-meta-weir; NULL: none */
    const char *sse, *kms_key;                 /* of server-side encryption; NULL or "": none */
    const char *storage_class;                 /* NULL or "": none */
    const char *md5; /* Content-MD5, which is signed in the body's place; NULL: none */
};
/* Also signs the Content-Type, which must have been added by now. INVALID, NO_MEMORY; UNAVAILABLE: the
 * worker has no credentials for it. */
NODISCARD enum status exchange_sign(struct exchange *x, const struct target *target,
                                    const struct exchange_place *place);

/* The message for a status of the three functions above. Returns `status`. */
enum status exchange_not_made(enum status status, const struct target *target, struct error *error);

/* OK: there is an answer, whatever it says. The handle has the guard's and the stop's options.
 * UNAVAILABLE, CANCELLED, NO_MEMORY with a sentence. */
NODISCARD enum status exchange_run(CURL *curl, const struct target *target, struct exchange *x,
                                   struct error *error);

/* What a code that is no success means, with the beginning of the answer: DENIED, NOT_FOUND,
 * TOO_LARGE, UNAVAILABLE, INVALID. */
NODISCARD enum status exchange_refused(const struct exchange *x, const struct target *target,
                                       struct error *error);
void exchange_release(struct exchange *x);
