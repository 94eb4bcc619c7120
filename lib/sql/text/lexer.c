#include "lib/sql/text/lexer.h"

#include "base/text.h"

static uint8_t byte_at(const struct lexer *lexer, size_t ahead)
{
    size_t at = lexer->at + ahead;
    return at < lexer->code.size ? lexer->code.data[at] : 0;
}

/* LF, or CR alone. */
static bool is_line_end(const struct lexer *lexer)
{
    return byte_at(lexer, 0) == '\n' || (byte_at(lexer, 0) == '\r' && byte_at(lexer, 1) != '\n');
}

static void step(struct lexer *lexer)
{
    uint8_t byte = byte_at(lexer, 0);
    bool ends_line = is_line_end(lexer);
    lexer->at++;
    if (ends_line) {
        lexer->line++;
        lexer->column = 1;
    } else if ((byte & 0xc0) != 0x80) {
        lexer->column++;
    }
}

static struct place here(const struct lexer *lexer)
{
    return (struct place){lexer->line, lexer->column, (uint32_t)lexer->at, 1};
}

static void fail(struct lexer *lexer, struct place place, const char *hint, const char *text)
{
    sql_error_add(lexer->errors, place, hint, "%s", text);
    lexer->failed = true;
}

/* A byte order mark, and the blank that web pages put where a plain one was meant. */
static size_t odd_blank(const struct lexer *lexer)
{
    if (byte_at(lexer, 0) == 0xc2 && byte_at(lexer, 1) == 0xa0) {
        return 2;
    }
    bool is_mark =
        byte_at(lexer, 0) == 0xef && byte_at(lexer, 1) == 0xbb && byte_at(lexer, 2) == 0xbf;
    return is_mark ? 3 : 0;
}

static bool is_letter(uint8_t byte)
{
    uint8_t lower = byte | 0x20;
    return (lower >= 'a' && lower <= 'z') || byte == '_';
}

/* Flink's hints for a table's options, for early results of a join, and for retries of a lookup. */
static bool changes_results(struct bytes hints)
{
    for (size_t i = 0, end; i < hints.size; i = end + 1) {
        for (end = i; end < hints.size && (is_letter(hints.data[end]) || hints.data[end] == '-');) {
            end++;
        }
        const struct bytes word = bytes_of(hints.data + i, end - i);
        bool is_quoted = i > 0 && hints.data[i - 1] == '\'';
        if (is_among(word, is_quoted ? " RETRY-PREDICATE " : " OPTIONS EARLY_FIRE ")) {
            return true;
        }
    }
    return false;
}

static void skip_comment(struct lexer *lexer)
{
    struct place begin = here(lexer);
    if (byte_at(lexer, 0) != '/') {
        while (lexer->at < lexer->code.size && !is_line_end(lexer)) {
            step(lexer);
        }
        return;
    }
    step(lexer);
    step(lexer);
    while (lexer->at < lexer->code.size && (byte_at(lexer, 0) != '*' || byte_at(lexer, 1) != '/')) {
        step(lexer);
    }
    if (lexer->at >= lexer->code.size) {
        fail(lexer, begin, NULL, "unterminated comment: */ is missing");
        return;
    }
    step(lexer);
    step(lexer);
    if (lexer->code.data[begin.offset + 2] == '+') {
        lexer->hints = begin;
        lexer->hints.length = (uint32_t)lexer->at - begin.offset;
        if (changes_results(bytes_of(lexer->code.data + begin.offset, lexer->hints.length))) {
            lexer->changing_hint = lexer->hints;
        }
    }
}

/* AWS's examples for Studio notebooks begin with the name of their interpreter. */
static bool is_notebook_line(const struct lexer *lexer)
{
    static const char name[] = "%flink.ssql";
    return lexer->column == 1 && lexer->code.size - lexer->at >= sizeof(name) - 1 &&
           memcmp(lexer->code.data + lexer->at, name, sizeof(name) - 1) == 0;
}

static void skip_blanks(struct lexer *lexer)
{
    while (!lexer->failed && lexer->at < lexer->code.size) {
        uint8_t byte = byte_at(lexer, 0), next = byte_at(lexer, 1);
        size_t odd = odd_blank(lexer);
        if (byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r' || byte == '\f') {
            step(lexer);
        } else if (odd > 0) {
            lexer->at += odd;
            lexer->column += odd == 2;
        } else if ((byte == '-' && next == '-') || (byte == '/' && next == '*') ||
                   is_notebook_line(lexer)) {
            skip_comment(lexer);
        } else {
            return;
        }
    }
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static struct bytes take_word(struct lexer *lexer)
{
    size_t begin = lexer->at;
    while (is_letter(byte_at(lexer, 0)) || is_digit(byte_at(lexer, 0)) ||
           byte_at(lexer, 0) == '$') {
        step(lexer);
    }
    return bytes_of(lexer->code.data + begin, lexer->at - begin);
}

static struct bytes upper_case(struct lexer *lexer, struct bytes word)
{
    size_t size = word.size;
    uint8_t *upper = arena_take_bytes(lexer->arena, size);
    for (size_t i = 0; upper && i < size; i++) {
        uint8_t byte = word.data[i];
        upper[i] = byte >= 'a' && byte <= 'z' ? byte & (uint8_t)~0x20 : byte;
    }
    return bytes_of(upper, upper ? size : 0);
}

static struct bytes take_number(struct lexer *lexer)
{
    size_t begin = lexer->at;
    while (is_digit(byte_at(lexer, 0)) || byte_at(lexer, 0) == '.') {
        step(lexer);
    }
    if ((byte_at(lexer, 0) | 0x20) == 'e') {
        size_t sign = byte_at(lexer, 1) == '-' || byte_at(lexer, 1) == '+';
        if (is_digit(byte_at(lexer, 1 + sign))) {
            step(lexer);
            do {
                step(lexer);
            } while (is_digit(byte_at(lexer, 0)));
        }
    }
    return bytes_of(lexer->code.data + begin, lexer->at - begin);
}

/* Doubled quotes stand for one. */
static struct bytes take_quoted(struct lexer *lexer, uint8_t quote)
{
    struct place begin = here(lexer);
    step(lexer);
    size_t from = lexer->at, doubled = 0;
    for (; lexer->at < lexer->code.size; step(lexer)) {
        if (byte_at(lexer, 0) == quote) {
            if (byte_at(lexer, 1) != quote) {
                break;
            }
            step(lexer);
            doubled++;
        }
    }
    if (lexer->at >= lexer->code.size) {
        fail(lexer, begin, NULL,
             quote == '"'   ? "unterminated name: \" is missing"
             : quote == '`' ? "unterminated name: ` is missing"
                            : "unterminated string: ' is missing");
        return bytes_of(NULL, 0);
    }
    struct bytes raw = bytes_of(lexer->code.data + from, lexer->at - from);
    step(lexer);
    uint8_t *plain = doubled > 0 ? arena_take_bytes(lexer->arena, raw.size) : NULL;
    if (!plain) {
        return raw;
    }
    size_t size = 0;
    for (size_t i = 0; i < raw.size; i++) {
        plain[size++] = raw.data[i];
        i += raw.data[i] == quote;
    }
    return bytes_of(plain, size);
}

/* What to write for a character that is no sign. */
static const char *sign_hint(uint8_t byte, uint8_t next)
{
    if (byte == 0xe2 && next == 0x80) {
        return "write straight quotes: \" around names, ' around text";
    }
    if (byte == '@' || (byte == '#' && next == '>')) {
        return "write JSON_VALUE(x, '$.a.b') or ARRAY_CONTAINS(array, x)";
    }
    return byte == '#'   ? "a comment begins with --"
           : byte == '^' ? "write POWER(x, y)"
           : byte == '$' ? "there are no parameters or variables: write the value"
           : byte == '&' || byte == '|' || byte == '!'
               ? "write AND, OR and NOT; there are no bit operators"
               : "a name with such a character needs double quotes";
}

static struct bytes take_sign(struct lexer *lexer)
{
    static const char *const longer[] = {
        "->>", "->", "<=", ">=", "<>", "!=", "||", "=>", "::", ":=", "!~", "~*"};
    size_t size = 0;
    for (size_t i = 0; size == 0 && i < sizeof(longer) / sizeof(longer[0]); i++) {
        size_t length = strlen(longer[i]);
        if (lexer->code.size - lexer->at >= length &&
            memcmp(lexer->code.data + lexer->at, longer[i], length) == 0) {
            size = length;
        }
    }
    if (size == 0 && byte_at(lexer, 0) != 0 && strchr("()[],;.*/+-=<>%?~:", byte_at(lexer, 0))) {
        size = 1;
    }
    if (size == 0) {
        fail(lexer, here(lexer), sign_hint(byte_at(lexer, 0), byte_at(lexer, 1)),
             "this character is not valid in SQL");
        return bytes_of(NULL, 0);
    }
    struct bytes text = bytes_of(lexer->code.data + lexer->at, size);
    for (size_t i = 0; i < size; i++) {
        step(lexer);
    }
    return text;
}

struct token lexer_next(struct lexer *lexer)
{
    lexer->hints.length = 0;
    skip_blanks(lexer);
    struct token token = {.place = here(lexer), .hints = lexer->hints};
    if (lexer->failed || lexer->at >= lexer->code.size) {
        return token;
    }
    uint8_t byte = byte_at(lexer, 0);
    if (is_letter(byte)) {
        token.kind = TOKEN_NAME;
        token.spelling = take_word(lexer);
        token.text = upper_case(lexer, token.spelling);
    } else if (byte == '`') {
        token.kind = TOKEN_BACKTICKED;
        token.spelling = take_quoted(lexer, byte);
        token.text = upper_case(lexer, token.spelling);
    } else if (is_digit(byte) || (byte == '.' && is_digit(byte_at(lexer, 1)))) {
        token.kind = TOKEN_NUMBER;
        token.text = take_number(lexer);
    } else if (byte == '"' || byte == '\'') {
        token.kind = byte == '"' ? TOKEN_QUOTED : TOKEN_TEXT;
        token.text = token.spelling = take_quoted(lexer, byte);
    } else {
        token.kind = TOKEN_SIGN;
        token.text = take_sign(lexer);
    }
    token.place.length = (uint32_t)(lexer->at - token.place.offset);
    if (lexer->failed) {
        token.kind = TOKEN_END;
    }
    return token;
}
