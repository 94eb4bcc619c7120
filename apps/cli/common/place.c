#include "apps/cli/common/place.h"

#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "lib/record/moment.h"

enum { SEQUENCE_DIGITS_MIN = 40 /* of 56; moments have 19 at most */ };

static const struct word {
    const char *text; /* with '-' for '_' */
    enum weir_from from;
    bool wants_more;
} words[] = {
    {"trim-horizon", WEIR_TRIM_HORIZON, false},
    {"earliest", WEIR_TRIM_HORIZON, false},
    {"beginning", WEIR_TRIM_HORIZON, false},
    {"oldest", WEIR_TRIM_HORIZON, false},
    {"start", WEIR_TRIM_HORIZON, false},
    {"latest", WEIR_LATEST, false},
    {"newest", WEIR_LATEST, false},
    {"end", WEIR_LATEST, false},
    {"now", WEIR_LATEST, false},
    {"at-timestamp", WEIR_AT_TIMESTAMP, true},
    {"at-sequence", WEIR_AT_SEQUENCE_NUMBER, true},
    {"at-sequence-number", WEIR_AT_SEQUENCE_NUMBER, true},
    {"after-sequence", WEIR_AFTER_SEQUENCE_NUMBER, true},
    {"after-sequence-number", WEIR_AFTER_SEQUENCE_NUMBER, true},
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

static enum status read_moment(const char *text, struct read_place *out, struct error *error)
{
    out->from = WEIR_AT_TIMESTAMP;
    return moment_read(text, clock_unix_ms(), &out->timestamp_ms, error);
}

enum status place_read(const char *word, const char *more, struct read_place *out,
                       struct error *error)
{
    const struct word *known = find_word(word);
    *out = (struct read_place){.from = known == NULL ? WEIR_AT_SEQUENCE_NUMBER : known->from};
    if (known != NULL && !known->wants_more) {
        return STATUS_OK;
    }
    const char *text = known == NULL ? word : more;
    if (known == NULL && strspn(word, "0123456789") < SEQUENCE_DIGITS_MIN) {
        struct error why;
        if (read_moment(word, out, &why) != STATUS_OK) {
            return error_set(error, STATUS_INVALID,
                             "%s; or trim-horizon, latest, a sequence number", why.text);
        }
        return STATUS_OK;
    }
    if (out->from == WEIR_AT_TIMESTAMP) {
        return read_moment(text, out, error);
    }
    out->sequence_number = text;
    if (weir_sequence_number_parse(text, &out->position) != WEIR_OK) {
        return error_set(error, STATUS_INVALID, "'%.80s' is not a sequence number", text);
    }
    return STATUS_OK;
}
