#include "lib/dynamodb/lexer.h"

#include <ctype.h>
#include <strings.h>

void words_check(struct parser *p, enum status status)
{
    if (p->status == STATUS_OK) {
        p->status = status;
    }
}

void words_refuse(struct parser *p, const char *format, ...)
{
    if (p->status == STATUS_OK) {
        va_list arguments;
        va_start(arguments, format);
        struct bytes text = arena_format_list(p->in->arena, format, arguments);
        va_end(arguments);
        *p->in->why = arena_format(p->in->arena, "Invalid %s: %.*s", p->in->kind, (int)text.size,
                                   (const char *)text.data);
        p->status = STATUS_VALIDATION;
    }
}

void words_fail(struct parser *p)
{
    const struct token *t = &p->token;
    const uint8_t *from = p->before.text.data != NULL ? p->before.text.data : p->in->text.data;
    size_t left = p->in->text.size - (size_t)(from - p->in->text.data);
    size_t near = t->kind == TOKEN_END ? left : (size_t)(t->text.data + t->text.size - from) + 8;
    near = near < left ? near : left;
    bool is_end = t->kind == TOKEN_END;
    words_refuse(p, "Syntax error; token: \"%.*s\", near: \"%.*s\"", is_end ? 5 : (int)t->text.size,
                 is_end ? "<EOF>" : (const char *)t->text.data, (int)near, (const char *)from);
}

/* ---- tokens ---- */

static bool is_word(uint8_t c)
{
    return isalnum(c) || c == '_';
}

static size_t sign_size(struct bytes text)
{
    static const char *const signs[] = {"<>", "<=", ">=", "=", "<", ">", "+",
                                        "-",  "(",  ")",  "[", "]", ",", "."};
    for (size_t i = 0; i < sizeof(signs) / sizeof(*signs); i++) {
        size_t size = strlen(signs[i]);
        if (size <= text.size && memcmp(text.data, signs[i], size) == 0) {
            return size;
        }
    }
    return 0;
}

static struct token read_token(struct bytes text)
{
    struct token token = {.kind = TOKEN_END, .text = bytes_of(text.data, 0)};
    if (text.size == 0) {
        return token;
    }
    uint8_t first = text.data[0];
    size_t size = first == '#' || first == ':';
    while (size < text.size && is_word(text.data[size])) {
        size++;
    }
    if (first == '#' || first == ':') {
        token.kind = size == 1 ? TOKEN_BAD : first == '#' ? TOKEN_NAME : TOKEN_VALUE;
    } else if (size > 0) {
        token.kind = isdigit(first) ? TOKEN_NUMBER : TOKEN_WORD;
    } else {
        size = sign_size(text);
        token.kind = size == 0 ? TOKEN_BAD : TOKEN_SIGN;
        size = size == 0 ? 1 : size;
    }
    token.text.size = size;
    return token;
}

void words_next(struct parser *p)
{
    struct bytes text = p->in->text;
    while (p->at < text.size && isspace(text.data[p->at])) {
        p->at++;
    }
    p->before = p->token;
    p->token = read_token(bytes_of(text.data + p->at, text.size - p->at));
    p->at += p->token.text.size;
}

void words_init(struct parser *p, const struct expression *expression, struct buf *out)
{
    *p = (struct parser){.in = expression, .out = out};
    if (expression->text.size == 0) {
        words_refuse(p, "The expression can not be empty;");
    } else if (expression->text.size > EXPRESSION_BYTES_MAX) {
        words_refuse(p, "Expression size has exceeded the maximum allowed size;");
    }
    words_next(p);
}

static bool is(const struct parser *p, const char *text)
{
    const struct token *t = &p->token;
    size_t size = strlen(text);
    return (t->kind == TOKEN_SIGN || t->kind == TOKEN_WORD) && t->text.size == size &&
           strncasecmp((const char *)t->text.data, text, size) == 0;
}

bool words_take(struct parser *p, const char *text)
{
    bool there = p->status == STATUS_OK && is(p, text);
    if (there) {
        words_next(p);
    }
    return there;
}

void words_expect(struct parser *p, const char *text)
{
    if (!words_take(p, text)) {
        words_fail(p);
    }
}

bool words_is_end(const struct parser *p)
{
    return p->token.kind == TOKEN_END;
}

bool words_is_call(const struct parser *p, const char *name)
{
    struct bytes text = p->in->text;
    size_t at = p->at;
    while (at < text.size && isspace(text.data[at])) {
        at++;
    }
    return p->token.kind == TOKEN_WORD && at < text.size && text.data[at] == '(' &&
           bytes_equal(p->token.text, bytes_of_string(name));
}

bool words_enter(struct parser *p)
{
    if (++p->depth > EXPRESSION_DEPTH_MAX) {
        words_refuse(p, "The expression is nested too deeply;");
    }
    return p->status == STATUS_OK;
}

/* ---- names and values ---- */

static struct placeholder *find(struct placeholder *list, uint32_t count, struct bytes token)
{
    for (uint32_t i = 0; i < count; i++) {
        if (bytes_equal(list[i].token, token)) {
            list[i].used = true;
            return &list[i];
        }
    }
    return NULL;
}

static struct bytes read_name(struct parser *p)
{
    struct bytes name = p->token.text;
    if (p->token.kind == TOKEN_NAME) {
        const struct placeholders *all = p->in->placeholders;
        const struct placeholder *found = find(all->names, all->name_count, name);
        if (found == NULL) {
            words_refuse(p,
                         "An expression attribute name used in the document path is not defined; "
                         "attribute name: %.*s",
                         (int)name.size, (const char *)name.data);
            return name;
        }
        name = found->name;
    } else if (p->token.kind != TOKEN_WORD) {
        words_fail(p);
    }
    words_next(p);
    return name;
}

static void read_index(struct parser *p, struct path_element *out)
{
    uint32_t index = 0;
    struct bytes text = p->token.text;
    for (size_t i = 0; i < text.size; i++) {
        if (p->token.kind != TOKEN_NUMBER || !isdigit(text.data[i]) || text.size > 8) {
            words_fail(p);
            return;
        }
        index = index * 10 + (uint32_t)(text.data[i] - '0');
    }
    *out = (struct path_element){.index = index};
    words_next(p);
    words_expect(p, "]");
}

void words_path(struct parser *p, struct path *out)
{
    out->count = 1;
    out->element[0] = (struct path_element){.name = read_name(p)};
    while (p->status == STATUS_OK) {
        struct path_element element = {0};
        if (words_take(p, ".")) {
            element.name = read_name(p);
        } else if (words_take(p, "[")) {
            read_index(p, &element);
        } else {
            return;
        }
        if (out->count == PATH_ELEMENTS_MAX) {
            words_refuse(p, "The document path has too many nesting elements;");
            return;
        }
        out->element[out->count++] = element;
    }
}

const struct attribute *words_value(struct parser *p)
{
    const struct placeholders *all = p->in->placeholders;
    struct bytes token = p->token.text;
    if (p->token.kind != TOKEN_VALUE) {
        words_fail(p);
        return NULL;
    }
    const struct placeholder *found = find(all->values, all->value_count, token);
    if (found == NULL) {
        words_refuse(p,
                     "An expression attribute value used in expression is not defined; attribute "
                     "value: %.*s",
                     (int)token.size, (const char *)token.data);
        return NULL;
    }
    words_next(p);
    return found->value;
}

void emit_step(struct parser *p, enum program_step step)
{
    uint8_t byte = (uint8_t)step;
    if (p->status == STATUS_OK) {
        words_check(p, buf_append(p->out, &byte, 1));
    }
}

void words_operand(struct parser *p)
{
    struct path path;
    if (p->token.kind == TOKEN_VALUE) {
        const struct attribute *value = words_value(p);
        emit_step(p, STEP_VALUE);
        if (p->status == STATUS_OK) {
            words_check(p, attribute_encode(value, p->out));
        }
    } else {
        words_path(p, &path);
        emit_step(p, STEP_PATH);
        if (p->status == STATUS_OK) {
            words_check(p, item_path_encode(p->out, &path));
        }
    }
}

/* ---- what was given ---- */

static enum status check_used(const struct placeholder *list, uint32_t count, const char *what,
                              struct arena *arena, struct bytes *why)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!list[i].used) {
            *why = arena_format(arena, "Value provided in %s unused in expressions: keys: {%.*s}",
                                what, (int)list[i].token.size, (const char *)list[i].token.data);
            return STATUS_VALIDATION;
        }
    }
    return STATUS_OK;
}

enum status placeholders_check(const struct placeholders *all, struct arena *arena,
                               struct bytes *why)
{
    enum status status =
        check_used(all->names, all->name_count, "ExpressionAttributeNames", arena, why);
    return status == STATUS_OK
               ? check_used(all->values, all->value_count, "ExpressionAttributeValues", arena, why)
               : status;
}
