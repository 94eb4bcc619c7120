/* Changes of the controllers' set, and backups. */
#include <weir/controllers.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/random.h"
#include "base/sha256.h"
#include "client/admin/admin.h"
#include "proto/schema/life.pb-c.h"

enum { HASH_BYTES = 32 };

enum weir_status weir_controller_change(struct weir_client *client,
                                        const struct weir_controller_change *change,
                                        uint32_t timeout_ms, struct weir_error *error)
{
    Weir__ControllerControl message = WEIR__CONTROLLER_CONTROL__INIT;
    Weir__Address address = WEIR__ADDRESS__INIT;
    if (change->host != NULL && strlen(change->host) >= HOST_BYTES) {
        return handle_error(error, STATUS_INVALID, "the host's name is too long");
    }
    address.host = admin_text(change->host);
    address.port = change->port;
    message.action = (Weir__ControllerControl__Action)change->action;
    message.id = change->id;
    message.address = change->host == NULL ? NULL : &address;
    message.force = change->force;
    const struct admin_question question = {
        .method = RPC_CONTROLLER_CONTROL, .body = &message.base, .changes = true};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

/* ---- backups ---- */

struct fetch {
    struct weir_client *client;
    bool (*write)(const void *data, size_t size, void *context);
    void *context;
    uint32_t timeout_ms;
    uint8_t request[REQUEST_ID_BYTES];
    struct sha256 digest;
    uint64_t copy, offset, bytes, head;
    uint8_t hash[HASH_BYTES];
    struct weir_backup result;
};

static enum weir_status malformed(struct weir_error *error)
{
    return handle_error(error, STATUS_INTERNAL, "the controller's answer is malformed");
}

static enum weir_status take_piece(struct fetch *f, const Weir__Backup *piece,
                                   struct weir_error *error)
{
    if (f->offset == 0) {
        if (piece->copy == 0 || piece->hash.len != HASH_BYTES ||
            piece->bytes <= piece->head_bytes || piece->data.len < piece->head_bytes) {
            return malformed(error);
        }
        f->copy = piece->copy;
        f->bytes = piece->bytes;
        f->head = piece->head_bytes;
        memcpy(f->hash, piece->hash.data, HASH_BYTES);
        f->result = (struct weir_backup){
            .bytes = piece->bytes, .index = piece->index, .time_ms = piece->time_ms};
    }
    if (piece->copy != f->copy || piece->data.len == 0 || piece->data.len > f->bytes - f->offset) {
        return malformed(error);
    }
    size_t skip = f->offset == 0 ? (size_t)f->head : 0;
    sha256_add(&f->digest, bytes_of(piece->data.data + skip, piece->data.len - skip));
    if (!f->write(piece->data.data, piece->data.len, f->context)) {
        return handle_error(error, STATUS_CANCELLED, "the copy was not taken");
    }
    f->offset += piece->data.len;
    return WEIR_OK;
}

static void *unpack_piece(struct bytes reply)
{
    return weir__backup__unpack(NULL, reply.size, reply.data);
}

static enum weir_status fetch_piece(struct fetch *f, struct weir_error *error)
{
    Weir__GetBackup message = WEIR__GET_BACKUP__INIT;
    Weir__Backup *piece = NULL;
    message.copy = f->copy;
    message.offset = f->offset;
    const struct admin_question question = {.method = RPC_BACKUP,
                                            .body = &message.base,
                                            .changes = true,
                                            .request = f->request,
                                            .take = unpack_piece};
    enum weir_status status =
        admin_ask(f->client, &question, ADMIN_WAIT(f->timeout_ms, &piece, error));
    if (status == WEIR_OK) {
        status = take_piece(f, piece, error);
    }
    weir__backup__free_unpacked(piece, NULL);
    return status;
}

static enum weir_status check_hash(struct fetch *f, struct weir_error *error)
{
    uint8_t hash[HASH_BYTES];
    sha256_end(&f->digest, hash);
    return memcmp(hash, f->hash, HASH_BYTES) == 0
               ? WEIR_OK
               : handle_error(error, STATUS_CORRUPT, "the copy is damaged: ask for another one");
}

enum weir_status admin_backup(struct weir_client *client,
                              bool (*write)(const void *data, size_t size, void *context),
                              bool (*goes_on)(void *context), void *context, uint32_t timeout_ms,
                              struct weir_backup *out, struct weir_error *error)
{
    struct fetch f = {
        .client = client, .write = write, .context = context, .timeout_ms = timeout_ms};
    f.digest = sha256_begin();
    random_fill(f.request, sizeof(f.request));
    enum weir_status status = WEIR_OK;
    bool is_late = false;
    do {
        status = fetch_piece(&f, error);
        is_late = status == WEIR_TIMEOUT || status == WEIR_UNCERTAIN || status == WEIR_UNAVAILABLE;
    } while (status == WEIR_OK ? f.offset < f.bytes
                               : is_late && goes_on != NULL && goes_on(context));
    if (status == WEIR_OK) {
        status = check_hash(&f, error);
    }
    if (status == WEIR_OK) {
        *out = f.result;
    }
    return status;
}

enum weir_status weir_controllers_backup(
    struct weir_client *client, bool (*write)(const void *data, size_t size, void *context),
    void *context, uint32_t timeout_ms, struct weir_backup *out, struct weir_error *error)
{
    return admin_backup(client, write, NULL, context, timeout_ms, out, error);
}
