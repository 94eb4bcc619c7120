#include "lib/archive_file/state_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <zstd.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/sha256.h"

enum { PLAIN_ROOM_BYTES = 8 * 1024 * 1024 };

struct bytes state_file_database(const struct buf *state)
{
    return bytes_of(state->data + STATE_HEAD_BYTES, state->size - STATE_HEAD_BYTES);
}

/* From version 8 of the commands on, a state is one zstd frame. An earlier one begins with text, and stays as it is. */
static enum status decompress(struct buf *state, struct error *error)
{
    if (state->size < sizeof(uint32_t) || get_u32(state->data) != ZSTD_MAGICNUMBER) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf frame = *state;
    *state = (struct buf){0};
    ZSTD_DCtx *context = ZSTD_createDCtx();
    ZSTD_inBuffer in = {.src = frame.data, .size = frame.size};
    enum status status = context == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    for (size_t left = 1; status == STATUS_OK && left > 0;) {
        status = buf_reserve(state, PLAIN_ROOM_BYTES);
        if (status == STATUS_OK) {
            ZSTD_outBuffer out = {.dst = state->data + state->size, .size = PLAIN_ROOM_BYTES};
            left = ZSTD_decompressStream(context, &out, &in);
            state->size += out.pos;
            bool is_short = left > 0 && in.pos == in.size && out.pos < out.size;
            status = ZSTD_isError(left) || is_short ? STATUS_CORRUPT : STATUS_OK;
        }
    }
    (void)ZSTD_freeDCtx(context);
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}

enum status state_file_open(struct buf *state, struct error *error)
{
    enum status status = decompress(state, error);
    if (status != STATUS_OK || state->size <= STATE_HEAD_BYTES) {
        return status != STATUS_OK ? status : STATUS_CORRUPT;
    }
    uint8_t hash[SHA256_BYTES];
    char head[STATE_HEAD_BYTES + 1] = "", line[2 * SHA256_BYTES + 16] = "\nsha256 ";
    memcpy(head, state->data, STATE_HEAD_BYTES);
    sha256_of(state_file_database(state), hash);
    hex_write(hash, sizeof(hash), line + strlen(line));
    return strstr(head, line) != NULL ? STATUS_OK : STATUS_CORRUPT;
}

enum status state_file_decrypt(struct cipher_keys *keys, const char *name, struct buf *state,
                               struct error *error)
{
    enum status status =
        cipher_decrypt(keys, name, (struct cipher_range){0, state->size}, state, 0, error);
    return status == STATUS_OK ? state_file_open(state, error) : status;
}

enum status state_file_rehash(struct buf *state, struct error *error)
{
    uint8_t hash[SHA256_BYTES];
    char old[STATE_HEAD_BYTES + 1] = "", head[2 * STATE_HEAD_BYTES], hex[2 * SHA256_BYTES + 1] = "";
    memcpy(old, state->data, STATE_HEAD_BYTES);
    const char *from = strstr(old, "\nbytes "), *to = strstr(old, "\ntime ");
    if (from == NULL || to == NULL) {
        return error_set(error, STATUS_CORRUPT, "the state's head cannot be understood");
    }
    sha256_of(state_file_database(state), hash);
    hex_write(hash, sizeof(hash), hex);
    int size = snprintf(head, sizeof(head), "%.*s\nbytes %zu\nsha256 %s%s", (int)(from - old), old,
                        state_file_database(state).size, hex, to);
    memset(state->data, '\n', STATE_HEAD_BYTES);
    memcpy(state->data, head, min_u64((uint64_t)size, STATE_HEAD_BYTES));
    return STATUS_OK;
}

enum status state_file_add_cut(struct buf *state, uint64_t cut_ms, struct error *error)
{
    char line[32];
    size_t size = (size_t)snprintf(line, sizeof(line), "\ncut %" PRIu64, cut_ms);
    uint8_t *end = memmem(state->data, STATE_HEAD_BYTES - size, "\n\n", 2);
    if (end == NULL) {
        return error_set(error, STATUS_CORRUPT, "the state's head cannot be understood");
    }
    memcpy(end, line, size);
    return STATUS_OK;
}
