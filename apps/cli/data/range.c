#include "apps/cli/data/range.h"

/* A place by its sequence number says of which shard it is. */
NODISCARD static enum status take_shard(uint32_t shard, uint32_t *out_shard, bool *out_one_shard,
                                        struct error *error)
{
    if (*out_one_shard && shard != *out_shard) {
        return error_set(error, STATUS_INVALID, "the sequence number belongs to shard %u, not %u",
                         *out_shard, shard);
    }
    *out_shard = shard;
    *out_one_shard = true;
    return STATUS_OK;
}

NODISCARD static enum status check_until(const struct range_places *places, struct error *error)
{
    const struct read_place *from = &places->from, *until = &places->until;
    if (until->from == WEIR_AT_TIMESTAMP) {
        return from->from == WEIR_AT_TIMESTAMP && from->timestamp_ms >= until->timestamp_ms
                   ? error_set(error, STATUS_INVALID, "--until is not after the starting position")
                   : STATUS_OK;
    }
    /* LATEST is all that is there now: that is where a get ends anyway. */
    return until->from == WEIR_LATEST || until->from == WEIR_AT_SEQUENCE_NUMBER
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "--until must be a time, or the sequence number of the last record");
}

NODISCARD static enum status take_places(const struct program *program, struct range_places *out,
                                         uint32_t *out_shard, bool *out_one_shard,
                                         struct error *error)
{
    const char *from = program->from != NULL ? program->from : "trim-horizon";
    const char *until = program->until != NULL ? program->until : "latest";
    uint32_t shard;
    if (place_read_in_shard(from, program->from_what, &out->from, error) != STATUS_OK ||
        place_read_in_shard(until, program->until_what, &out->until, error) != STATUS_OK ||
        check_until(out, error) != STATUS_OK ||
        (out->from.sequence_number != NULL &&
         take_shard(out->from.position.shard, out_shard, out_one_shard, error) != STATUS_OK) ||
        (out->until.sequence_number != NULL &&
         take_shard(out->until.position.shard, out_shard, out_one_shard, error) != STATUS_OK)) {
        return STATUS_INVALID;
    }
    if (program->shard == NULL) {
        return !*out_one_shard && (out->from.is_offset || out->until.is_offset)
                   ? error_set(error, STATUS_INVALID,
                               "an offset is a place in one shard: name it with --shard")
                   : STATUS_OK;
    }
    if (weir_shard_parse(program->shard, &shard) != WEIR_OK) {
        return error_set(error, STATUS_INVALID,
                         "'%.60s' is not a shard: shardId-000000000000, or its number",
                         program->shard);
    }
    return take_shard(shard, out_shard, out_one_shard, error);
}

static bool locate_in_range(const struct program *program, const char *stream, uint32_t shard,
                            struct read_place *place, struct place_in_shard *room,
                            struct weir_error *error)
{
    return (!place->is_offset && !place->is_in_aggregate && place->bare_number == 0) ||
           place_locate(program->client, stream, shard, program->timeout_ms, place, room, error) ==
               WEIR_OK;
}

int range_read(const struct program *program, const char *stream, struct range_room *room,
               struct weir_reader_options *options, uint32_t *out_shard, bool *out_one_shard)
{
    struct range_places places;
    struct error bad;
    struct weir_error error;
    if (take_places(program, &places, out_shard, out_one_shard, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    if (*out_one_shard &&
        (!locate_in_range(program, stream, *out_shard, &places.from, &room->from, &error) ||
         !locate_in_range(program, stream, *out_shard, &places.until, &room->until, &error))) {
        return program_error(program, &error);
    }
    room->places = places;
    options->from = places.from.from;
    options->timestamp_ms = places.from.timestamp_ms;
    options->sequence_number = places.from.sequence_number;
    options->until_ms = places.until.timestamp_ms;
    options->until_sequence_number = places.until.sequence_number;
    return EXIT_CODE_OK;
}

bool range_excludes(const struct range_room *room, const struct weir_read_record *record)
{
    const struct read_place *from = &room->places.from, *until = &room->places.until;
    return record->aggregated &&
           ((from->is_in_aggregate && record->position.offset == from->position.offset &&
             record->sub_sequence < from->user_record) ||
            (until->is_in_aggregate && record->position.offset == until->position.offset &&
             record->sub_sequence > until->user_record));
}
