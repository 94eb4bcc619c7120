/* TZif files: a head with counts, then the same once more with 64-bit times, then a rule in words
 * for all that follows the last transition:
 *
 *     "TZif" version 15 reserved
 *     u32 isutcnt, isstdcnt, leapcnt, timecnt, typecnt, charcnt        all big-endian
 *     timecnt times · timecnt types · typecnt (i32 offset, u8 isdst, u8 abbreviation) · charcnt text
 *     leapcnt (time, i32) · isstdcnt · isutcnt
 */
#include "lib/delivery/name/zone.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/delivery/name/zone_rule.h"

enum { HEAD_BYTES = 44, TYPE_BYTES = 6, TIMES_MAX = 10000 };

struct type {
    int32_t offset_s;
    uint8_t text; /* where its abbreviation begins */
};

struct zone {
    char name[ZONE_NAME_BYTES];
    uint32_t time_count, type_count;
    int64_t *times;
    uint8_t *types_at; /* of each time */
    struct type types[256];
    char text[256];
    struct zone_rule rule; /* behind the last time */
};

static uint32_t big_u32(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static int64_t big_i64(const uint8_t *at)
{
    return (int64_t)((uint64_t)big_u32(at) << 32 | big_u32(at + 4));
}

struct head {
    uint32_t isut, isstd, leap, time, type, text;
};

static bool read_head(struct reader *in, struct head *out, uint8_t *out_version)
{
    struct bytes head = reader_take(in, HEAD_BYTES);
    if (in->failed || memcmp(head.data, "TZif", 4) != 0) {
        return false;
    }
    const uint8_t *counts = head.data + 20;
    *out = (struct head){.isut = big_u32(counts),
                         .isstd = big_u32(counts + 4),
                         .leap = big_u32(counts + 8),
                         .time = big_u32(counts + 12),
                         .type = big_u32(counts + 16),
                         .text = big_u32(counts + 20)};
    *out_version = head.data[4];
    return out->time <= TIMES_MAX && out->type >= 1 && out->type <= 256 && out->text <= 256 &&
           out->leap <= TIMES_MAX && out->isut <= 256 && out->isstd <= 256;
}

/* Everything behind the head, when times take `width` bytes. */
static size_t body_size(const struct head *head, size_t width)
{
    return head->time * (width + 1) + head->type * TYPE_BYTES + head->text +
           head->leap * (width + 4) + head->isstd + head->isut;
}

static bool take_types(struct zone *zone, const struct head *head, struct reader *in)
{
    struct bytes types = reader_take(in, (size_t)head->type * TYPE_BYTES);
    struct bytes text = reader_take(in, head->text);
    if (in->failed || text.size == 0 || text.data[text.size - 1] != '\0') {
        return false;
    }
    memcpy(zone->text, text.data, text.size);
    for (uint32_t i = 0; i < head->type; i++) {
        const uint8_t *at = types.data + (size_t)i * TYPE_BYTES;
        zone->types[i] = (struct type){.offset_s = (int32_t)big_u32(at), .text = at[5]};
        if (at[5] >= text.size || abs(zone->types[i].offset_s) > 26 * 3600) {
            return false;
        }
    }
    return true;
}

static bool take_times(struct zone *zone, const struct head *head, struct reader *in)
{
    struct bytes times = reader_take(in, (size_t)head->time * 8);
    struct bytes types_at = reader_take(in, head->time);
    for (uint32_t i = 0; !in->failed && i < head->time; i++) {
        zone->times[i] = big_i64(times.data + (size_t)i * 8);
        zone->types_at[i] = types_at.data[i];
        if (types_at.data[i] >= head->type || (i > 0 && zone->times[i] <= zone->times[i - 1])) {
            return false;
        }
    }
    return !in->failed;
}

/* The line at the end of the file: "\nCET-1CEST,M3.5.0,M10.5.0/3\n", or an empty one. */
static bool take_rule(struct zone *zone, struct reader *in)
{
    char text[128];
    if (in->rest.size < 2 || in->rest.size >= sizeof(text) || in->rest.data[0] != '\n' ||
        in->rest.data[in->rest.size - 1] != '\n') {
        return false;
    }
    memcpy(text, in->rest.data + 1, in->rest.size - 2);
    text[in->rest.size - 2] = '\0';
    return text[0] == '\0' || zone_rule_parse(text, &zone->rule);
}

static enum status parse(struct zone *zone, struct bytes file)
{
    struct reader in = reader_of(file);
    struct head head;
    uint8_t version = 0;
    if (!read_head(&in, &head, &version) || version < '2') {
        return STATUS_INVALID;
    }
    (void)reader_take(&in, body_size(&head, 4));
    if (!read_head(&in, &head, &version)) {
        return STATUS_INVALID;
    }
    zone->time_count = head.time;
    zone->type_count = head.type;
    zone->times = calloc((size_t)head.time + 1, sizeof(*zone->times));
    zone->types_at = calloc((size_t)head.time + 1, 1);
    if (zone->times == NULL || zone->types_at == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (!take_times(zone, &head, &in) || !take_types(zone, &head, &in)) {
        return STATUS_INVALID;
    }
    (void)reader_take(&in, head.leap * 12 + (size_t)head.isstd + head.isut);
    return !in.failed && take_rule(zone, &in) ? STATUS_OK : STATUS_INVALID;
}

bool zone_name_is_good(const char *name)
{
    size_t length = strlen(name);
    if (length == 0 || length >= ZONE_NAME_BYTES || name[0] == '/' || strstr(name, "..") != NULL) {
        return false;
    }
    for (const char *at = name; *at != '\0'; at++) {
        if (isalnum((unsigned char)*at) == 0 && strchr("/_-+", *at) == NULL) {
            return false;
        }
    }
    return true;
}

enum status zone_parse(const char *name, struct bytes file, struct zone **out)
{
    struct zone *zone = calloc(1, sizeof(*zone));
    if (zone == NULL) {
        return STATUS_NO_MEMORY;
    }
    (void)snprintf(zone->name, sizeof(zone->name), "%s", name);
    enum status status = parse(zone, file);
    if (status == STATUS_OK) {
        *out = zone;
    } else {
        zone_free(zone);
    }
    return status;
}

struct zone *zone_utc(void)
{
    struct zone *zone = calloc(1, sizeof(*zone));
    if (zone != NULL) {
        (void)snprintf(zone->name, sizeof(zone->name), "UTC");
        (void)snprintf(zone->text, sizeof(zone->text), "UTC");
        zone->type_count = 1;
    }
    return zone;
}

void zone_free(struct zone *zone)
{
    if (zone != NULL) {
        free(zone->times);
        free(zone->types_at);
        free(zone);
    }
}

const char *zone_name(const struct zone *zone)
{
    return zone->name;
}

void zone_find(const struct zone *zone, int64_t unix_s, struct zone_at *out)
{
    uint32_t low = 0, high = zone->time_count; /* times below `low` are not after it */
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (zone->times[middle] <= unix_s) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low == zone->time_count && zone->rule.there) {
        zone_rule_find(&zone->rule, unix_s, out);
        return;
    }
    const struct type *type = &zone->types[low == 0 ? 0 : zone->types_at[low - 1]];
    out->offset_s = type->offset_s;
    (void)snprintf(out->abbreviation, sizeof(out->abbreviation), "%s", zone->text + type->text);
}
