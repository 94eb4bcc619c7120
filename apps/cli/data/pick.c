#include "apps/cli/data/pick.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/text.h"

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

enum status pick_open(struct pick *pick, const char *key, const char *pattern, const char *format,
                      struct error *error)
{
    *pick = (struct pick){.key = key, .format = format};
    if (format != NULL && check_format(format, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (pattern != NULL) {
        int code = regcomp(&pick->pattern, pattern, REG_EXTENDED | REG_NOSUB);
        if (code != 0) {
            char why[100];
            (void)regerror(code, &pick->pattern, why, sizeof(why));
            return error_set(error, STATUS_INVALID,
                             "--match: '%.60s' is not a regular expression: %s", pattern, why);
        }
        pick->has_pattern = true;
    }
    return STATUS_OK;
}

void pick_close(struct pick *pick)
{
    if (pick->has_pattern) {
        regfree(&pick->pattern);
        pick->has_pattern = false;
    }
}

bool pick_wants(const struct pick *pick, const struct weir_read_record *record)
{
    if (pick->key != NULL && (strlen(pick->key) != record->key_size ||
                              memcmp(pick->key, record->key, record->key_size) != 0)) {
        return false;
    }
    if (!pick->has_pattern) {
        return true;
    }
    regmatch_t all = {.rm_eo = (regoff_t)record->data_size}; /* data may have zero bytes */
    const char *data = record->data == NULL ? "" : (const char *)record->data;
    /* REG_STARTEND needs no terminator, but the sanitizers' regexec() reads up to one. */
    char *copy = calloc(1, record->data_size + 1);
    bool matches =
        regexec(&pick->pattern, copy == NULL ? data : memcpy(copy, data, record->data_size), 1,
                &all, REG_STARTEND) == 0;
    free(copy);
    return matches;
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
