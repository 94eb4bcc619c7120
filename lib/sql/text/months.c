/* INTERVAL '1' MONTH. Months have no fixed length, so they are no value: the parser folds them into
 * the operator that uses them, and the planner rejects any that remain. */
#include <stdlib.h>

#include "lib/sql/text/parser.h"

#define MONTHS "INTERVAL MONTHS"

/* 0: the word is no such unit. */
static int64_t months_of_unit(struct bytes word)
{
    return is_among(word, " MON MONS MONTH MONTHS ") ? 1
           : is_among(word, " QUARTER QUARTERS ")    ? 3
           : is_among(word, " YEAR YEARS ")          ? 12
                                                     : 0;
}

/* Takes up to six digits, and the blanks behind them. False: there are none. */
static bool take_number(const char **at, int64_t *out)
{
    size_t digits = strspn(*at, "0123456789");
    *out = strtoll(*at, NULL, 10);
    *at += digits + strspn(*at + digits, " ");
    return digits > 0 && digits <= 6;
}

struct node *parser_months(struct parser *parser)
{
    const struct token amount = parser->token;
    bool has_amount = amount.kind == TOKEN_TEXT || amount.kind == TOKEN_NUMBER;
    const char *at = has_amount ? (const char *)arena_copy(parser->arena, amount.text).data : NULL;
    if (!at) {
        return NULL;
    }
    int64_t sign = *at == '-' ? -1 : 1, count, more = 0;
    at += *at == '-' || *at == '+';
    bool is_valid = take_number(&at, &count);
    int64_t inner = months_of_unit(bytes_of_string(at)); /* INTERVAL '3 months' */
    bool has_word = parser->after.kind == TOKEN_NAME && !strpbrk(at, " :");
    int64_t each = inner == 0 && has_word ? months_of_unit(parser->after.text) : inner;
    if (each == 0 || sql_parse_duration(amount.text, &(int64_t){0})) {
        return NULL;
    }
    parser_step(parser);
    if (inner == 0) {
        parser_step(parser);
        if (parser_take(parser, "(")) {
            (void)parser_count(parser, "digits", 9);
            parser_want(parser, ")");
        }
        if (each == 12 && *at == '-' && parser_take_two(parser, "TO", "MONTH")) {
            at++;
            is_valid &= take_number(&at, &more);
        }
        is_valid &= *at == '\0';
    }
    if (!is_valid) {
        parser_refuse(parser, amount.place,
                      "write INTERVAL '3' MONTH, or INTERVAL '1-6' YEAR TO MONTH",
                      "invalid interval length");
    }
    struct node *months = node_new(parser, NODE_LITERAL, amount.place);
    months->type = type_of(TYPE_INTEGER);
    months->value.integer = is_valid ? sign * (count * each + more) : 0;
    return node_call(parser, MONTHS, amount.place, months, NULL);
}

/* NULL: the node is no interval of months. */
static struct node *count_of(const struct node *node)
{
    return node && is_call(node, MONTHS) && node->arguments.count == 1 ? node->arguments.list[0]
                                                                       : NULL;
}

struct node *node_arithmetic(struct parser *parser, const char *sign, struct place place,
                             struct node *left, struct node *right)
{
    struct node *a = count_of(left), *b = count_of(right);
    bool is_sum = sign[0] == '+' || sign[0] == '-';
    if ((a && !right) || (is_sum && a && b) || (sign[0] == '*' && !a != !b)) {
        return node_call(parser, MONTHS, place,
                         node_call(parser, sign, place, a ? a : left, b ? b : right), NULL);
    }
    if (is_sum && b) {
        return node_call(parser, "ADD MONTHS", place, left,
                         sign[0] == '-' ? node_call(parser, "NEGATE", place, b, NULL) : b);
    }
    return sign[0] == '+' && a ? node_call(parser, "ADD MONTHS", place, right, a)
                               : node_call(parser, sign, place, left, right);
}
