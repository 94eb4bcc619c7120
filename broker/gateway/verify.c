#include "broker/gateway/verify.h"

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/sha256.h"
#include "base/url.h"

enum { KEY_TRIES = 10, TRIES_AT_START = 60 };

struct lookup {
    const struct verify_source *source;
    enum signing_service service;
};

static enum sigv4_key look_up(const char *access_key, const char *date, struct bytes token,
                              uint8_t key[SIGV4_KEY_BYTES], char principal[SIGV4_PRINCIPAL_BYTES],
                              void *data)
{
    const struct lookup *lookup = data;
    return lookup->source->signing_key(lookup->service, access_key, date, token, key, principal,
                                       lookup->source->context);
}

/* Clients sign the path encoded once more. False: out of memory. */
static bool encode_path(struct sigv4_request *request, struct arena *arena)
{
    AUTO(buf_release) struct buf path = {0};
    if (url_encode(request->path, true, &path) != STATUS_OK) {
        return false;
    }
    request->path = arena_copy(arena, buf_bytes(&path));
    return !arena->failed;
}

enum status verify_request(const struct verify_source *source, const struct verify_rules *rules,
                           const struct http_request *http, struct arena *arena,
                           uint8_t body_hash[32], struct sigv4_result *out, struct api_error *error)
{
    struct sigv4_header *headers = arena_take(arena, (http->header_count + 1) * sizeof(*headers));
    struct sigv4_request request = {.method = http->method,
                                    .path = http->path,
                                    .query = http->query,
                                    .headers = headers,
                                    .header_count = http->header_count};
    if (headers == NULL || (rules->is_rest && !encode_path(&request, arena))) {
        return api_error_of_status(error, STATUS_NO_MEMORY);
    }
    sha256_of(http->body, request.body_hash);
    if (body_hash != NULL) {
        memcpy(body_hash, request.body_hash, sizeof(request.body_hash));
    }
    for (uint32_t i = 0; i < http->header_count; i++) {
        headers[i] =
            (struct sigv4_header){.name = http->headers[i].name, .value = http->headers[i].value};
    }
    struct lookup lookup = {.source = source, .service = rules->service};
    const struct sigv4_rules checks = {.region = rules->region,
                                       .service = signing_services[rules->service],
                                       .any_path = rules->any_path || rules->is_rest,
                                       .any_query = rules->any_query || rules->is_rest,
                                       .any_encoding = rules->any_encoding,
                                       .is_dev = rules->is_dev,
                                       .now_ms = source->wall_ms(source->context),
                                       .skew_ms = source->skew_ms,
                                       .lookup = look_up,
                                       .data = &lookup};
    return sigv4_verify(&request, &checks, arena, out, error);
}

bool verify_may_wait(struct verify_patience *patience)
{
    return patience->image_tries++ < TRIES_AT_START;
}

bool verify_key_may_come(struct verify_patience *patience, const struct verify_source *source,
                         const struct api_error *error)
{
    bool may = error->exception == EXCEPTION_UNRECOGNIZED_CLIENT
                   ? patience->key_tries < KEY_TRIES && source->ask_keys(source->context)
                   : error->exception == EXCEPTION_SERVICE_UNAVAILABLE &&
                         patience->key_tries < TRIES_AT_START;
    patience->key_tries += may;
    return may;
}

void request_id_make(char out[37])
{
    static _Thread_local uint8_t noise[16][UUID_BYTES]; /* one system call for 16 ids */
    static _Thread_local size_t left;
    if (left == 0) {
        left = sizeof(noise) / sizeof(*noise);
        random_fill(noise, sizeof(noise));
    }
    uuid_write_random(noise[--left], out);
}
