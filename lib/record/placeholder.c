#include "lib/record/placeholder.h"

#include <strings.h>

#include "lib/record/scalar.h"
#include "lib/record/scan.h"

#define IN_HEX "5F5F646562657A69756D5F756E617661696C61626C655F76616C7565"
#define SPELLING(text)                            \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }

bool placeholder_is(struct bytes text)
{
    static const struct bytes spellings[] = {
        SPELLING(PLACEHOLDER),
        SPELLING("X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="),
        SPELLING(IN_HEX),
        SPELLING("X'" IN_HEX "'"),
        SPELLING("b68a35a7-17ad-35b3-af2a-ae46edb4545a"), /* in an array of UUIDs */
        /* An hstore, and the same as it stands between the quotes of JSON. */
        SPELLING("{\"" PLACEHOLDER "\":\"" PLACEHOLDER "\"}"),
        SPELLING("{\\\"" PLACEHOLDER "\\\":\\\"" PLACEHOLDER "\\\"}"),
    };
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
        if (text.size == spellings[i].size &&
            strncasecmp((const char *)text.data, (const char *)spellings[i].data, text.size) == 0) {
            return true;
        }
    }
    return false;
}

/* Behind an opening bracket. */
static bool spells_placeholder(struct json_reader json)
{
    struct bytes element;
    int64_t byte = 0;
    for (const char *next = PLACEHOLDER; *next != '\0'; next++) {
        uint8_t first = json_peek(&json);
        if (first < '0' || first > '9' || !scan_value(&json, &element) ||
            scalar_read_integer(element, INT64_MAX, &byte) != NULL || byte != *next ||
            !json_take(&json, next[1] != '\0' ? ',' : ']')) {
            return false;
        }
    }
    return true;
}

bool placeholder_in_json(struct bytes json_document)
{
    struct json_reader json = scan_of(json_document, NULL);
    struct scan_string string;
    size_t depth = 0;
    do {
        uint8_t next = json_peek(&json);
        if (next == '"') {
            if (!scan_string(&json, &string)) {
                return false;
            }
            if (placeholder_is(string.raw)) {
                return true;
            }
        } else if (json.at == json.end) {
            return false;
        } else {
            json.at++;
            depth += next == '[' || next == '{';
            depth -= depth > 0 && (next == ']' || next == '}');
            if (next == '[' && spells_placeholder(json)) {
                return true;
            }
        }
    } while (depth > 0);
    return false;
}
