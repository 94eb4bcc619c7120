#include "apps/cli/common/place.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <weir/admin.h>

#include "apps/cli/common/args.h"
#include "base/clock.h"
#include "lib/record/moment.h"

enum {
    SEQUENCE_DIGITS_MIN = 40, /* of 56; moments have 19 at most */
    OFFSET_DIGITS_MAX = 11,   /* of a bare number that may be one; milliseconds have 13 */
    FIRST_WORD_BYTES = 32,
    YEAR_2000_S = 946684800,
    USER_RECORD_DIGITS_MAX = 9,
    NUMBER_BYTES = 96,
};
#define OFFSET_MAX ((UINT64_C(1) << 48) - 2) /* that a sequence number can hold */

static const struct word {
    const char *text; /* with '-' for '_' */
    enum weir_from from;
    bool wants_more, is_offset;
} words[] = {
    {"trim-horizon", WEIR_TRIM_HORIZON, false, false},
    {"earliest", WEIR_TRIM_HORIZON, false, false},
    {"beginning", WEIR_TRIM_HORIZON, false, false},
    {"oldest", WEIR_TRIM_HORIZON, false, false},
    {"start", WEIR_TRIM_HORIZON, false, false},
    {"latest", WEIR_LATEST, false, false},
    {"newest", WEIR_LATEST, false, false},
    {"end", WEIR_LATEST, false, false},
    {"now", WEIR_LATEST, false, false},
    {"at-timestamp", WEIR_AT_TIMESTAMP, true, false},
    {"at-sequence", WEIR_AT_SEQUENCE_NUMBER, true, false},
    {"at-sequence-number", WEIR_AT_SEQUENCE_NUMBER, true, false},
    {"after-sequence", WEIR_AFTER_SEQUENCE_NUMBER, true, false},
    {"after-sequence-number", WEIR_AFTER_SEQUENCE_NUMBER, true, false},
    {"offset", WEIR_AT_SEQUENCE_NUMBER, true, true},
    {"at-offset", WEIR_AT_SEQUENCE_NUMBER, true, true},
};

static bool is_same(const char *typed, const char *text)
{
    for (; *typed != '\0' && *text != '\0'; typed++, text++) {
        const char plain[2] = {*typed == '_' ? '-' : *typed, '\0'};
        if (strncasecmp(plain, text, 1) != 0) {
            return false;
        }
    }
    return *typed == *text;
}

static const struct word *find_word(const char *typed)
{
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (is_same(typed, words[i].text)) {
            return &words[i];
        }
    }
    return NULL;
}

bool place_wants_more(const char *word)
{
    const struct word *known = find_word(word);
    return known != NULL && known->wants_more;
}

static bool is_integer(const char *text, size_t digits_max)
{
    size_t digits = strspn(text, "0123456789");
    return digits > 0 && digits <= digits_max && text[digits] == '\0';
}

static enum status read_bare_moment(const char *text, struct read_place *out, struct error *error)
{
    struct error why;
    out->from = WEIR_AT_TIMESTAMP;
    out->bare_number = is_integer(text, OFFSET_DIGITS_MAX) ? strtoull(text, NULL, 10) : 0;
    if (moment_read(text, clock_unix_ms(), &out->timestamp_ms, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s%s", why.text,
                         out->bare_number != 0 ? ""
                                               : "; or trim-horizon, latest, a sequence number");
    }
    return STATUS_OK;
}

/* The known word that the text is, or begins with: "offset 601". *more is then what follows it. */
static const struct word *take_word(const char *text, const char **more)
{
    char first[FIRST_WORD_BYTES];
    size_t size = strcspn(text, " ");
    (void)snprintf(first, sizeof(first), "%.*s", (int)size, text);
    if (text[size] == '\0' || !place_wants_more(first)) {
        return find_word(text);
    }
    *more = text + size + strspn(text + size, " ");
    return find_word(first);
}

/* Copies the text without a user record at its end, which stands between `open` and `close`. */
static void take_user_record(const char *text, const char *open, const char *close,
                             char number[NUMBER_BYTES], struct read_place *out)
{
    const char *mark = strstr(text, open);
    const char *digits = mark != NULL ? mark + strlen(open) : "";
    size_t count = strspn(digits, "0123456789");
    out->is_in_aggregate =
        count > 0 && count <= USER_RECORD_DIGITS_MAX && strcmp(digits + count, close) == 0;
    out->user_record = out->is_in_aggregate ? (uint32_t)strtoul(digits, NULL, 10) : 0;
    (void)snprintf(number, NUMBER_BYTES, "%.*s",
                   out->is_in_aggregate ? (int)(mark - text) : NUMBER_BYTES - 1, text);
}

static enum status read_any_place(const char *word, const char *more, struct read_place *out,
                                  struct error *error)
{
    const struct word *known = take_word(word, &more);
    *out = (struct read_place){.from = known == NULL ? WEIR_AT_SEQUENCE_NUMBER : known->from};
    if (known != NULL && !known->wants_more) {
        return STATUS_OK;
    }
    if (known == NULL && strspn(word, "0123456789") < SEQUENCE_DIGITS_MIN) {
        return read_bare_moment(word, out, error);
    }
    const char *text = known == NULL ? word : more;
    if (text == NULL) {
        return error_set(error, STATUS_INVALID, "'%.60s' needs a value after it", word);
    }
    if (out->from == WEIR_AT_TIMESTAMP) {
        return moment_read(text, clock_unix_ms(), &out->timestamp_ms, error);
    }
    char number[NUMBER_BYTES];
    if (known != NULL && known->is_offset) {
        out->is_offset = true;
        take_user_record(text, " (user record ", ")", number, out);
        return args_number(number, "an offset", 0, OFFSET_MAX, &out->position.offset, error);
    }
    out->sequence_number = text;
    take_user_record(text, ":", "", number, out);
    if (weir_sequence_number_parse(number, &out->position) != WEIR_OK) {
        return error_set(error, STATUS_INVALID, "'%.80s' is not a sequence number", text);
    }
    return STATUS_OK;
}

enum status place_read_in_shard(const char *word, const char *more, struct read_place *out,
                                struct error *error)
{
    enum status status = read_any_place(word, more, out, error);
    if (status == STATUS_OK && out->bare_number != 0 && out->bare_number < YEAR_2000_S) {
        char why[WEIR_ERROR_TEXT_BYTES];
        place_write_ambiguity(out, why);
        return error_set(error, STATUS_INVALID, "%s", why);
    }
    return status;
}

enum status place_read(const char *word, const char *more, struct read_place *out,
                       struct error *error)
{
    enum status status = read_any_place(word, more, out, error);
    return status == STATUS_OK && (out->is_offset || out->is_in_aggregate)
               ? error_set(error, STATUS_INVALID,
                           "%s is a place in one shard, and this command needs a time",
                           out->is_offset ? "an offset" : "a user record")
               : status;
}

/* ---- in one shard ---- */

/* Returns false with a sentence. */
static bool settle(const struct weir_stream *stream, const struct weir_shard *shard,
                   struct read_place *place, struct place_in_shard *out,
                   char why[WEIR_ERROR_TEXT_BYTES])
{
    struct weir_position first = {0};
    bool is_numbered = weir_sequence_number_parse(shard->first_sequence_number, &first) == WEIR_OK;
    out->has_end = shard->status_known && (shard->open || !shard->takes_records);
    out->end = shard->commit;
    if (place->is_offset && is_numbered) {
        first.offset = place->position.offset;
        weir_sequence_number(&first, out->sequence_number);
        place->sequence_number = out->sequence_number;
        place->position = first;
    } else if ((place->is_offset || place->sequence_number != NULL) &&
               (place->position.shard_created_s != first.shard_created_s ||
                place->position.shard != shard->number)) {
        (void)snprintf(why, WEIR_ERROR_TEXT_BYTES,
                       "the position is not in shard %" PRIu32 " of %.128s", shard->number,
                       stream->name);
        return false;
    } else if (place->bare_number != 0 && out->has_end && place->bare_number <= out->end) {
        place_write_ambiguity(place, why);
        return false;
    }
    if (place->is_in_aggregate) {
        weir_sequence_number(&place->position, out->sequence_number);
        place->sequence_number = out->sequence_number;
        place->user_record += place->from == WEIR_AFTER_SEQUENCE_NUMBER;
        place->from = WEIR_AT_SEQUENCE_NUMBER;
    }
    return true;
}

void place_write_ambiguity(const struct read_place *place, char out[WEIR_ERROR_TEXT_BYTES])
{
    (void)snprintf(out, WEIR_ERROR_TEXT_BYTES,
                   "'%" PRIu64 "' has two readings: 'offset %" PRIu64
                   "', and 'at-timestamp %" PRIu64 "'",
                   place->bare_number, place->bare_number, place->bare_number);
}

enum weir_status place_locate(struct weir_client *client, const char *stream, uint32_t shard,
                              uint32_t timeout_ms, struct read_place *place,
                              struct place_in_shard *out, struct weir_error *error)
{
    struct weir_stream *described = NULL;
    *out = (struct place_in_shard){0};
    if (weir_stream_describe(client, stream, true, timeout_ms, &described, error) != WEIR_OK) {
        /* A time has always been taken without this permission. */
        return error->status == WEIR_DENIED && place->bare_number != 0 ? WEIR_OK : error->status;
    }
    if (shard >= described->shard_count) {
        error->status = WEIR_NOT_FOUND;
        (void)snprintf(error->text, sizeof(error->text), "'%.128s' has no shard %" PRIu32, stream,
                       shard);
    } else {
        bool is_good = settle(described, &described->shards[shard], place, out, error->text);
        error->status = is_good ? WEIR_OK : WEIR_INVALID;
    }
    weir_stream_free(described);
    return error->status;
}
