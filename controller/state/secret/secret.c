#include "controller/state/secret/secret.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/sha.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/random.h"
#include "base/text.h"
#include "base/trace.h"

enum {
    FORMAT = FORMAT_SEALED,
    KEY_ID_BYTES = 4,
    NONCE_BYTES = 12,
    TAG_BYTES = 16,
    LINE_BYTES = 256,
    FILE_KEYS_MAX = 10000,
};

struct ring_key {
    uint8_t id[KEY_ID_BYTES];
    uint8_t given[SECRET_KEY_BYTES]; /* the file's own key, for secret_ring_write() alone */
    uint8_t key[SECRET_KEY_BYTES];   /* derived */
    uint8_t other[SECRET_KEY_BYTES]; /* ditto: what keys for other uses are derived from */
};

struct secret_ring {
    size_t count, capacity;
    uint8_t cluster[CLUSTER_ID_BYTES];
    struct ring_key key[];
};

static size_t ring_bytes(size_t capacity)
{
    return sizeof(struct secret_ring) + capacity * sizeof(struct ring_key);
}

void secret_wipe(void *data, size_t size)
{
    OPENSSL_cleanse(data, size);
}

/* ---- the ring ---- */

/* HKDF (RFC 5869) over the file's key, for one use. */
static bool derive(const uint8_t from[SECRET_KEY_BYTES], const char *use, uint8_t *out, size_t size)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    bool done =
        context != NULL && EVP_PKEY_derive_init(context) > 0 &&
        EVP_PKEY_CTX_set_hkdf_md(context, EVP_sha256()) > 0 &&
        EVP_PKEY_CTX_set1_hkdf_key(context, from, SECRET_KEY_BYTES) > 0 &&
        EVP_PKEY_CTX_add1_hkdf_info(context, (const unsigned char *)use, (int)strlen(use)) > 0 &&
        EVP_PKEY_derive(context, out, &size) > 0;
    EVP_PKEY_CTX_free(context);
    return done;
}

static bool parse_key(const char *text, uint8_t out[SECRET_KEY_BYTES])
{
    size_t length = strcspn(text, " \t\r\n");
    if (length != (size_t)2 * SECRET_KEY_BYTES || text[length + strspn(text + length, " \t\r\n")]) {
        return false;
    }
    return hex_read(text, SECRET_KEY_BYTES, out);
}

static enum status add_key(struct secret_ring *ring, const char *path, const char *line,
                           struct error *error)
{
    uint8_t key[SECRET_KEY_BYTES];
    if (!parse_key(line, key)) {
        return error_set(error, STATUS_INVALID,
                         "%s: a line is not a key of %d hex digits (openssl rand -hex %d)", path,
                         2 * SECRET_KEY_BYTES, SECRET_KEY_BYTES);
    }
    if (ring->count == ring->capacity) {
        secret_wipe(key, sizeof(key));
        return error_set(error, STATUS_INVALID, "%s: more than %zu keys", path, ring->capacity);
    }
    struct ring_key *to = &ring->key[ring->count++];
    memcpy(to->given, key, sizeof(key));
    bool done = derive(key, "weir cluster key id", to->id, sizeof(to->id)) &&
                derive(key, "weir cluster key aes-256-gcm", to->key, sizeof(to->key)) &&
                derive(key, "weir cluster key for other uses", to->other, sizeof(to->other));
    secret_wipe(key, sizeof(key));
    return done ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

static enum status read_keys(struct secret_ring *ring, FILE *file, const char *path,
                             struct error *error)
{
    char line[LINE_BYTES];
    enum status status = STATUS_OK;
    bool first = true, begins = true, is_comment = false; /* a long line comes in pieces */
    (void)setvbuf(file, NULL, _IONBF, 0); /* no copy in a buffer that nobody wipes */
    while (status == STATUS_OK && fgets(line, sizeof(line), file) != NULL) {
        const char *text = line + (first ? utf8_mark(bytes_of(line, strlen(line))) : 0);
        is_comment = begins ? text[0] == '#' : is_comment;
        begins = strchr(line, '\n') != NULL;
        first = false;
        if (!is_comment && text[strspn(text, " \t\r\n")] != '\0') {
            status = add_key(ring, path, text, error);
        }
    }
    secret_wipe(line, sizeof(line));
    if (status == STATUS_OK && ferror(file)) {
        status = error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
    }
    if (status == STATUS_OK && ring->count == 0) {
        status = error_set(error, STATUS_INVALID, "%s: has no key", path);
    }
    return status;
}

/* Pages of its own, which neither swap nor core dumps get, where the limits allow it. */
static struct secret_ring *ring_new(const uint8_t cluster[CLUSTER_ID_BYTES], size_t capacity)
{
    struct secret_ring *ring = mmap(NULL, ring_bytes(capacity), PROT_READ | PROT_WRITE,
                                    MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (ring == MAP_FAILED) {
        return NULL;
    }
    (void)mlock(ring, ring_bytes(capacity));
    (void)madvise(ring, ring_bytes(capacity), MADV_DONTDUMP);
    ring->capacity = capacity;
    memcpy(ring->cluster, cluster, CLUSTER_ID_BYTES);
    return ring;
}

enum status secret_ring_of_key(struct bytes key, const struct secret_ring *cluster,
                               struct secret_ring **out)
{
    CHECK(key.size == SECRET_KEY_BYTES);
    struct secret_ring *ring = ring_new(cluster->cluster, 1);
    if (ring == NULL || !derive(key.data, "weir ring key id", ring->key[0].id, KEY_ID_BYTES) ||
        !derive(key.data, "weir ring key aes-256-gcm", ring->key[0].key, SECRET_KEY_BYTES)) {
        secret_ring_free(ring);
        return STATUS_NO_MEMORY;
    }
    ring->count = 1;
    *out = ring;
    return STATUS_OK;
}

enum status secret_ring_open(const char *path, const uint8_t cluster[CLUSTER_ID_BYTES],
                             struct secret_ring **out, struct error *error)
{
    if (path == NULL || path[0] == '\0') {
        *out = NULL;
        return STATUS_OK;
    }
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return error_set(error, errno == ENOENT ? STATUS_NOT_FOUND : STATUS_IO,
                         "cluster-key-file: %s: %s", path, strerror(errno));
    }
    struct stat st = {0};
    if (fstat(fileno(file), &st) == 0 && (st.st_mode & (S_IROTH | S_IWOTH | S_IWGRP)) != 0) {
        trace(TRACE_WARNING, "secret", "%s: others can read or change it; chmod 600", path);
    }
    uint64_t lines =
        S_ISREG(st.st_mode) ? (uint64_t)st.st_size / SECRET_KEY_BYTES / 2 : FILE_KEYS_MAX;
    struct secret_ring *ring = ring_new(cluster, min_u64(lines, FILE_KEYS_MAX));
    enum status status = ring == NULL ? STATUS_NO_MEMORY : read_keys(ring, file, path, error);
    (void)fclose(file);
    if (status != STATUS_OK) {
        secret_ring_free(ring);
        return status;
    }
    *out = ring;
    return STATUS_OK;
}

void secret_ring_free(struct secret_ring *ring)
{
    if (ring != NULL) {
        size_t bytes = ring_bytes(ring->capacity);
        secret_wipe(ring, bytes);
        (void)munmap(ring, bytes);
    }
}

enum status secret_ring_write(const struct secret_ring *ring, struct buf *out)
{
    enum { DIGITS = 2 * SECRET_KEY_BYTES };
    enum status status = buf_reserve(out, ring->count * (DIGITS + 1));
    for (size_t i = 0; i < ring->count && status == STATUS_OK; i++) {
        hex_write(ring->key[i].given, SECRET_KEY_BYTES, (char *)out->data + out->size);
        out->data[out->size + DIGITS] = '\n';
        out->size += DIGITS + 1;
    }
    return status;
}

enum status secret_derive(const struct secret_ring *ring, size_t at, const char *use,
                          uint32_t *out_id, uint8_t out[SECRET_KEY_BYTES])
{
    char whole[128];
    int size = snprintf(whole, sizeof(whole), "%s of ", use);
    CHECK(size > 0 && (size_t)size + (size_t)2 * CLUSTER_ID_BYTES < sizeof(whole));
    if (at >= ring->count) {
        return STATUS_NOT_FOUND;
    }
    hex_write(ring->cluster, CLUSTER_ID_BYTES, whole + size);
    const uint8_t *id = ring->key[at].id;
    *out_id = (uint32_t)id[0] << 24 | (uint32_t)id[1] << 16 | (uint32_t)id[2] << 8 | id[3];
    return derive(ring->key[at].other, whole, out, SECRET_KEY_BYTES) ? STATUS_OK : STATUS_NO_MEMORY;
}

/* ---- sealing ---- */

static void free_cipher(EVP_CIPHER_CTX **context)
{
    EVP_CIPHER_CTX_free(*context);
}

/* What the text is bound to: format and key id, cluster, purpose and name, each with its end. */
static bool add_context(EVP_CIPHER_CTX *context, bool sealing, const struct secret_ring *ring,
                        const uint8_t *head, const char *purpose, const char *name)
{
    const struct bytes parts[] = {
        bytes_of(head, 1 + KEY_ID_BYTES),
        bytes_of(ring->cluster, CLUSTER_ID_BYTES),
        bytes_of(purpose, strlen(purpose) + 1),
        bytes_of(name, strlen(name) + 1),
    };
    bool good = true;
    int size = 0;
    for (size_t i = 0; good && i < sizeof(parts) / sizeof(parts[0]); i++) {
        good = (sealing ? EVP_EncryptUpdate(context, NULL, &size, parts[i].data, (int)parts[i].size)
                        : EVP_DecryptUpdate(context, NULL, &size, parts[i].data,
                                            (int)parts[i].size)) > 0;
    }
    return good;
}

enum status secret_seal(const struct secret_ring *ring, const char *purpose, const char *name,
                        struct bytes plain, uint8_t out[SECRET_SEALED_MAX], size_t *out_size)
{
    CHECK(plain.size <= SECRET_PLAIN_MAX);
    const struct ring_key *key = &ring->key[0];
    uint8_t *nonce = out + 1 + KEY_ID_BYTES, *text = nonce + NONCE_BYTES;
    int size = 0, rest = 0;
    out[0] = FORMAT;
    memcpy(out + 1, key->id, KEY_ID_BYTES);
    random_fill(nonce, NONCE_BYTES);
    AUTO(free_cipher) EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    if (context == NULL ||
        EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), NULL, key->key, nonce) <= 0 ||
        !add_context(context, true, ring, out, purpose, name) ||
        EVP_EncryptUpdate(context, text, &size, plain.data, (int)plain.size) <= 0 ||
        EVP_EncryptFinal_ex(context, text + size, &rest) <= 0 ||
        EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, text + plain.size) <= 0) {
        return STATUS_NO_MEMORY;
    }
    *out_size = plain.size + SECRET_OVERHEAD;
    return STATUS_OK;
}

static const struct ring_key *find_key(const struct secret_ring *ring, const uint8_t *id)
{
    for (size_t i = 0; i < ring->count; i++) {
        if (memcmp(ring->key[i].id, id, KEY_ID_BYTES) == 0) {
            return &ring->key[i];
        }
    }
    return NULL;
}

bool secret_has_former_keys(const struct secret_ring *ring)
{
    return ring->count > 1;
}

bool secret_needs_former_key(const struct secret_ring *ring, struct bytes sealed)
{
    const struct ring_key *key =
        sealed.size < SECRET_OVERHEAD ? NULL : find_key(ring, sealed.data + 1);
    return key != NULL && key != &ring->key[0];
}

enum status secret_open(const struct secret_ring *ring, const char *purpose, const char *name,
                        struct bytes sealed, uint8_t out[SECRET_PLAIN_MAX], size_t *out_size)
{
    if (sealed.size < SECRET_OVERHEAD || sealed.size > SECRET_SEALED_MAX ||
        sealed.data[0] != FORMAT) {
        return STATUS_CORRUPT;
    }
    const struct ring_key *key = find_key(ring, sealed.data + 1);
    if (key == NULL) {
        return STATUS_NOT_FOUND;
    }
    const uint8_t *nonce = sealed.data + 1 + KEY_ID_BYTES, *text = nonce + NONCE_BYTES;
    size_t length = sealed.size - SECRET_OVERHEAD;
    uint8_t tag[TAG_BYTES], plain[SECRET_PLAIN_MAX];
    int size = 0, rest = 0;
    memcpy(tag, text + length, TAG_BYTES);
    AUTO(free_cipher) EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool good = context != NULL &&
                EVP_DecryptInit_ex(context, EVP_aes_256_gcm(), NULL, key->key, nonce) > 0 &&
                add_context(context, false, ring, sealed.data, purpose, name) &&
                EVP_DecryptUpdate(context, plain, &size, text, (int)length) > 0 &&
                EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) > 0 &&
                EVP_DecryptFinal_ex(context, plain + size, &rest) > 0;
    if (good) {
        memcpy(out, plain, length);
        *out_size = length;
    }
    secret_wipe(plain, sizeof(plain));
    return good ? STATUS_OK : STATUS_CORRUPT;
}

/* ---- access keys ---- */

void secret_access_key(char out_id[SECRET_ACCESS_KEY_TEXT + 1],
                       char out_secret[SECRET_ACCESS_SECRET_TEXT + 1])
{
    static const char base32[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    static const char prefix[] = "WEIR";
    uint8_t random[SECRET_ACCESS_KEY_TEXT + SECRET_ACCESS_SECRET_TEXT];
    random_fill(random, sizeof(random));
    for (size_t i = 0; i < SECRET_ACCESS_KEY_TEXT; i++) {
        out_id[i] = i < 4 ? prefix[i] : base32[random[i] & 31];
    }
    for (size_t i = 0; i < SECRET_ACCESS_SECRET_TEXT; i++) {
        out_secret[i] = base64[random[SECRET_ACCESS_KEY_TEXT + i] & 63];
    }
    out_id[SECRET_ACCESS_KEY_TEXT] = out_secret[SECRET_ACCESS_SECRET_TEXT] = '\0';
    secret_wipe(random, sizeof(random));
}
