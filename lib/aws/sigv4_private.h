/* Between sigv4.c (the checks and the HMAC) and sigv4_parse.c (what the header says). */
#pragma once

#include "lib/aws/sigv4.h"

#define SIGV4_MISMATCH                                                                           \
    "The request signature we calculated does not match the signature you provided. Check your " \
    "AWS Secret Access Key and signing method. Consult the service documentation for details."

enum {
    SIGV4_HEADERS_MAX = 64,
    SIGV4_HEADER_BLOCK_MAX = 16 * 1024,
    SIGV4_AUTHORIZATION_MAX = 2 * 1024,
    SIGV4_SIGNED_MAX = 40,
    SIGV4_TIME_BYTES = 17, /* "20150830T123600Z" */
};

/* The headers that the checks ask for. Those before SIGV4_ONCE may occur only once. */
enum sigv4_slot {
    SIGV4_HOST,
    SIGV4_AUTHORITY,
    SIGV4_AUTHORIZATION,
    SIGV4_CONTENT_LENGTH,
    SIGV4_CONTENT_TYPE,
    SIGV4_DATE,
    SIGV4_AMZ_CONTENT_SHA256,
    SIGV4_AMZ_DATE,
    SIGV4_AMZ_SECURITY_TOKEN,
    SIGV4_AMZ_TARGET,
    SIGV4_ONCE,
    SIGV4_CONTENT_ENCODING = SIGV4_ONCE,
    SIGV4_SLOTS,
};

/* A request's head, taken apart; everything borrowed from it. */
struct sigv4_parts {
    const struct sigv4_header *known[SIGV4_SLOTS]; /* NULL: there is none */
    struct sigv4_parameters {
        struct bytes credential, signed_headers, signature;
    } parameters;                                         /* of the Authorization header */
    struct bytes access_key, date, region, service, term; /* of the credential */
    struct bytes names[SIGV4_SIGNED_MAX];                 /* of the signed headers */
    const struct sigv4_header *named[SIGV4_SIGNED_MAX];   /* the first header of each */
    uint32_t name_count;
    uint8_t signature_bytes[SIGV4_SIGNATURE_BYTES];
};

struct sigv4_time {
    uint64_t unix_ms;
    char text[SIGV4_TIME_BYTES];
};

/* Adds to the `known` headers what the Authorization header says, and gives the time that the request
 * says it was signed at. INVALID with *error filled. */
NODISCARD enum status sigv4_parse(struct sigv4_parts *parts, struct arena *arena,
                                  struct sigv4_time *out_time, struct api_error *error);

/* The scope and the signature of a request with a canonical query. The time is not checked. */
NODISCARD enum status sigv4_check_parts(const struct sigv4_request *request,
                                        const struct sigv4_parts *parts,
                                        const struct sigv4_time *when,
                                        const struct sigv4_rules *rules, struct arena *arena,
                                        struct sigv4_result *out, struct api_error *error);

/* A query as it is signed, in the arena. INVALID: no form, or a name twice; NO_MEMORY. */
NODISCARD enum status sigv4_query(struct bytes query, struct arena *arena, struct bytes *out);

/* "20150830T123600Z". */
void sigv4_time_text(uint64_t unix_ms, char out[SIGV4_TIME_BYTES]);
