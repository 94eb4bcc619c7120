#include "apps/cli/data/range.h"

#include "apps/cli/common/place.h"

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

NODISCARD static enum status take_from(struct weir_reader_options *options,
                                       const struct program *program, uint32_t *out_shard,
                                       bool *out_one_shard, struct error *error)
{
    const char *word = program->from;
    struct read_place place;
    enum status status =
        place_read(word != NULL ? word : "trim-horizon", program->from_what, &place, error);
    if (status != STATUS_OK) {
        return status;
    }
    options->from = place.from;
    options->timestamp_ms = place.timestamp_ms;
    options->sequence_number = place.sequence_number;
    return place.sequence_number == NULL
               ? STATUS_OK
               : take_shard(place.position.shard, out_shard, out_one_shard, error);
}

NODISCARD static enum status take_until(struct weir_reader_options *options,
                                        const struct program *program, uint32_t *out_shard,
                                        bool *out_one_shard, struct error *error)
{
    struct read_place place;
    if (program->until == NULL) {
        return STATUS_OK;
    }
    enum status status = place_read(program->until, program->until_what, &place, error);
    if (status != STATUS_OK || place.from == WEIR_LATEST) {
        return status; /* all that is there now: that is where a get ends */
    }
    if (place.from == WEIR_AT_TIMESTAMP) {
        options->until_ms = place.timestamp_ms;
        return options->from == WEIR_AT_TIMESTAMP && options->timestamp_ms >= place.timestamp_ms
                   ? error_set(error, STATUS_INVALID, "--until is not after the starting position")
                   : STATUS_OK;
    }
    if (place.from != WEIR_AT_SEQUENCE_NUMBER) {
        return error_set(error, STATUS_INVALID,
                         "--until must be a time, or the sequence number of the last record");
    }
    options->until_sequence_number = place.sequence_number;
    return take_shard(place.position.shard, out_shard, out_one_shard, error);
}

enum status range_read(const struct program *program, struct weir_reader_options *options,
                       uint32_t *out_shard, bool *out_one_shard, struct error *error)
{
    enum status status = take_from(options, program, out_shard, out_one_shard, error);
    if (status == STATUS_OK) {
        status = take_until(options, program, out_shard, out_one_shard, error);
    }
    if (status == STATUS_OK && program->shard != NULL) {
        uint32_t shard;
        if (weir_shard_parse(program->shard, &shard) != WEIR_OK) {
            return error_set(error, STATUS_INVALID,
                             "'%.60s' is not a shard: shardId-000000000000, or its number",
                             program->shard);
        }
        status = take_shard(shard, out_shard, out_one_shard, error);
    }
    return status;
}
