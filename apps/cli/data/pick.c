#include "apps/cli/data/pick.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "lib/record/where.h"

static const char fields[] = "kvsptTn%", escapes[] = "ntr0\\", escaped[] = "\n\t\r\0\\";

static enum status check_format(const char *format, struct error *error)
{
    for (const char *at = format; *at != '\0'; at++) {
        const char *known = *at == '%' ? fields : *at == '\\' ? escapes : NULL;
        if (known == NULL) {
            continue;
        }
        if (at[1] == '\0' || strchr(known, at[1]) == NULL) {
            return error_set(
                error, STATUS_INVALID,
                "--format: '%.2s' is none of %%k (key), %%v (data), %%s (sequence "
                "number), %%p (shard), %%t (time), %%T (Unix milliseconds), %%n (bytes), "
                "%%%%, \\n, \\t, \\r, \\0 and \\\\",
                at);
        }
        at++;
    }
    return STATUS_OK;
}

enum status pick_open(struct pick *pick, const struct program *program, struct error *error)
{
    const char *pattern = program->match, *format = program->format;
    const char *where = args_given(&program->args, "--where", 0);
    *pick = (struct pick){.key = program->key, .format = format};
    if (format != NULL && check_format(format, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    struct error why;
    enum status status =
        pattern == NULL
            ? STATUS_OK
            : record_search_compile(&pick->search, bytes_of_string(pattern), SEARCH_THOROUGH, &why);
    if (status != STATUS_OK) {
        return error_set(error, status, "--match '%.60s': %s", pattern, why.text);
    }
    if (where != NULL) {
        status = where_parse(bytes_of_string(where), &pick->arena, &pick->search.condition, error);
    }
    if (status != STATUS_OK) {
        pick_close(pick);
    }
    return status;
}

void pick_close(struct pick *pick)
{
    record_search_release(&pick->search);
    arena_release(&pick->arena);
}

bool pick_wants(const struct program *program, struct pick *pick,
                const struct weir_read_record *record, int *code)
{
    if (pick->key != NULL && (strlen(pick->key) != record->key_size ||
                              memcmp(pick->key, record->key, record->key_size) != 0)) {
        return false;
    }
    enum status status =
        record_search_test(&pick->search, bytes_of(record->data, record->data_size));
    if (status == STATUS_LIMIT) {
        *code = program_fail(
            program, WEIR_LIMIT,
            "--match: the expression backtracks too much on %zu bytes of data; simplify its repetitions",
            record->data_size);
    }
    return status == STATUS_OK;
}

static enum status add_field(char field, const char *shard, const struct weir_read_record *record,
                             struct buf *out)
{
    char text[WEIR_SEQUENCE_NUMBER_BYTES + TEXT_TIME_BYTES] = "%";
    switch (field) {
    case 'k':
        return buf_append(out, record->key, record->key_size);
    case 'v':
        return buf_append(out, record->data, record->data_size);
    case 'p':
        return buf_append(out, shard, strlen(shard));
    case 's':
        weir_sequence_number(&record->position, text);
        break;
    case 't':
        text_time(record->position.arrival_ms, text);
        break;
    case 'T':
        (void)snprintf(text, sizeof(text), "%" PRIu64, record->position.arrival_ms);
        break;
    case 'n':
        (void)snprintf(text, sizeof(text), "%zu", record->data_size);
        break;
    default:
        break;
    }
    return buf_append(out, text, strlen(text));
}

enum status pick_format(const struct pick *pick, const char *shard,
                        const struct weir_read_record *record, struct buf *out)
{
    enum status status = STATUS_OK;
    for (const char *at = pick->format; status == STATUS_OK && *at != '\0'; at++) {
        if (*at == '%') {
            status = add_field(*++at, shard, record, out);
        } else if (*at == '\\') {
            const char *escape = strchr(escapes, *++at);
            status = buf_append(out, &escaped[escape - escapes], 1);
        } else {
            status = buf_append(out, at, 1);
        }
    }
    return status;
}
