/* weirctl archive skip: gives up records of a shard's archive that cannot be read. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/common/place.h"
#include "apps/cli/common/values.h"

enum { READ_MS = 30000 };

/* Reads the first record that is to stay, which also shows that it can be read. */
static int find_offset(struct program *program, const char *text,
                       struct weir_archive_skip_options *skip)
{
    struct read_place place;
    struct error bad;
    struct place_in_shard room;
    struct weir_error error;
    if (place_read_in_shard(text, NULL, &place, &bad) != STATUS_OK ||
        place.from == WEIR_TRIM_HORIZON || place.from == WEIR_LATEST) {
        return program_fail(program, WEIR_INVALID,
                            "--before needs a time or a sequence number or 'offset N', not '%.60s'",
                            text);
    }
    if ((place.is_offset || place.is_in_aggregate || place.bare_number != 0) &&
        place_locate(program->client, skip->stream, skip->shard, program->timeout_ms, &place, &room,
                     &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const struct weir_reader_options options = {.from = place.from,
                                                .sequence_number = place.sequence_number,
                                                .timestamp_ms = place.timestamp_ms,
                                                .confirm_tip = true,
                                                .uncounted = true};
    struct weir_reader *reader = NULL;
    struct weir_records *records = NULL;
    int code = EXIT_CODE_OK;
    if (weir_reader_open(program->client, skip->stream, skip->shard, &options, program->timeout_ms,
                         &reader, &error) != WEIR_OK ||
        weir_reader_get(reader, READ_MS, &records, &error) != WEIR_OK) {
        code = program_error(program, &error);
    } else if (records->count == 0 && !records->at_tip && !records->ended) {
        code =
            program_fail(program, WEIR_UNAVAILABLE, "the first record to keep cannot be read: %s",
                         records->archive_error != NULL ? records->archive_error : "timed out");
    } else {
        skip->before =
            records->count > 0 ? records->records[0].position.offset : records->next_offset;
    }
    weir_records_free(records);
    weir_reader_close(reader);
    return code;
}

static int print_result(struct program *program, bool is_dry, uint64_t records)
{
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_bool(&json, "skipped", !is_dry);
        if (is_dry) {
            json_number(&json, "records", records);
        }
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    if (is_dry) {
        (void)printf("this would give up at most %" PRIu64 " record%s\n", records,
                     records == 1 ? "" : "s");
    }
    return EXIT_CODE_OK;
}

int run_archive_skip(struct program *program, const char *const *words)
{
    struct weir_archive_skip_options skip = {.stream = words[0]};
    const char *before = args_given(&program->args, "--before", 0);
    bool is_dry = args_given(&program->args, "--dry-run", 0) != NULL;
    if (weir_shard_parse(words[1], &skip.shard) != WEIR_OK) {
        return program_fail(program, WEIR_INVALID,
                            "'%.60s' is not a shard: shardId-000000000000, or its number",
                            words[1]);
    }
    if (!program->accept_loss && !is_dry) {
        return program_fail(program, WEIR_INVALID,
                            "this gives up records (--dry-run counts them): confirm with "
                            "--accept-loss");
    }
    int code = before != NULL ? find_offset(program, before, &skip) : EXIT_CODE_OK;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (before != NULL && skip.before == 0) {
        return program_fail(program, WEIR_INVALID, "the shard has no earlier record");
    }
    struct weir_error error;
    uint64_t records = 0;
    enum weir_status status =
        is_dry
            ? weir_archive_skip_count(program->client, &skip, program->timeout_ms, &records, &error)
            : weir_archive_skip(program->client, &skip, program->timeout_ms, &error);
    return status == WEIR_OK ? print_result(program, is_dry, records)
                             : program_error(program, &error);
}
