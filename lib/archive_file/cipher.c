#include "lib/archive_file/cipher.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/random.h"

#define CHUNK_MAGIC  "WEC"
#define SHARED_MAGIC "WECS"

enum {
    AT_MAGIC = 4,
    AT_IS_LAST = 7,
    AT_KEY_ID = 8,
    AT_NONCE = 12,
    NONCE_BYTES = 12,
    HEAD_BYTES = AT_NONCE + NONCE_BYTES,
    TAG_BYTES = CIPHER_CHUNK_OVERHEAD - HEAD_BYTES,
    STORED_CHUNK_BYTES = CIPHER_CHUNK_BYTES + CIPHER_CHUNK_OVERHEAD,
    SHARED_HEAD_BYTES = 8,
};

/* ---- keys ---- */

struct key_node {
    struct key_node *next;
    struct cipher_key key;
};

/* A node never changes or moves, so only the list's beginning needs the lock. */
struct cipher_keys {
    pthread_mutex_t lock;
    struct key_node *first;
};

struct cipher_keys *cipher_keys_new(void)
{
    struct cipher_keys *keys = calloc(1, sizeof(*keys));
    if (keys != NULL) {
        (void)pthread_mutex_init(&keys->lock, NULL);
    }
    return keys;
}

void cipher_keys_free(struct cipher_keys **keys)
{
    if (*keys == NULL) {
        return;
    }
    for (struct key_node *node = (*keys)->first, *next; node != NULL; node = next) {
        next = node->next;
        explicit_bzero(node, sizeof(*node));
        free(node);
    }
    (void)pthread_mutex_destroy(&(*keys)->lock);
    free(*keys);
    *keys = NULL;
}

static const struct cipher_key *find_key(struct cipher_keys *keys, uint32_t id)
{
    (void)pthread_mutex_lock(&keys->lock);
    const struct key_node *node = keys->first;
    (void)pthread_mutex_unlock(&keys->lock);
    while (node != NULL && node->key.id != id) {
        node = node->next;
    }
    return node != NULL ? &node->key : NULL;
}

enum status cipher_keys_add(struct cipher_keys *keys, const struct cipher_key *key)
{
    if (find_key(keys, key->id) != NULL) {
        return STATUS_OK;
    }
    struct key_node *node = malloc(sizeof(*node));
    if (node == NULL) {
        return STATUS_NO_MEMORY;
    }
    (void)pthread_mutex_lock(&keys->lock);
    *node = (struct key_node){.next = keys->first, .key = *key};
    keys->first = node;
    (void)pthread_mutex_unlock(&keys->lock);
    return STATUS_OK;
}

/* ---- chunks ---- */

/* The cipher of one object. */
struct cipher {
    EVP_CIPHER_CTX *context;
    uint32_t key_id; /* 0: it has no key yet */
};

static void cipher_release(struct cipher *cipher)
{
    EVP_CIPHER_CTX_free(cipher->context);
}

static bool hmac(const uint8_t key[CIPHER_KEY_BYTES], struct bytes of,
                 uint8_t out[CIPHER_KEY_BYTES])
{
    return HMAC(EVP_sha256(), key, CIPHER_KEY_BYTES, of.data, of.size, out, NULL) != NULL;
}

static bool cipher_begin(struct cipher *cipher, const struct cipher_key *key, const char *name,
                         bool encrypts)
{
    uint8_t own[CIPHER_KEY_BYTES];
    cipher->context = cipher->context != NULL ? cipher->context : EVP_CIPHER_CTX_new();
    cipher->key_id = key->id;
    bool is_good =
        cipher->context != NULL && hmac(key->secret, bytes_of_string(name), own) &&
        EVP_CipherInit_ex(cipher->context, EVP_aes_256_gcm(), NULL, own, NULL, encrypts) > 0;
    explicit_bzero(own, sizeof(own));
    return is_good;
}

/* In either direction, up to the tag. `in` and `out` are the same, or do not overlap. */
static bool cipher_run(struct cipher *cipher, const uint8_t *head, uint64_t number, struct bytes in,
                       uint8_t *out)
{
    uint8_t known[HEAD_BYTES - AT_MAGIC + sizeof(number)];
    int size = 0;
    memcpy(known, head + AT_MAGIC, HEAD_BYTES - AT_MAGIC);
    put_u64(known + HEAD_BYTES - AT_MAGIC, number);
    return EVP_CipherInit_ex(cipher->context, NULL, NULL, NULL, head + AT_NONCE, -1) > 0 &&
           EVP_CipherUpdate(cipher->context, NULL, &size, known, sizeof(known)) > 0 &&
           EVP_CipherUpdate(cipher->context, out, &size, in.data, (int)in.size) > 0;
}

static uint32_t checksum_of(struct bytes chunk)
{
    return crc32c(0, chunk.data + AT_MAGIC, chunk.size - AT_MAGIC);
}

static bool is_chunk(struct bytes chunk)
{
    return chunk.size > CIPHER_CHUNK_OVERHEAD &&
           memcmp(chunk.data + AT_MAGIC, CHUNK_MAGIC, strlen(CHUNK_MAGIC)) == 0;
}

static bool is_undamaged(struct bytes chunk)
{
    return is_chunk(chunk) && get_u32(chunk.data) == checksum_of(chunk);
}

static uint64_t chunks_of(uint64_t plain_bytes)
{
    return (plain_bytes + CIPHER_CHUNK_BYTES - 1) / CIPHER_CHUNK_BYTES;
}

static uint64_t stored_bytes_of(uint64_t plain_bytes)
{
    return plain_bytes + chunks_of(plain_bytes) * CIPHER_CHUNK_OVERHEAD;
}

/* ---- objects ---- */

uint64_t cipher_plain_bytes(uint64_t stored_bytes)
{
    uint64_t rest = stored_bytes % STORED_CHUNK_BYTES;
    return stored_bytes / STORED_CHUNK_BYTES * CIPHER_CHUNK_BYTES + rest -
           min_u64(rest, CIPHER_CHUNK_OVERHEAD);
}

struct cipher_range cipher_stored_range(struct cipher_range plain)
{
    const uint64_t most = UINT64_MAX / 8; /* beyond any object, and without an overflow */
    uint64_t from = min_u64(plain.from, most), first = from / CIPHER_CHUNK_BYTES;
    uint64_t count = chunks_of(from + min_u64(plain.size, most)) - first;
    return (struct cipher_range){first * STORED_CHUNK_BYTES, count * STORED_CHUNK_BYTES};
}

/* Each chunk's nonce is `seed` with the chunk's number added to its first bytes. */
static bool encrypt(const struct cipher_key *key, const char *name, const uint8_t seed[NONCE_BYTES],
                    struct bytes plain, struct buf *out)
{
    AUTO(cipher_release) struct cipher cipher = {0};
    bool is_good = buf_reserve(out, stored_bytes_of(plain.size)) == STATUS_OK &&
                   cipher_begin(&cipher, key, name, true);
    for (uint64_t number = 0, at = 0; is_good && at < plain.size; number++) {
        size_t size = min_u64(plain.size - at, CIPHER_CHUNK_BYTES);
        uint8_t *head = out->data + out->size, *tag = head + HEAD_BYTES + size;
        int none = 0;
        memcpy(head + AT_MAGIC, CHUNK_MAGIC, AT_IS_LAST - AT_MAGIC);
        head[AT_IS_LAST] = at + size == plain.size;
        put_u32(head + AT_KEY_ID, key->id);
        memcpy(head + AT_NONCE, seed, NONCE_BYTES);
        put_u64(head + AT_NONCE, get_u64(seed) + number);
        is_good =
            cipher_run(&cipher, head, number, bytes_of(plain.data + at, size), head + HEAD_BYTES) &&
            EVP_CipherFinal_ex(cipher.context, tag, &none) > 0 &&
            EVP_CIPHER_CTX_ctrl(cipher.context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) > 0;
        put_u32(head, checksum_of(bytes_of(head, size + CIPHER_CHUNK_OVERHEAD)));
        out->size += size + CIPHER_CHUNK_OVERHEAD;
        at += size;
    }
    return is_good;
}

static enum status lacks_own_key(struct error *error)
{
    return error_set(error, STATUS_UNAVAILABLE,
                     "the active controller has no key to encrypt the archive: its "
                     "cluster-key-file must be that of the other controllers");
}

enum status cipher_encrypt(struct cipher_keys *keys, uint32_t key_id, const char *name,
                           struct bytes plain, struct buf *out, struct error *error)
{
    const struct cipher_key *key = find_key(keys, key_id);
    uint8_t seed[NONCE_BYTES];
    if (key == NULL) {
        return lacks_own_key(error);
    }
    random_fill(seed, sizeof(seed));
    return encrypt(key, name, seed, plain, out)
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* In place. CORRUPT, DENIED, NO_MEMORY. */
static enum status decrypt_chunk(struct cipher *cipher, struct cipher_keys *keys, const char *name,
                                 uint64_t number, uint8_t *head, size_t stored_bytes)
{
    if (!is_chunk(bytes_of(head, stored_bytes))) {
        return STATUS_CORRUPT;
    }
    if (cipher->key_id == 0 || cipher->key_id != get_u32(head + AT_KEY_ID)) {
        const struct cipher_key *key = find_key(keys, get_u32(head + AT_KEY_ID));
        if (key == NULL) {
            return is_undamaged(bytes_of(head, stored_bytes)) ? STATUS_DENIED : STATUS_CORRUPT;
        }
        if (!cipher_begin(cipher, key, name, false)) {
            return STATUS_NO_MEMORY;
        }
    }
    size_t size = stored_bytes - CIPHER_CHUNK_OVERHEAD;
    uint8_t *text = head + HEAD_BYTES, *tag = text + size;
    int none = 0;
    return cipher_run(cipher, head, number, bytes_of(text, size), text) &&
                   EVP_CIPHER_CTX_ctrl(cipher->context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) > 0 &&
                   EVP_CipherFinal_ex(cipher->context, tag, &none) > 0
               ? STATUS_OK
               : STATUS_CORRUPT;
}

enum status cipher_decrypt(struct cipher_keys *keys, const char *name, struct cipher_range plain,
                           struct buf *data, size_t at, struct error *error)
{
    AUTO(cipher_release) struct cipher cipher = {0};
    enum status result = STATUS_OK;
    uint64_t number = plain.from / CIPHER_CHUNK_BYTES, skip = plain.from % CIPHER_CHUNK_BYTES;
    size_t end = data->size;
    data->size = at;
    for (size_t from = at; from < end; from += STORED_CHUNK_BYTES, number++, skip = 0) {
        size_t stored = min_u64(end - from, STORED_CHUNK_BYTES), size = cipher_plain_bytes(stored);
        enum status status = decrypt_chunk(&cipher, keys, name, number, data->data + from, stored);
        if (status == STATUS_DENIED || status == STATUS_NO_MEMORY) {
            data->size = at;
            return status == STATUS_NO_MEMORY
                       ? error_set(error, status, "out of memory")
                       : error_set(error, status,
                                   "the cluster-key-file lacks the key that encrypted %s", name);
        }
        size_t wanted = min_u64(size - min_u64(size, skip), plain.size - (data->size - at));
        if (status != STATUS_OK) {
            memset(data->data + data->size, 0, wanted);
            result = status;
        } else if (wanted > 0) {
            memmove(data->data + data->size, data->data + from + HEAD_BYTES + skip, wanted);
        }
        data->size += wanted;
    }
    return result;
}

bool cipher_is_whole(struct bytes stored)
{
    bool is_ended = false;
    for (size_t at = 0; at < stored.size; at += STORED_CHUNK_BYTES) {
        const struct bytes chunk =
            bytes_of(stored.data + at, min_u64(stored.size - at, STORED_CHUNK_BYTES));
        if (is_ended || !is_undamaged(chunk)) {
            return false;
        }
        is_ended = chunk.data[AT_IS_LAST] != 0;
    }
    return is_ended;
}

/* ---- objects for another site ---- */

uint64_t cipher_shared_bytes_max(uint64_t plain_bytes)
{
    return SHARED_HEAD_BYTES + CIPHER_SHARED_MAX * stored_bytes_of(plain_bytes);
}

bool cipher_is_shared(struct bytes stored)
{
    return stored.size >= SHARED_HEAD_BYTES &&
           memcmp(stored.data, SHARED_MAGIC, strlen(SHARED_MAGIC)) == 0;
}

/* Several workers may upload the same claim, so the nonce comes from the plaintext. No name is empty,
 * so the key for that is no object's. */
static bool encrypt_repeatably(const struct cipher_key *key, const char *name, struct bytes plain,
                               struct buf *out)
{
    uint8_t nonce_key[CIPHER_KEY_BYTES], seed[CIPHER_KEY_BYTES];
    bool is_good = hmac(key->secret, bytes_of_string(""), nonce_key) &&
                   hmac(nonce_key, plain, seed) && encrypt(key, name, seed, plain, out);
    explicit_bzero(nonce_key, sizeof(nonce_key));
    return is_good;
}

enum status cipher_encrypt_shared(struct cipher_keys *keys, const uint32_t *key_ids, size_t count,
                                  const char *name, struct bytes plain, struct buf *out,
                                  struct error *error)
{
    CHECK(count <= CIPHER_SHARED_MAX);
    uint8_t head[SHARED_HEAD_BYTES] = SHARED_MAGIC;
    put_u32(head + strlen(SHARED_MAGIC), (uint32_t)count);
    bool is_good = buf_append(out, head, sizeof(head)) == STATUS_OK;
    for (size_t i = 0; i < count && is_good; i++) {
        const struct cipher_key *key = find_key(keys, key_ids[i]);
        if (key == NULL) {
            return lacks_own_key(error);
        }
        is_good = encrypt_repeatably(key, name, plain, out);
    }
    return count == 0 ? lacks_own_key(error)
           : is_good  ? STATUS_OK
                      : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

enum status cipher_decrypt_shared(struct cipher_keys *keys, const char *name, struct bytes stored,
                                  struct buf *out, struct error *error)
{
    uint32_t count = cipher_is_shared(stored) ? get_u32(stored.data + strlen(SHARED_MAGIC)) : 0;
    size_t at = out->size, size = count == 0 ? 0 : (stored.size - SHARED_HEAD_BYTES) / count;
    enum status result = STATUS_CORRUPT;
    for (uint32_t i = 0; i < count && i < CIPHER_SHARED_MAX && result != STATUS_OK; i++) {
        const struct bytes copy = bytes_of(stored.data + SHARED_HEAD_BYTES + i * size, size);
        if (!cipher_is_whole(copy)) {
            continue;
        }
        result = buf_append(out, copy.data, copy.size) != STATUS_OK
                     ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                     : cipher_decrypt(keys, name, (struct cipher_range){0, size}, out, at, error);
        out->size = result == STATUS_OK ? out->size : at;
    }
    return result == STATUS_CORRUPT ? error_set(error, result, "%s is damaged", name) : result;
}
