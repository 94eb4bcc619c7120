/* Patterns that are one piece after another, none of which can take what belongs to the next. */
#include "lib/aws/validate.h"

enum { PIECES_MAX = 5, ANY = UINT16_MAX };

struct piece {
    const char *word; /* stands there as it is; then */
    const char *set;  /* characters of these: a, A and 0 are all letters and digits of their kind;
                       * behind a ^ those that are not meant */
    uint16_t min, max;
};

static const struct piece patterns[][PIECES_MAX] = {
    [PATTERN_ROLE_ARN] = {{"arn:aws", "-a0", 0, ANY},
                          {":iam::", "0", 12, 12},
                          {":role/", "aA0_+=,.@-/", 1, ANY}},
    [PATTERN_SCHEMA_ARN] = {{"arn:aws", "-a0", 0, ANY},
                            {":glue:", "-a0", 1, ANY},
                            {":", "0", 12, 12},
                            {":schema/", "-aA0_$#.", 1, ANY},
                            {"/", "-aA0_$#.", 1, ANY}},
    [PATTERN_BUCKET_ARN] = {{"arn:aws", "-a0", 0, ANY}, {":s3:::", "a0._-", 3, 63}},
    [PATTERN_TABLE_BUCKET_ARN] = {{"arn:aws", "-a0", 0, ANY},
                                  {":s3tables:", "-a0", 1, ANY},
                                  {":", "0", 12, 12},
                                  {":bucket/", "a0_-", 3, 63}},
    [PATTERN_ACCOUNT] = {{"", "0", 12, 12}},
    [PATTERN_ERROR_PREFIX] = {{"", "aA0!-_'.*()/", 1, ANY}},
    [PATTERN_KEY_TEMPLATE] = {{"", "aA0!-_'.*()/=:{}", 1, ANY}},
    [PATTERN_TABLE_NAME] = {{"", "a0_", 1, ANY}},
    [PATTERN_SOURCE_NAME] = {{"", "aA0._", 1, ANY}},
    [PATTERN_LOG_GROUP] = {{"", "aA0.-_/#", 1, ANY}},
    [PATTERN_LOG_STREAM] = {{"", "^:*", 0, ANY}},
};

static bool is_in(uint8_t c, const char *set)
{
    bool but = *set == '^';
    int kind = c >= 'a' && c <= 'z'   ? 'a'
               : c >= 'A' && c <= 'Z' ? 'A'
               : c >= '0' && c <= '9' ? '0'
                                      : c;
    return (kind != '\0' && strchr(set + but, kind) != NULL) != but;
}

bool pieces_match(enum pattern pattern, struct bytes text)
{
    size_t at = 0;
    for (size_t i = 0; i < PIECES_MAX && patterns[pattern][i].word != NULL; i++) {
        const struct piece *piece = &patterns[pattern][i];
        size_t word = strlen(piece->word), count = 0;
        if (text.size - at < word || (word > 0 && memcmp(text.data + at, piece->word, word) != 0)) {
            return false;
        }
        at += word;
        while (at < text.size && count < piece->max && is_in(text.data[at], piece->set)) {
            at++;
            count++;
        }
        if (count < piece->min) {
            return false;
        }
    }
    return at == text.size;
}
