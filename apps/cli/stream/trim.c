/* `stream trim`: what Kafka's DeleteRecords does. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/program.h"
#include "client/admin/trim.h"

struct trim_wish {
    const char *stream;
    uint64_t offset; /* UINT64_MAX: all records */
    uint64_t partition;
    bool has_partition;
};

NODISCARD static enum status read_trim_wish(const struct args *args, const char *offset,
                                            struct trim_wish *out, struct error *error)
{
    const char *partition = args_given(args, "--partition", 0);
    out->has_partition = partition != NULL;
    out->offset = UINT64_MAX;
    enum status status = strcmp(offset, "all") == 0
                             ? STATUS_OK
                             : args_number(offset, "OFFSET", 0, INT64_MAX, &out->offset, error);
    return status == STATUS_OK && partition != NULL
               ? args_number(partition, "--partition", 0, INT32_MAX, &out->partition, error)
               : status;
}

static bool confirm_trim(struct program *program, const struct trim_wish *wish)
{
    char which[64] = "all records", where[64] = "every partition";
    if (wish->offset != UINT64_MAX) {
        (void)snprintf(which, sizeof(which), "the records below offset %llu",
                       (unsigned long long)wish->offset);
    }
    if (wish->has_partition || wish->offset != UINT64_MAX) {
        (void)snprintf(where, sizeof(where), "partition %llu", (unsigned long long)wish->partition);
    }
    return program_confirm(program, "Permanently delete %s in %s of topic %s?", which, where,
                           wish->stream);
}

/* People see each partition as soon as it is done, also if a later one fails. */
static enum weir_status trim_partitions(const struct program *program, const struct trim_wish *wish,
                                        uint32_t end, struct json *json, struct weir_error *error)
{
    for (uint32_t partition = (uint32_t)wish->partition; partition < end; partition++) {
        struct admin_trim trim = {.partition = partition, .offset = wish->offset};
        enum weir_status status =
            admin_trim(program->client, wish->stream, &trim, program->timeout_ms, error);
        if (status != WEIR_OK) {
            return status;
        }
        if (!program->json) {
            (void)printf("partition %u begins at offset %llu\n", partition,
                         (unsigned long long)trim.first_offset);
            continue;
        }
        json_object_begin(json, NULL);
        json_number(json, "partition", partition);
        json_number(json, "first_offset", trim.first_offset);
        json_object_end(json);
    }
    return WEIR_OK;
}

int run_stream_trim(struct program *program, const char *const *words)
{
    struct trim_wish wish = {.stream = words[0]};
    struct error bad;
    if (read_trim_wish(&program->args, words[1], &wish, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    struct weir_error error;
    struct admin_trim nothing = {.partition =
                                     (uint32_t)wish.partition}; /* it tells what would fail */
    if (admin_trim(program->client, wish.stream, &nothing, program->timeout_ms, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    if (wish.offset != UINT64_MAX && !wish.has_partition && nothing.partition_count > 1) {
        return program_fail(
            program, WEIR_INVALID,
            "topic %s has %u partitions, each with its own offsets: give --partition", wish.stream,
            nothing.partition_count);
    }
    if (!confirm_trim(program, &wish)) {
        return EXIT_CODE_FAILED;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "stream", wish.stream);
    json_array_begin(&json, "partitions");
    uint32_t end = wish.has_partition ? nothing.partition + 1 : nothing.partition_count;
    enum weir_status status = trim_partitions(program, &wish, end, &json, &error);
    json_array_end(&json);
    json_object_end(&json);
    if (status == WEIR_OK && program->json) {
        return program_print_json(program, &json);
    }
    json_release(&json);
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(program, &error);
}
