/* The words of an expression. Private to expression.c, changes.c and key_expression.c. */
#pragma once

#include "lib/dynamodb/expression.h"

enum token_kind {
    TOKEN_END,
    TOKEN_WORD,   /* a name, a keyword or a function */
    TOKEN_NAME,   /* #n */
    TOKEN_VALUE,  /* :v */
    TOKEN_NUMBER, /* within [] */
    TOKEN_SIGN,   /* = <> < <= > >= + - ( ) [ ] , . */
    TOKEN_BAD,
};

struct token {
    enum token_kind kind;
    struct bytes text;
};

struct parser {
    const struct expression *in;
    size_t at; /* behind `token` */
    struct token token, before;
    unsigned depth;
    uint32_t operands;
    struct buf *out;
    enum status status; /* the first failure; nothing goes on after it */
};

void words_init(struct parser *p, const struct expression *expression, struct buf *out);
void words_next(struct parser *p);
/* Whether the token is this sign, or this keyword in any case; then it is consumed. */
bool words_take(struct parser *p, const char *text);
void words_expect(struct parser *p, const char *text);
bool words_is_end(const struct parser *p);

/* VALIDATION, with what is wrong at the token; or with a sentence. */
void words_fail(struct parser *p);
void words_refuse(struct parser *p, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Remembers a failure. */
void words_check(struct parser *p, enum status status);

/* a.#b[3]; names are borrowed. */
void words_path(struct parser *p, struct path *out);
/* NULL: failed. */
const struct attribute *words_value(struct parser *p);
/* A path or a value, as a step of a program. */
void words_operand(struct parser *p);

void emit_step(struct parser *p, enum program_step step);
/* Goes one level deeper; false: too deep, failed. The caller lowers p->depth again. */
bool words_enter(struct parser *p);
/* Whether the token is a word that a '(' follows. */
bool words_is_call(const struct parser *p, const char *name);
