#include "lib/delivery/name/name.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "lib/delivery/name/pattern.h"

/* In a UUID, the bytes before its version, and where their checksum is. */
enum { CHECKED_BYTES = 6, CHECKSUM_AT = UUID_BYTES - 4 };

static void origin_noise(const struct name_origin *origin, uint8_t out[PREFIX_NOISE_BYTES])
{
    uint8_t fixed[40];
    put_u64(fixed, origin->delivery);
    put_u32(fixed + 8, origin->run);
    put_u64(fixed + 12, origin->shard);
    put_u64(fixed + 20, origin->offset);
    put_u32(fixed + 28, origin->sub_sequence);
    put_u64(fixed + 32, origin->remnant << 32 | origin->part);
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(fixed, sizeof(fixed)));
    sha256_add(&hash, origin->group);
    sha256_end(&hash, out);
}

static bool has_long_part(struct bytes name)
{
    size_t length = 0;
    for (size_t i = 0; i < name.size && length <= NAME_PART_BYTES_MAX; i++) {
        length = name.data[i] == '/' ? 0 : length + 1;
    }
    return length > NAME_PART_BYTES_MAX;
}

enum status name_write(const struct name_options *options, const struct name_origin *origin,
                       const struct prefix_facts *facts, struct buf *out)
{
    uint8_t noise[PREFIX_NOISE_BYTES];
    char text[240], uuid[UUID_TEXT_BYTES];
    size_t before = out->size;
    struct prefix_facts all = *facts;
    all.noise = noise;
    all.exact = options->is_key;
    origin_noise(origin, noise);
    enum status status = prefix_write(options->prefix, &all, out);
    if (status == STATUS_OK) {
        (void)snprintf(text, sizeof(text), options->is_key ? "-" : "%s-%u-", options->delivery,
                       options->version);
        status = buf_append(out, text, strlen(text));
    }
    if (status == STATUS_OK && !options->is_key) {
        status = pattern_write(bytes_of_string("yyyy-MM-dd-HH-mm-ss-"), facts->zone,
                               facts->first_ms, out);
    }
    if (status == STATUS_OK) {
        if (options->has_checksum) {
            put_u32(noise + CHECKSUM_AT, crc32c(0, noise, CHECKED_BYTES));
        }
        uuid_write_random(noise, uuid);
        (void)snprintf(text, sizeof(text), "%s%s", uuid, options->extension);
        status = buf_append(out, text, strlen(text));
    }
    if (status == STATUS_OK) {
        struct bytes name = bytes_of(out->data + before, out->size - before);
        bool fits = name.size <= NAME_BYTES_MAX && (facts->key_count == 0 || !has_long_part(name));
        status = fits ? STATUS_OK : STATUS_TOO_LARGE;
    }
    out->size = status == STATUS_OK ? out->size : before;
    return status;
}

const char *name_time(const char *delivery, const char *name)
{
    const char *slash = strrchr(name, '/'), *base = slash == NULL ? name : slash + 1;
    size_t length = strlen(delivery);
    if (strncmp(base, delivery, length) != 0 || base[length] != '-') {
        return NULL;
    }
    const char *version = base + length + 1, *dash = version + strspn(version, "0123456789");
    bool is_ours = dash > version && *dash == '-' &&
                   strlen(dash + 1) == strlen("yyyy-MM-dd-HH-mm-ss-") + UUID_TEXT_BYTES - 1;
    return is_ours ? dash + 1 : NULL;
}

bool name_has_checksum(const char *name)
{
    uint8_t id[UUID_BYTES];
    size_t size = strlen(name), tail = UUID_TEXT_BYTES - 1;
    return size >= tail && uuid_read(name + size - tail, tail, id) &&
           get_u32(id + CHECKSUM_AT) == crc32c(0, id, CHECKED_BYTES);
}
