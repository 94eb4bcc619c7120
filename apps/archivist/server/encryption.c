/* Encrypts what a lane puts into the store, and decrypts what it gets (A90 to A94). */
#include "apps/archivist/server/worker.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "proto/schema/archive_rules.h"

void encryption_take_keys(struct worker *worker, const Weir__ArchiveSyncReply *reply)
{
    static const Weir__ArchiveKeys none = WEIR__ARCHIVE_KEYS__INIT;
    const Weir__ArchiveKeys *in = reply->keys != NULL ? reply->keys : &none;
    struct encryption *own = &worker->encryption;
    *own = (struct encryption){.current = in->current};
    own->refuses_clear = archive_is_encrypted(reply->settings) && !reply->settings->was_clear;
    worker->view.is_encrypted = in->encrypts;
    for (size_t i = 0; i < in->n_keys; i++) {
        const ProtobufCBinaryData *value = &in->keys[i]->value;
        struct cipher_key key = {.id = in->keys[i]->id};
        memcpy(key.secret, value->data, min_u64(value->len, sizeof(key.secret)));
        status_ignore(cipher_keys_add(worker->keys, &key), "the next sync brings it again");
        explicit_bzero(&key, sizeof(key));
        explicit_bzero(value->data, value->len);
        if (i < in->derived && own->shared_count < CIPHER_SHARED_MAX) {
            own->shared[own->shared_count++] = in->keys[i]->id;
        }
    }
}

static struct encryption encryption_of(const struct lane *lane, bool *out_encrypts)
{
    worker_lock(lane->worker);
    const struct encryption copy = lane->worker->encryption;
    *out_encrypts = lane->worker->view.is_encrypted || lane->follows_encrypted;
    worker_unlock(lane->worker);
    return copy;
}

enum status encryption_put(struct lane *lane, const char *name, struct object *object,
                           struct error *error)
{
    AUTO(buf_release) struct buf stored = {0};
    struct cipher_keys *keys = lane->worker->keys;
    bool encrypts = false;
    const struct encryption with = encryption_of(lane, &encrypts);
    enum archive_cipher cipher = archive_name_cipher(name);
    enum status status = STATUS_OK;
    if (cipher == ARCHIVE_ENCRYPTED) {
        status = cipher_encrypt(keys, with.current, name, object->body, &stored, error);
        object->body = buf_bytes(&stored);
    } else if (cipher == ARCHIVE_SHARED && encrypts) {
        status = cipher_encrypt_shared(keys, with.shared, with.shared_count, name, object->body,
                                       &stored, error);
        object->body = buf_bytes(&stored);
    }
    return status == STATUS_OK ? objects_put(lane->objects, &lane->location.target, object, error)
                               : status;
}

struct objects_range encryption_range(const char *name, struct objects_range plain)
{
    enum archive_cipher cipher = archive_name_cipher(name);
    if (cipher == ARCHIVE_SHARED) {
        return (struct objects_range){0, cipher_shared_bytes_max(ARCHIVE_CLAIM_BYTES_MAX)};
    }
    const struct cipher_range stored =
        cipher_stored_range((struct cipher_range){plain.from, plain.size});
    return cipher == ARCHIVE_ENCRYPTED ? (struct objects_range){stored.from, stored.size} : plain;
}

/* A claim in plaintext counts, since it is signed. One that is damaged or cannot be opened is empty,
 * and so is reported as one that no key confirms. */
static enum status open_shared(struct lane *lane, const char *name, struct objects_range range,
                               struct buf *data, size_t at, struct error *error)
{
    AUTO(buf_release) struct buf opened = {0};
    struct bytes whole = bytes_of(data->data + at, data->size - at);
    enum status status = STATUS_OK;
    if (cipher_is_shared(whole)) {
        status = cipher_decrypt_shared(lane->worker->keys, name, whole, &opened, error);
        whole = buf_bytes(&opened);
    }
    size_t size = min_u64(whole.size - min_u64(whole.size, range.from), range.size);
    if (size > 0) {
        memmove(data->data + at, whole.data + range.from, size);
    }
    data->size = at + size;
    return status;
}

enum status encryption_open(struct lane *lane, const char *name, struct objects_range plain,
                            struct buf *data, size_t at, struct error *error)
{
    enum archive_cipher cipher = archive_name_cipher(name);
    enum status status = STATUS_OK;
    if (cipher == ARCHIVE_ENCRYPTED) {
        status = cipher_decrypt(lane->worker->keys, name,
                                (struct cipher_range){plain.from, plain.size}, data, at, error);
    } else if (cipher == ARCHIVE_SHARED && data->size > at) {
        status = open_shared(lane, name, plain, data, at, error);
    }
    return status == STATUS_CORRUPT ? STATUS_OK : status;
}
