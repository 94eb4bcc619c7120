/* Words, numbers and signs of SQL text. Private to lib/sql/text. */
#pragma once

#include "lib/sql/text/text.h"

enum token_kind {
    TOKEN_END,
    TOKEN_NAME,       /* `text` in upper case */
    TOKEN_QUOTED,     /* "a name", without its quotes */
    TOKEN_BACKTICKED, /* `a name`: as TOKEN_NAME, but never a keyword */
    TOKEN_NUMBER,
    TOKEN_TEXT, /* 'text', without its quotes */
    TOKEN_SIGN,
};

struct token {
    enum token_kind kind;
    struct place place;
    struct bytes text, spelling;
    struct place hints; /* a comment before it that starts with a plus sign; length 0: none */
};

struct lexer {
    struct bytes code;
    struct arena *arena;
    struct sql_errors *errors;
    size_t at;
    uint32_t line, column;
    struct place hints;         /* for the next token */
    struct place changing_hint; /* as in struct script, so far */
    bool failed;
};

/* TOKEN_END at the end and after an error, which it has added. */
struct token lexer_next(struct lexer *lexer);
