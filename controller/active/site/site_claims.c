/* The objects of claims. A claim says where its cluster has resumed each shard, from which
 * the replaced cluster counts what only it has (docs/internals/archive.md, A40 and A43). */
#include <openssl/crypto.h>

#include "base/minmax.h"
#include "base/sha256.h"
#include "controller/active/archive/archive.h"
#include "controller/active/site/internal.h"
#include "controller/state/secret/secret.h"
#include "proto/schema/in_arena.h"

enum {
    CLAIM_SHARDS_MAX = 40000
}; /* so that it fits into a frame; all records of the others count as lost */

#define CLAIM_KEY_USE "site claim"

/* False: the ring has no key number `at`. */
static bool claim_tag(const struct controller *c, size_t at, const Weir__FoundClaim *claim,
                      ProtobufCBinaryData content, uint8_t out[SHA256_BYTES])
{
    uint8_t key[SECRET_KEY_BYTES];
    char name[CLAIM_NAME_BYTES] = "";
    uint32_t id = 0;
    if (c->options.secrets == NULL ||
        secret_derive(c->options.secrets, at, CLAIM_KEY_USE, &id, key) != STATUS_OK) {
        return false;
    }
    claim_name((struct claim){claim->number, claim->line, claim->is_final}, name);
    const struct bytes parts[] = {bytes_of(name, strlen(name) + 1),
                                  bytes_of(content.data, content.len)};
    sha256_mac(bytes_of(key, sizeof(key)), parts, 2, out);
    secret_wipe(key, sizeof(key));
    return true;
}

/* ---- writing ---- */

/* A restore before version 8 of commands has only left a LINEAGE there, which may not be uploaded yet, or
 * have expired. */
static uint64_t claim_resumed_end(const struct archive_row *row, uint32_t generation)
{
    if (row->resumed_end != 0) {
        return row->resumed_end;
    }
    uint64_t end = row->tip.generation < generation ? row->tip.end : 0;
    for (uint32_t i = 0; row->tip.generation >= generation && i < row->range_count; i++) {
        if (row->ranges[i].kind == ARCHIVE_LINEAGE && row->ranges[i].begin > end) {
            end = row->ranges[i].begin;
        }
    }
    return end;
}

/* NULL: the arena has failed. */
static Weir__ClaimContent__Stream *claim_describe_stream(const struct controller *c,
                                                         const struct db_stream *stream,
                                                         struct arena *arena)
{
    Weir__ClaimContent__Stream *out = arena_take(arena, sizeof(*out));
    uint32_t *shards = arena_take(arena, (stream->shard_count + 1) * sizeof(*shards));
    uint64_t *ends = arena_take(arena, (stream->shard_count + 1) * sizeof(*ends));
    if (arena->failed) {
        return NULL;
    }
    weir__claim_content__stream__init(out);
    out->id = stream->id;
    out->shards = shards;
    out->ends = ends;
    for (uint32_t number = 0; number < stream->shard_count; number++) {
        struct archive_row row;
        if (db_archive_get(c->db, db_shard_id(stream->id, number), &row)) {
            shards[out->n_shards++] = number;
            ends[out->n_ends++] = site_was_handed_over(watch_settings(c->watch))
                                      ? row.frozen_end
                                      : claim_resumed_end(&row, archive_settings(c)->generation);
        }
    }
    return out;
}

static ProtobufCBinaryData claim_pack(const ProtobufCMessage *message, struct arena *arena)
{
    uint8_t *data = arena_take_bytes(arena, protobuf_c_message_get_packed_size(message) + 1);
    return (ProtobufCBinaryData){.len = data == NULL ? 0 : protobuf_c_message_pack(message, data),
                                 .data = data};
}

static ProtobufCBinaryData claim_content(const struct controller *c, struct arena *arena)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    size_t count = 0, shards = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_ARCHIVED, &count);
    Weir__ClaimContent content = WEIR__CLAIM_CONTENT__INIT;
    content.time_ms = controller_clock_ms(c);
    content.until_ms = content.time_ms + 2 * archive_watch_ms(archive);
    bool is_handed = site_was_handed_over(watch_settings(c->watch));
    content.handover = is_handed ? watch_settings(c->watch)->site->handover : NULL;
    content.successor = is_handed ? content.handover->to : content.successor;
    content.streams = arena_take(arena, (count + 1) * sizeof(Weir__ClaimContent__Stream *));
    db_reads_begin(c->db);
    for (size_t i = 0; i < count && shards < CLAIM_SHARDS_MAX && !arena->failed; i++) {
        uint64_t line = watch_attributes(c->watch, streams[i]->id)->restored_line;
        Weir__ClaimContent__Stream *stream =
            is_handed || (line != 0 && line == archive->generation_line)
                ? claim_describe_stream(c, streams[i], arena)
                : NULL;
        if (stream != NULL) {
            content.streams[content.n_streams++] = stream;
            shards += stream->n_shards + 1;
        }
    }
    db_reads_end(c->db);
    return claim_pack(&content.base, arena);
}

static Weir__FoundClaim *claim_sign(const struct controller *c, struct claim name,
                                    ProtobufCBinaryData content, struct arena *arena)
{
    uint8_t tags[SECRET_RING_MAX][SHA256_BYTES];
    ProtobufCBinaryData list[SECRET_RING_MAX];
    Weir__ClaimObject object = WEIR__CLAIM_OBJECT__INIT;
    Weir__FoundClaim *claim = arena_take(arena, sizeof(*claim));
    if (claim == NULL) {
        return NULL;
    }
    weir__found_claim__init(claim);
    claim->number = name.number;
    claim->line = name.line;
    claim->is_final = name.is_final;
    object.content = content;
    object.tags = list;
    for (size_t i = 0; i < SECRET_RING_MAX && claim_tag(c, i, claim, object.content, tags[i]);
         i++) {
        list[object.n_tags++] = (ProtobufCBinaryData){.len = SHA256_BYTES, .data = tags[i]};
    }
    claim->body = claim_pack(&object.base, arena);
    return arena->failed ? NULL : claim;
}

Weir__FoundClaim *site_write_first_claim(const struct controller *c, const Weir__SiteStart *start,
                                         struct arena *arena)
{
    Weir__ClaimContent content = WEIR__CLAIM_CONTENT__INIT;
    content.time_ms = start->asked_ms;
    content.lacks_ends = true;
    return claim_sign(c, (struct claim){start->claim_number, start->line, true},
                      claim_pack(&content.base, arena), arena);
}

Weir__FoundClaim *site_write_claim(const struct controller *c, struct arena *arena)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    if (site_was_handed_over(watch_settings(c->watch))) {
        uint64_t number = max_u64(site->highest_number, site->known_number) + 2;
        return claim_sign(c, (struct claim){number, site->handover->id, true},
                          claim_content(c, arena), arena);
    }
    if (site_is_taking_over(watch_settings(c->watch))) {
        return site_write_first_claim(c, site->began, arena);
    }
    return claim_sign(c, (struct claim){site->number, site->line, site->stage == SITE_STAGE(FINAL)},
                      claim_content(c, arena), arena);
}

/* ---- reading ---- */

Weir__ClaimContent *site_read_claim(const struct controller *c, const Weir__FoundClaim *found,
                                    struct arena *arena)
{
    const Weir__ClaimObject *object =
        weir__claim_object__unpack(IN_ARENA(arena), found->body.len, found->body.data);
    if (object == NULL || object->content.len == 0) {
        return NULL;
    }
    bool is_confirmed = c->options.secrets == NULL;
    uint8_t tag[SHA256_BYTES];
    for (size_t at = 0; at < SECRET_RING_MAX && claim_tag(c, at, found, object->content, tag);
         at++) {
        for (size_t i = 0; i < object->n_tags; i++) {
            is_confirmed |= object->tags[i].len == sizeof(tag) &&
                            CRYPTO_memcmp(object->tags[i].data, tag, sizeof(tag)) == 0;
        }
    }
    return is_confirmed ? weir__claim_content__unpack(IN_ARENA(arena), object->content.len,
                                                      object->content.data)
                        : NULL;
}
