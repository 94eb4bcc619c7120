#include "lib/archive_file/state_bundle.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "lib/archive_file/state_file.h"

enum { NAME_BYTES = 256 };

static bool write_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[sizeof(number)];
    put_u64(bytes, number);
    return buf_append(out, bytes, sizeof(bytes)) == STATUS_OK;
}

static bool write_part(struct buf *out, struct bytes part)
{
    return write_number(out, part.size) &&
           (part.size == 0 || buf_append(out, part.data, part.size) == STATUS_OK);
}

enum status state_bundle_write(const struct state_bundle *bundle, struct buf *out,
                               struct error *error)
{
    return buf_append(out, STATE_BUNDLE_MAGIC, strlen(STATE_BUNDLE_MAGIC)) == STATUS_OK &&
                   write_number(out, bundle->cut_ms) && write_part(out, bundle->chosen.name) &&
                   write_part(out, bundle->chosen.object) &&
                   write_part(out, bundle->consistent.name) &&
                   write_part(out, bundle->consistent.object)
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

static bool take(struct bytes *in, uint64_t size, struct bytes *out)
{
    if (size > in->size) {
        return false;
    }
    *out = bytes_of(in->data, size);
    *in = bytes_of(in->data + size, in->size - size);
    return true;
}

static bool take_part(struct bytes *in, struct bytes *out)
{
    struct bytes size;
    return take(in, sizeof(uint64_t), &size) && take(in, get_u64(size.data), out);
}

static enum status open_state(const struct stored_state *state, struct cipher_keys *keys,
                              struct buf *out, struct error *error)
{
    char name[NAME_BYTES];
    if (state->name.size >= sizeof(name) || state->object.size == 0) {
        return STATUS_CORRUPT;
    }
    (void)snprintf(name, sizeof(name), "%.*s", (int)state->name.size, state->name.data);
    return buf_append(out, state->object.data, state->object.size) != STATUS_OK
               ? error_set(error, STATUS_NO_MEMORY, "out of memory")
               : state_file_decrypt(keys, name, out, error);
}

enum status state_bundle_open(struct bytes file, struct cipher_keys *keys, struct buf *out,
                              struct error *error)
{
    AUTO(buf_release) struct buf old = {0};
    struct state_bundle in = {0};
    struct bytes magic, cut = {0};
    bool is_whole = take(&file, strlen(STATE_BUNDLE_MAGIC), &magic) &&
                    take(&file, sizeof(in.cut_ms), &cut) && take_part(&file, &in.chosen.name) &&
                    take_part(&file, &in.chosen.object) && take_part(&file, &in.consistent.name) &&
                    take_part(&file, &in.consistent.object);
    enum status status = is_whole ? open_state(&in.chosen, keys, out, error) : STATUS_CORRUPT;
    if (status == STATUS_OK && in.consistent.name.size > 0) {
        status = open_state(&in.consistent, keys, &old, error);
        status = status == STATUS_OK ? state_file_rewind(out, &old, error) : status;
    }
    if (status == STATUS_OK && get_u64(cut.data) != 0) {
        status = state_file_add_cut(out, get_u64(cut.data), error);
    }
    return status == STATUS_CORRUPT
               ? error_set(error, status,
                           "it is damaged, is of another cluster, or was altered in the store")
               : status;
}
