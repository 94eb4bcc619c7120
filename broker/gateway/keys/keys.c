#include "broker/gateway/keys/keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "base/check.h"
#include "broker/gateway/keys/sessions.h"
#include "lib/aws/role_token.h"

enum { DAY_MS = 24 * 60 * 60 * 1000, PRINCIPAL_MAX = 64, ID_MAX = 32 };

struct signing_day {
    char date[SIGV4_DATE_BYTES];
    uint8_t key[SIGNING_SERVICES][SIGV4_KEY_BYTES];
    bool known[SIGNING_SERVICES];
};

struct signing_key {
    char id[ID_MAX + 1], principal[PRINCIPAL_MAX + 1];
    uint32_t day_count;
    struct signing_day day[KEYS_DAYS];
    bool has_verifier;
    struct scram_verifier verifier;
};

struct keys {
    bool taken; /* the controllers have answered, with keys or that there are none */
    uint64_t version;
    uint32_t count;
    struct signing_key *key; /* by id */
    char dates[KEYS_DAYS][SIGV4_DATE_BYTES];
    uint32_t date_count; /* that were asked for */
    struct token_key token[KEYS_TOKENS_MAX];
    struct token_keys tokens;
    struct sessions *sessions; /* of roles */
};

struct keys *keys_new(void)
{
    struct keys *keys = calloc(1, sizeof(struct keys));
    if (keys != NULL && (keys->sessions = sessions_new()) == NULL) {
        free(keys);
        keys = NULL;
    }
    return keys;
}

static void wipe_keys(struct signing_key *key, uint32_t count)
{
    if (key != NULL) {
        OPENSSL_cleanse(key, count * sizeof(*key));
        free(key);
    }
}

void keys_free(struct keys *keys)
{
    if (keys != NULL) {
        wipe_keys(keys->key, keys->count);
        sessions_free(keys->sessions);
        OPENSSL_cleanse(keys, sizeof(*keys));
        free(keys);
    }
}

void keys_dates(uint64_t wall_ms, char out[KEYS_DAYS][SIGV4_DATE_BYTES])
{
    for (uint64_t d = 0; d < KEYS_DAYS; d++) {
        sigv4_date(wall_ms + d * DAY_MS - DAY_MS, out[d]);
    }
}

static int compare_id(const void *id, const void *key)
{
    return strcmp(id, ((const struct signing_key *)key)->id);
}

static struct signing_key *find(const struct keys *keys, const char *access_key)
{
    return keys->count == 0
               ? NULL
               : bsearch(access_key, keys->key, keys->count, sizeof(*keys->key), compare_id);
}

/* ---- taking ---- */

NODISCARD static bool take_day(struct signing_day *to, const Weir__SigningKeys__Day *from)
{
    if (from->key.len != SIGV4_KEY_BYTES || strlen(from->date) != SIGV4_DATE_BYTES - 1) {
        return false;
    }
    memcpy(to->date, from->date, SIGV4_DATE_BYTES);
    memcpy(to->key[SIGNING_KINESIS], from->key.data, SIGV4_KEY_BYTES);
    to->known[SIGNING_KINESIS] = true;
    for (size_t i = 0; i < from->n_others; i++) {
        const Weir__SigningKeys__Other *other = from->others[i];
        enum signing_service service = signing_service_of(other->service);
        if (other->key.len != SIGV4_KEY_BYTES) {
            return false;
        }
        if (service < SIGNING_SERVICES) {
            memcpy(to->key[service], other->key.data, SIGV4_KEY_BYTES);
            to->known[service] = true;
        }
    }
    return true;
}

NODISCARD static bool take_key(struct signing_key *to, const Weir__SigningKeys__Key *from)
{
    if (strlen(from->id) > ID_MAX || strlen(from->principal) > PRINCIPAL_MAX ||
        from->n_days > KEYS_DAYS) {
        return false;
    }
    memcpy(to->id, from->id, strlen(from->id));
    memcpy(to->principal, from->principal, strlen(from->principal));
    for (size_t d = 0; d < from->n_days; d++) {
        if (!take_day(&to->day[d], from->days[d])) {
            return false;
        }
    }
    to->day_count = (uint32_t)from->n_days;
    return true;
}

static bool tokens_are_good(const Weir__SigningKeys *reply)
{
    bool good = reply->n_tokens <= KEYS_TOKENS_MAX;
    for (size_t i = 0; good && i < reply->n_tokens; i++) {
        good = reply->tokens[i]->key.len == TOKEN_KEY_BYTES;
    }
    return good;
}

static void take_tokens(struct keys *keys, const Weir__SigningKeys *reply)
{
    for (size_t i = 0; i < reply->n_tokens; i++) {
        keys->token[i].id = reply->tokens[i]->id;
        memcpy(keys->token[i].bytes, reply->tokens[i]->key.data, TOKEN_KEY_BYTES);
    }
    keys->tokens = (struct token_keys){.keys = keys->token, .count = (uint32_t)reply->n_tokens};
}

/* Every key has all the days that were asked for. Without keys the next answer tells them. */
static void take_dates(struct keys *keys)
{
    keys->date_count = keys->count == 0 ? 0 : keys->key[0].day_count;
    for (uint32_t d = 0; d < keys->date_count; d++) {
        memcpy(keys->dates[d], keys->key[0].day[d].date, SIGV4_DATE_BYTES);
    }
}

/* An ID never gets another secret. */
static void keep_verifier(struct signing_key *to, const struct signing_key *before)
{
    if (before != NULL) {
        to->has_verifier = before->has_verifier;
        to->verifier = before->verifier;
    }
}

enum status keys_take(struct keys *keys, const Weir__SigningKeys *reply)
{
    if (reply->n_keys > KEYS_MAX || !tokens_are_good(reply)) {
        return STATUS_INVALID;
    }
    uint32_t count = (uint32_t)reply->n_keys;
    struct signing_key *key = calloc(count + 1, sizeof(*key));
    if (key == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (!take_key(&key[i], reply->keys[i]) ||
            (i > 0 && strcmp(key[i - 1].id, key[i].id) >= 0)) {
            wipe_keys(key, count);
            return STATUS_INVALID;
        }
        keep_verifier(&key[i], find(keys, key[i].id));
    }
    if (sessions_take(keys->sessions, reply) != STATUS_OK) {
        wipe_keys(key, count);
        return STATUS_INVALID;
    }
    wipe_keys(keys->key, keys->count);
    keys->key = key;
    keys->count = count;
    keys->version = reply->version;
    keys->taken = true;
    take_tokens(keys, reply);
    take_dates(keys);
    return STATUS_OK;
}

void keys_take_none(struct keys *keys)
{
    keys->taken = true;
}

/* ---- asking ---- */

static bool has_date(const struct keys *keys, const char *date)
{
    for (uint32_t d = 0; d < keys->date_count; d++) {
        if (strcmp(keys->dates[d], date) == 0) {
            return true;
        }
    }
    return false;
}

bool keys_lack_services(const struct keys *keys)
{
    bool lacks = false;
    for (int i = 0; keys->count > 0 && keys->key[0].day_count > 0 && i < SIGNING_SERVICES; i++) {
        lacks = lacks || !keys->key[0].day[0].known[i];
    }
    return lacks;
}

uint64_t keys_version(const struct keys *keys)
{
    return keys->version;
}

bool keys_are_due(const struct keys *keys, uint64_t version, uint64_t wall_ms)
{
    if (!keys->taken || keys->version != version || keys->tokens.count == 0) {
        return true;
    }
    char dates[KEYS_DAYS][SIGV4_DATE_BYTES];
    keys_dates(wall_ms, dates);
    bool due = false;
    for (uint32_t d = 0; d < KEYS_DAYS && !due; d++) {
        due = keys->count > 0 && !has_date(keys, dates[d]);
    }
    return due;
}

/* ---- looking up ---- */

/* NULL: that day has not been fetched, or not for this service. */
static const uint8_t *key_of_day(const struct signing_key *key, enum signing_service service,
                                 const char *date)
{
    for (uint32_t d = 0; d < key->day_count; d++) {
        if (strcmp(key->day[d].date, date) == 0) {
            return key->day[d].known[service] ? key->day[d].key[service] : NULL;
        }
    }
    return NULL;
}

enum sigv4_key keys_signing_key(const struct keys *keys, enum signing_service service,
                                const char *access_key, const char *date,
                                uint8_t out_key[SIGV4_KEY_BYTES],
                                char out_principal[SIGV4_PRINCIPAL_BYTES])
{
    const struct signing_key *found = find(keys, access_key);
    if (found == NULL) {
        return keys->taken ? SIGV4_KEY_UNKNOWN : SIGV4_KEY_UNAVAILABLE;
    }
    const uint8_t *key = key_of_day(found, service, date);
    if (key == NULL) {
        return SIGV4_KEY_UNAVAILABLE;
    }
    memcpy(out_key, key, SIGV4_KEY_BYTES);
    size_t size = strnlen(found->principal, SIGV4_PRINCIPAL_BYTES - 1);
    *(char *)mempcpy(out_principal, found->principal, size) = '\0';
    return SIGV4_KEY_FOUND;
}

enum sigv4_key keys_session_key(const struct keys *keys, const struct session_scope *scope,
                                uint8_t out_key[SIGV4_KEY_BYTES],
                                char out_principal[SIGV4_PRINCIPAL_BYTES])
{
    if (role_token_is(scope->token)) {
        return sessions_key(keys->sessions, scope, out_key, out_principal);
    }
    struct session_token token;
    char secret[TEMPORARY_SECRET_BYTES], principal[SIGV4_PRINCIPAL_BYTES];
    uint8_t key[SIGV4_KEY_BYTES];
    if (session_token_parse(scope->token, &token) != STATUS_OK ||
        strcmp(token.access_key, scope->access_key) != 0) {
        return SIGV4_KEY_UNKNOWN;
    }
    if (token.expires_s <= scope->now_ms / 1000) {
        return SIGV4_KEY_EXPIRED;
    }
    /* Of other days no broker has keys, whoever the owner is: the answer must not depend on it. */
    char days[KEYS_DAYS][SIGV4_DATE_BYTES];
    keys_dates(scope->now_ms, days);
    if (strcmp(token.date, days[0]) < 0) {
        return SIGV4_KEY_EXPIRED;
    }
    if (strcmp(token.date, days[KEYS_DAYS - 1]) > 0) {
        return SIGV4_KEY_UNKNOWN;
    }
    enum sigv4_key found =
        keys_signing_key(keys, SIGNING_KINESIS, token.owner, token.date, key, principal);
    if (found != SIGV4_KEY_FOUND) {
        return found;
    }
    enum status status = session_secret(key, scope->token, secret);
    if (status == STATUS_OK) {
        status = signing_key_derive(bytes_of(secret, TEMPORARY_SECRET_BYTES - 1), scope->date,
                                    scope->region, signing_services[scope->service], out_key);
    }
    OPENSSL_cleanse(key, sizeof(key));
    OPENSSL_cleanse(secret, sizeof(secret));
    if (status != STATUS_OK) {
        return SIGV4_KEY_UNAVAILABLE;
    }
    memcpy(out_principal, principal, SIGV4_PRINCIPAL_BYTES);
    return SIGV4_KEY_FOUND;
}

/* ---- SCRAM ---- */

void keys_take_verifiers(struct keys *keys, const Weir__Verifiers *reply)
{
    for (size_t i = 0; i < reply->n_verifiers; i++) {
        const Weir__Verifiers__Verifier *from = reply->verifiers[i];
        struct signing_key *key = find(keys, from->id);
        if (key != NULL && from->stored_key.len == SCRAM_KEY_BYTES &&
            from->server_key.len == SCRAM_KEY_BYTES) {
            memcpy(key->verifier.stored_key, from->stored_key.data, SCRAM_KEY_BYTES);
            memcpy(key->verifier.server_key, from->server_key.data, SCRAM_KEY_BYTES);
            key->has_verifier = true;
        }
    }
}

size_t keys_without_verifier(const struct keys *keys, const char **out_ids, size_t most)
{
    size_t count = 0;
    for (uint32_t i = 0; i < keys->count; i++) {
        if (!keys->key[i].has_verifier && count++ < most) {
            out_ids[count - 1] = keys->key[i].id;
        }
    }
    return count;
}

enum sigv4_key keys_verifier(const struct keys *keys, const char *access_key,
                             struct scram_verifier *out, char out_principal[SIGV4_PRINCIPAL_BYTES])
{
    const struct signing_key *found = find(keys, access_key);
    if (found == NULL || !found->has_verifier) {
        return found == NULL && keys->taken ? SIGV4_KEY_UNKNOWN : SIGV4_KEY_UNAVAILABLE;
    }
    *out = found->verifier;
    (void)snprintf(out_principal, SIGV4_PRINCIPAL_BYTES, "%s", found->principal);
    return SIGV4_KEY_FOUND;
}

const struct token_keys *keys_tokens(const struct keys *keys)
{
    return keys->tokens.count == 0 ? NULL : &keys->tokens;
}
