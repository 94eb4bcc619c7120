#include "apps/cli/data/pick.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/print.h"
#include "apps/cli/common/text.h"
#include "apps/cli/data/worker.h"
#include "base/cleanup.h"
#include "lib/record/details.h"
#include "lib/record/where.h"

static const char fields[] = "kvsptTnKhcCPo%", escapes[] = "ntr0\\", escaped[] = "\n\t\r\0\\";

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
                "%%K, %%h, %%c, %%C, %%P, %%o (details), "
                "%%%%, \\n, \\t, \\r, \\0 and \\\\",
                at);
        }
        at++;
    }
    return STATUS_OK;
}

static enum status choose_output(struct pick *pick, const struct program *program,
                                 struct error *error)
{
    const struct args *args = &program->args;
    const char *registry = args_given(args, "--registry", 0);
    bool is_raw = args_given(args, "--raw", 0) != NULL;
    pick->shows_details = args_given(args, "--details", 0) != NULL;
    pick->guards_terminal = !is_raw && print_is_to_terminal();
    pick->is_json = program->json || pick->shows_details;
    bool is_plain = !pick->is_json && pick->format == NULL;
    if (pick->is_json && pick->format != NULL) {
        return error_set(error, STATUS_INVALID, "%s and --format are mutually exclusive",
                         program->json ? "--json" : "--details");
    }
    if (registry != NULL || args_given(args, "--decode", 0) != NULL) {
        pick->decoding = DECODE_AS_ASKED;
    } else if (!is_raw && is_plain && isatty(STDOUT_FILENO) != 0) {
        pick->decoding = DECODE_FOR_TERMINAL;
    } else if (args_given(args, "--where", 0) != NULL) {
        pick->decoding = DECODE_TO_MATCH;
    }
    if (is_raw && pick->decoding == DECODE_AS_ASKED) {
        return error_set(error, STATUS_INVALID,
                         "--raw cannot be combined with --decode or --registry");
    }
    pick->decoder = (struct decoder){.client = program->client,
                                     .wait_ms = program->timeout_ms,
                                     .registry_name = registry,
                                     .decodes_keys = pick->decoding == DECODE_AS_ASKED &&
                                                     (!is_plain || pick->key != NULL)};
    pick->needs_details = pick->shows_details || pick->format != NULL || pick->key != NULL ||
                          pick->decoding != DECODE_NEVER; /* a schema's ID can be in a header */
    return STATUS_OK;
}

enum status pick_open(struct pick *pick, const struct program *program, struct error *error)
{
    const char *pattern = program->match, *format = program->format;
    const char *where = args_given(&program->args, "--where", 0);
    *pick = (struct pick){.key = program->key, .format = format};
    if (choose_output(pick, program, error) != STATUS_OK ||
        (format != NULL && check_format(format, error) != STATUS_OK)) {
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
    decoder_release(&pick->decoder);
}

/* The exit code. A record that can never be decoded is shown as it is stored. One that only waits for its
 * schema might match --where, so it must not be passed over. */
static int report_problem(const struct program *program, struct pick *pick,
                          const struct shown_record *shown)
{
    char shard[WEIR_SHARD_ID_BYTES];
    bool is_fatal = shown->may_decode_later && (pick->decoding == DECODE_AS_ASKED ||
                                                args_given(&program->args, "--where", 0) != NULL);
    if (pick->has_warned && !is_fatal) {
        return EXIT_CODE_OK;
    }
    pick->has_warned = true;
    weir_shard_id(shown->stored->position.shard, shard);
    int code =
        program_fail(program, is_fatal ? WEIR_UNAVAILABLE : WEIR_INVALID,
                     "%s, offset %" PRIu64 ": %s%s", shard, shown->stored->position.offset,
                     shown->problem, is_fatal ? "" : " (further such records are not reported)");
    return is_fatal ? code : EXIT_CODE_OK;
}

bool pick_wants(const struct program *program, struct pick *pick,
                const struct weir_read_record *record, const struct weir_record_details *details,
                struct shown_record *out, int *code)
{
    *out = shown_as_stored(record, details);
    bool has_key = pick->key == NULL || shown_has_key(out, bytes_of_string(pick->key));
    if (!has_key && !pick->decoder.decodes_keys) {
        return false;
    }
    if (pick->decoding != DECODE_NEVER) {
        *out = decoder_show(&pick->decoder, record, details);
    }
    if (out->problem != NULL && !pick->leaves_problems &&
        (*code = report_problem(program, pick, out)) != EXIT_CODE_OK) {
        return false;
    }
    if (!has_key && !shown_has_key(out, bytes_of_string(pick->key))) {
        return false;
    }
    const struct bytes data = bytes_of(out->readable.data, out->readable.data_size);
    enum status status = record_search_test(&pick->search, data);
    if (status == STATUS_LIMIT) {
        *code = program_fail(
            program, WEIR_LIMIT,
            "--match: the expression backtracks too much on %zu bytes of data; simplify its repetitions",
            data.size);
    }
    if (pick->decoding == DECODE_TO_MATCH) {
        *out = shown_as_stored(record, details);
    }
    return status == STATUS_OK;
}

/* NAME=VALUE,NAME=VALUE. A null value has no equals sign. */
static enum status add_headers(const struct weir_record_details *details, struct buf *out)
{
    struct weir_header header;
    bool ok = true;
    for (size_t cursor = 0, count = 0; ok && weir_next_header(details, &cursor, &header); count++) {
        ok = (count == 0 || buf_append(out, ",", 1) == STATUS_OK) &&
             buf_append(out, header.name, header.name_size) == STATUS_OK &&
             (header.value == NULL ||
              (buf_append(out, "=", 1) == STATUS_OK &&
               buf_append(out, header.value, header.value_size) == STATUS_OK));
    }
    return ok ? STATUS_OK : STATUS_NO_MEMORY;
}

/* What the record lacks is empty. */
static enum status add_detail(char field, const struct weir_record_details *details,
                              struct buf *out)
{
    char text[WEIR_SEQUENCE_NUMBER_BYTES + TEXT_TIME_BYTES] = "";
    if (details == NULL) {
        return STATUS_OK;
    }
    if (field == 'K') {
        return details->key != NULL ? buf_append(out, details->key, details->key_size) : STATUS_OK;
    }
    if (field == 'h') {
        return add_headers(details, out);
    }
    int64_t number = field == 'P'   ? details->partition
                     : field == 'o' ? details->offset
                                    : details->created_ms;
    if (number >= 0 && field == 'c') {
        text_time((uint64_t)number, text);
    } else if (number >= 0) {
        (void)snprintf(text, sizeof(text), "%" PRId64, number);
    }
    return buf_append(out, text, strlen(text));
}

static enum status add_field(char field, const char *shard, const struct shown_record *shown,
                             struct buf *out)
{
    const struct weir_read_record *record = &shown->readable;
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
    case '%':
        break;
    default:
        return add_detail(field, shown->details, out);
    }
    return buf_append(out, text, strlen(text));
}

/* Makes what `out` has from `start` on printable, if a terminal will show it. */
static enum status guard_terminal(const struct pick *pick, struct buf *out, size_t start,
                                  enum print_layout layout)
{
    AUTO(buf_release) struct buf shown = {0};
    if (!pick->guards_terminal || start == out->size) {
        return STATUS_OK;
    }
    enum status status =
        print_append(&shown, bytes_of(out->data + start, out->size - start), layout);
    out->size = start;
    return status == STATUS_OK ? buf_append(out, shown.data, shown.size) : status;
}

static enum status add_formatted(const struct pick *pick, const char *shard,
                                 const struct shown_record *shown, struct buf *out)
{
    enum status status = STATUS_OK;
    for (const char *at = pick->format; status == STATUS_OK && *at != '\0'; at++) {
        if (*at == '%') {
            size_t start = out->size;
            status = add_field(*++at, shard, shown, out);
            status =
                status == STATUS_OK ? guard_terminal(pick, out, start, PRINT_ONE_LINE) : status;
        } else if (*at == '\\') {
            const char *escape = strchr(escapes, *++at);
            status = buf_append(out, &escaped[escape - escapes], 1);
        } else {
            status = buf_append(out, at, 1);
        }
    }
    return status;
}

void pick_print(const struct pick *pick, const char *stream, const char *shard,
                const struct shown_record *shown, struct json *out)
{
    const struct weir_read_record *record = &shown->readable;
    size_t start = out->out.size;
    if (pick->format != NULL) {
        out->failed |= add_formatted(pick, shard, shown, &out->out) != STATUS_OK;
        return;
    }
    if (pick->is_json) {
        json_object_begin(out, NULL);
        print_record_members(out, stream, shard, record);
        if (pick->shows_details) {
            details_write(shown->details, out);
        }
        json_object_end(out);
        json_line_end(out);
    } else {
        out->failed |= buf_append(&out->out, record->data, record->data_size) != STATUS_OK ||
                       buf_append(&out->out, "\n", 1) != STATUS_OK;
    }
    out->failed |= guard_terminal(pick, &out->out, start, PRINT_LINES) != STATUS_OK;
}
