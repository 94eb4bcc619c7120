#include "lib/record/search.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <regex.h>

#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/text.h"
#include "lib/gzip/gzip.h"
#include "lib/record/posix_pattern.h"

enum { HEAP_KIB = 16 * 1024, STEPS_MAX = 4000000, STEPS_PER_BYTE = 2, BYTES_PER_STEP = 16 };
enum { STEPS_BEFORE_POSIX = 10000 };
enum { LITERALS_MAX = 4, LITERAL_BYTES_MIN = 3 };

/* Every match has one of these texts, so memmem() rules out most records. */
struct literals {
    struct bytes texts[LITERALS_MAX]; /* one for each alternative */
    size_t count;                     /* 0: none are known */
};

struct search_pattern {
    pcre2_code *code; /* NULL: it is too large */
    pcre2_match_context *context;
    pcre2_match_data *data;
    struct literals literals;
    struct arena arena; /* of those */
    int64_t steps_left; /* for this record */
    size_t position;
    /* Decides where PCRE2 gives up. It does not backtrack, but cannot be limited either. */
    bool has_posix;
    regex_t posix;
};

/* ---- literals ---- */

/* Of an escape's letter: it stands for a class or a boundary, and takes no argument. */
static bool is_plain_class(char letter)
{
    return letter != '\0' && strchr("bBdDsSwW", letter) != NULL;
}

static bool is_escaped_sign(const char *at)
{
    return at[0] == '\\' && (ispunct((unsigned char)at[1]) != 0 || at[1] == ' ');
}

/* Behind the escape, brackets, counts or other byte at `at`. NULL: its syntax is not known here. */
static const char *skip_pattern_item(const char *at)
{
    switch (*at) {
    case '\0':
        return NULL;
    case '\\':
        return is_escaped_sign(at) || is_plain_class(at[1]) ? at + 2 : NULL;
    case '(':
        return at[1] == '?' || at[1] == '*' ? NULL : at + 1;
    case '{':
        at += 1 + strspn(at + 1, "0123456789,");
        return *at == '}' ? at + 1 : NULL;
    case '[':
        at += 1 + (at[1] == '^');
        for (at += *at == ']'; *at != ']'; at += 1 + (*at == '\\')) {
            if (*at == '\0' || *at == '[' ||
                (*at == '\\' && !is_escaped_sign(at) && !is_plain_class(at[1]))) {
                return NULL;
            }
        }
        return at + 1;
    default:
        return at + 1;
    }
}

/* The longest run of characters outside groups, up to the next | or the end, where *at then is. It is
 * written at `room`. Empty: there is none, or the syntax is not known. */
static struct bytes longest_run(const char **at, uint8_t *room)
{
    struct bytes longest = {0}, run = bytes_of(room, 0);
    for (int depth = 0; **at != '\0' && (**at != '|' || depth > 0);) {
        const char *item = *at;
        if ((*at = skip_pattern_item(item)) == NULL) {
            return (struct bytes){0};
        }
        depth += (*item == '(') - (*item == ')');
        /* Repeats and the bytes of one character come after it, so look past both. */
        const char *next = *at;
        while ((*next & 0xc0) == 0x80 || *next == '+') {
            next++;
        }
        bool is_optional = *next == '?' || *next == '*' || *next == '{';
        if (depth > 0 || is_optional ||
            !(is_escaped_sign(item) || !strchr("\\()[{.^$?*+", *item))) {
            run = bytes_of(room, 0);
            continue;
        }
        *room++ = (uint8_t)(*at)[-1];
        longest = ++run.size > longest.size ? run : longest;
    }
    return longest;
}

/* Of a valid pattern, in the arena. None if it has any but the plainest syntax. */
static struct literals literals_of(struct bytes pattern, struct arena *arena)
{
    struct literals found = {0};
    const char *text = (const char *)arena_copy(arena, pattern).data, *at = text;
    uint8_t *room = arena_take_bytes(arena, pattern.size + 1);
    if (text == NULL || room == NULL || strlen(text) < pattern.size) {
        return found;
    }
    do {
        uint8_t *own_room = room + (at - text);
        struct bytes run = longest_run(&at, own_room);
        if (run.size < LITERAL_BYTES_MIN || found.count == LITERALS_MAX) {
            return (struct literals){0};
        }
        found.texts[found.count++] = run;
    } while (*at++ == '|');
    return found;
}

/* False: the pattern cannot match. */
static bool literals_allow(const struct literals *literals, struct bytes data)
{
    for (size_t i = 0; i < literals->count; i++) {
        if (memmem(data.data, data.size, literals->texts[i].data, literals->texts[i].size) !=
            NULL) {
            return true;
        }
    }
    return literals->count == 0;
}

/* ---- searches ---- */

/* PCRE2's own limit starts anew at each position of the text, and does not count runs of characters. */
static int on_step(pcre2_callout_block *step, void *context)
{
    struct search_pattern *pattern = context;
    size_t run =
        step->current_position > pattern->position ? step->current_position - pattern->position : 0;
    pattern->position = step->current_position;
    pattern->steps_left -= 1 + (int64_t)(run / BYTES_PER_STEP);
    return pattern->steps_left > 0 ? 0 : PCRE2_ERROR_CALLOUT;
}

static enum status compile(struct search_pattern *pattern, struct bytes text,
                           enum search_effort effort, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    bool is_posix = false;
    struct bytes perl = posix_pattern_translate(text, &arena, &is_posix);
    const char *copy = (const char *)arena_copy(&arena, text).data;
    pattern->context = pcre2_match_context_create(NULL);
    pattern->data = pcre2_match_data_create(1, NULL);
    if (arena.failed || pattern->context == NULL || pattern->data == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    /* A pattern in ASCII is over bytes, so that it can search binary records. */
    uint32_t options = utf8_is_valid(text) && utf8_length(text) < (int64_t)text.size
                           ? PCRE2_UTF | PCRE2_UCP | PCRE2_MATCH_INVALID_UTF
                           : PCRE2_NEVER_UTF;
    options |= PCRE2_DOTALL | (effort == SEARCH_BOUNDED ? PCRE2_AUTO_CALLOUT : 0);
    int code = 0;
    size_t offset = 0;
    pattern->code = pcre2_compile(perl.data, perl.size, options, &code, &offset, NULL);
    pattern->has_posix = effort == SEARCH_THOROUGH && is_posix &&
                         regcomp(&pattern->posix, copy, REG_EXTENDED | REG_NOSUB) == 0;
    if (pattern->code == NULL && !pattern->has_posix) {
        PCRE2_UCHAR why[128];
        (void)pcre2_get_error_message(code, why, sizeof(why));
        return error_set(error, STATUS_INVALID, "the regular expression is invalid: %s",
                         (const char *)why);
    }
    if (pattern->code != NULL && effort == SEARCH_THOROUGH) {
        (void)pcre2_jit_compile(pattern->code, PCRE2_JIT_COMPLETE); /* else it is interpreted */
    }
    if (pattern->code != NULL) {
        pattern->literals = literals_of(perl, &pattern->arena);
    }
    (void)pcre2_set_heap_limit(pattern->context, HEAP_KIB);
    (void)pcre2_set_callout(pattern->context, on_step, pattern);
    if (pattern->has_posix && (options & PCRE2_UTF) == 0) {
        (void)pcre2_set_match_limit(pattern->context, STEPS_BEFORE_POSIX);
    }
    return STATUS_OK;
}

enum status record_search_compile(struct record_search *search, struct bytes pattern,
                                  enum search_effort effort, struct error *error)
{
    if (pattern.size == 0) {
        return STATUS_OK;
    }
    search->pattern = calloc(1, sizeof(*search->pattern));
    enum status status = search->pattern == NULL
                             ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                             : compile(search->pattern, pattern, effort, error);
    if (status != STATUS_OK) {
        record_search_release(search);
    }
    return status;
}

void record_search_release(struct record_search *search)
{
    struct search_pattern *pattern = search->pattern;
    if (pattern != NULL) {
        pcre2_match_data_free(pattern->data);
        pcre2_match_context_free(pattern->context);
        pcre2_code_free(pattern->code);
        arena_release(&pattern->arena);
        if (pattern->has_posix) {
            regfree(&pattern->posix);
        }
        free(pattern);
    }
    search->pattern = NULL;
    buf_release(&search->plain);
    arena_release(&search->scratch);
}

bool record_search_is_empty(const struct record_search *search)
{
    return search->pattern == NULL && search->condition.path.size == 0;
}

/* With the \uXXXX and \/ that JSON encoders write in place of characters undone. Empty: it has none. */
static struct bytes unescape(struct bytes data, struct arena *arena)
{
    enum { UNIT = sizeof("\\uXXXX") - 1 };
    struct json_reader json = {.arena = arena};
    uint8_t *out =
        memchr(data.data, '\\', data.size) == NULL ? NULL : arena_take_bytes(arena, data.size);
    size_t size = 0;
    for (size_t at = 0, end = 0; out != NULL && at < data.size; at = end) {
        struct bytes plain;
        while (end + UNIT <= data.size && memcmp(data.data + end, "\\u", 2) == 0) {
            end += UNIT;
        }
        if (end == at ||
            json_unescape(&json, bytes_of(data.data + at, end - at), &plain) != STATUS_OK) {
            if (end == at) { /* another escape or a byte, and all up to the next escape */
                end += data.data[at] == '\\' && at + 1 < data.size ? 2 : 1;
                at = data.data[end - 1] == '/' ? end - 1 : at;
                const uint8_t *next = memchr(data.data + end, '\\', data.size - end);
                end = next == NULL ? data.size : (size_t)(next - data.data);
            }
            plain = bytes_of(data.data + at, end - at);
        }
        memcpy(out + size, plain.data, plain.size);
        size += plain.size;
    }
    return bytes_of(out, size < data.size ? size : 0);
}

static enum status find_by_posix(struct record_search *search, struct bytes data)
{
    /* REG_STARTEND needs no terminator, but the sanitizers' regexec() reads up to one. */
    const char *copy = (const char *)arena_copy(&search->scratch, data).data;
    regmatch_t all = {.rm_eo = (regoff_t)data.size};
    int code =
        copy == NULL ? REG_ESPACE : regexec(&search->pattern->posix, copy, 1, &all, REG_STARTEND);
    if (code == REG_NOMATCH && data.size > 0 && data.data[data.size - 1] == '\n') {
        all.rm_eo--; /* PCRE2's $ also matches there */
        code = regexec(&search->pattern->posix, copy, 1, &all, REG_STARTEND);
    }
    return code == 0 ? STATUS_OK : code == REG_NOMATCH ? STATUS_NOT_FOUND : STATUS_LIMIT;
}

static enum status find(struct record_search *search, struct bytes data)
{
    struct search_pattern *pattern = search->pattern;
    if (!literals_allow(&pattern->literals, data)) {
        return STATUS_NOT_FOUND;
    }
    pattern->steps_left = STEPS_MAX + STEPS_PER_BYTE * (int64_t)data.size;
    int code = pattern->code == NULL ? PCRE2_ERROR_NULL
                                     : pcre2_match(pattern->code, data.data, data.size, 0, 0,
                                                   pattern->data, pattern->context);
    if (code == PCRE2_ERROR_JIT_STACKLIMIT) { /* the interpreter backtracks on the heap */
        code = pcre2_match(pattern->code, data.data, data.size, 0, PCRE2_NO_JIT, pattern->data,
                           pattern->context);
    }
    return code >= 0                     ? STATUS_OK
           : code == PCRE2_ERROR_NOMATCH ? STATUS_NOT_FOUND
           : pattern->has_posix          ? find_by_posix(search, data)
                                         : STATUS_LIMIT;
}

enum status record_search_test(struct record_search *search, struct bytes data)
{
    if (record_search_is_empty(search)) {
        return STATUS_OK;
    }
    data = data.size > 0 ? data : bytes_of_string("");
    if (gzip_is_packed(data)) {
        status_ignore(gzip_unpack(data, UNPACKED_BYTES_MAX, &search->plain),
                      "its start is searched");
        data = search->plain.size > 0 ? buf_bytes(&search->plain) : data;
    }
    arena_reuse(&search->scratch);
    if (search->condition.path.size > 0 &&
        !json_condition_holds(&search->condition, data, &search->scratch)) {
        return STATUS_NOT_FOUND;
    }
    enum status status = search->pattern == NULL ? STATUS_OK : find(search, data);
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    data = unescape(data, &search->scratch);
    return data.size > 0 ? find(search, data) : STATUS_NOT_FOUND;
}
