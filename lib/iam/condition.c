#include "lib/iam/internal.h"

enum test { TEST_TEXT, TEST_TIME, TEST_NUMBER, TEST_FLAG, TEST_NETWORK, TEST_NULL };
enum relation { EQUAL, LESS, LESS_EQUAL, GREATER, GREATER_EQUAL };

struct operation {
    const char *name;
    enum test test;
    enum relation relation;
    bool is_negated, is_wild, is_folded;
};

static const struct operation operations[] = {
    {"StringEquals", TEST_TEXT, EQUAL, false, false, false},
    {"StringNotEquals", TEST_TEXT, EQUAL, true, false, false},
    {"StringEqualsIgnoreCase", TEST_TEXT, EQUAL, false, false, true},
    {"StringNotEqualsIgnoreCase", TEST_TEXT, EQUAL, true, false, true},
    {"StringLike", TEST_TEXT, EQUAL, false, true, false},
    {"StringNotLike", TEST_TEXT, EQUAL, true, true, false},
    {"ArnEquals", TEST_TEXT, EQUAL, false, true, false},
    {"ArnNotEquals", TEST_TEXT, EQUAL, true, true, false},
    {"ArnLike", TEST_TEXT, EQUAL, false, true, false},
    {"ArnNotLike", TEST_TEXT, EQUAL, true, true, false},
    {"NumericEquals", TEST_NUMBER, EQUAL, false, false, false},
    {"NumericNotEquals", TEST_NUMBER, EQUAL, true, false, false},
    {"NumericLessThan", TEST_NUMBER, LESS, false, false, false},
    {"NumericLessThanEquals", TEST_NUMBER, LESS_EQUAL, false, false, false},
    {"NumericGreaterThan", TEST_NUMBER, GREATER, false, false, false},
    {"NumericGreaterThanEquals", TEST_NUMBER, GREATER_EQUAL, false, false, false},
    {"DateEquals", TEST_TIME, EQUAL, false, false, false},
    {"DateNotEquals", TEST_TIME, EQUAL, true, false, false},
    {"DateLessThan", TEST_TIME, LESS, false, false, false},
    {"DateLessThanEquals", TEST_TIME, LESS_EQUAL, false, false, false},
    {"DateGreaterThan", TEST_TIME, GREATER, false, false, false},
    {"DateGreaterThanEquals", TEST_TIME, GREATER_EQUAL, false, false, false},
    {"Bool", TEST_FLAG, EQUAL, false, false, false},
    {"IpAddress", TEST_NETWORK, EQUAL, false, false, false},
    {"NotIpAddress", TEST_NETWORK, EQUAL, true, false, false},
    {"Null", TEST_NULL, EQUAL, false, false, false},
};

/* ---- values ---- */

static bool read_flag(struct bytes text, bool *out)
{
    char lower[8] = {0};
    for (size_t i = 0; i < text.size && i < sizeof(lower) - 1; i++) {
        lower[i] = (char)folded(text.data[i]);
    }
    *out = strcmp(lower, "true") == 0;
    return text.size < sizeof(lower) - 1 && (*out || strcmp(lower, "false") == 0);
}

/* What is no text: false when it is none of its kind. */
static bool read_operand(enum test test, struct bytes text, struct operand *out)
{
    switch (test) {
    case TEST_TEXT:
        return true;
    case TEST_TIME:
        return operand_time(text, &out->number);
    case TEST_NUMBER:
        return operand_number(text, &out->number);
    case TEST_FLAG:
    case TEST_NULL:
        return read_flag(text, &out->flag);
    case TEST_NETWORK:
        return network_parse(text, &out->network);
    }
    return false;
}

static const char *operand_name(enum test test)
{
    static const char *const names[] = {[TEST_TEXT] = "a text",
                                        [TEST_TIME] = "a date such as 2027-01-01T00:00:00Z",
                                        [TEST_NUMBER] = "a number",
                                        [TEST_FLAG] = "true or false",
                                        [TEST_NETWORK] = "a network such as 10.0.0.0/8",
                                        [TEST_NULL] = "true or false"};
    return names[test];
}

NODISCARD static enum status compile_value(struct arena *arena, const struct node *node,
                                           const struct operation *operation, bool has_variables,
                                           struct operand *out, struct error *error)
{
    if (node->kind == NODE_OBJECT || node->kind == NODE_LIST) {
        return error_set(error, STATUS_INVALID, "%s: a value is a text or a list of texts",
                         operation->name);
    }
    struct template_rules rules = {operation->is_wild, operation->is_folded, has_variables};
    enum status status = template_compile(arena, node->text, rules, &out->text, error);
    if (status == STATUS_OK && out->text.variable_count == 0 &&
        !read_operand(operation->test, node->text, out)) {
        return error_set(error, STATUS_INVALID, "%s: \"%.*s\" is not %s", operation->name,
                         PRINT_BYTES(node->text), operand_name(operation->test));
    }
    return status;
}

/* ---- operators and keys ---- */

static bool take_ending(struct bytes *name, const char *ending)
{
    size_t size = strlen(ending);
    if (name->size <= size || memcmp(name->data + name->size - size, ending, size) != 0) {
        return false;
    }
    name->size -= size;
    return true;
}

static bool take_beginning(struct bytes *name, const char *beginning)
{
    size_t size = strlen(beginning);
    if (name->size <= size || memcmp(name->data, beginning, size) != 0) {
        return false;
    }
    *name = bytes_of(name->data + size, name->size - size);
    return true;
}

/* "ForAllValues:StringLikeIfExists". */
static bool read_operation(struct bytes name, struct condition *out)
{
    out->set = take_beginning(&name, "ForAllValues:")  ? OF_ALL
               : take_beginning(&name, "ForAnyValue:") ? OF_ONE
                                                       : OF_ANY_KIND;
    out->if_exists = take_ending(&name, "IfExists");
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (bytes_equal(name, bytes_of_string(operations[i].name))) {
            out->operation = &operations[i];
            return operations[i].test != TEST_NULL || (!out->if_exists && out->set == OF_ANY_KIND);
        }
    }
    return false;
}

/* An address is no text that could be compared: a denial with it would never apply. */
static bool fits(const struct operation *operation, enum iam_key key)
{
    enum key_type type = iam_key_type(key);
    return operation->test == TEST_NULL || key == IAM_OTHER ||
           (operation->test == TEST_NETWORK) == (type == KEY_ADDRESS);
}

NODISCARD static enum status compile_key(struct arena *arena, const struct node *node,
                                         bool has_variables, struct condition *out,
                                         struct error *error)
{
    struct bytes tag;
    out->key = iam_key_find(node->name, &tag);
    if (out->key == IAM_KEYS) {
        return error_set(error, STATUS_INVALID, "the condition key %.*s is not known here",
                         PRINT_BYTES(node->name));
    }
    if (!fits(out->operation, out->key)) {
        return error_set(error, STATUS_INVALID, "%s cannot be used with %s", out->operation->name,
                         iam_key_name(out->key));
    }
    uint32_t count = node->kind == NODE_LIST ? node->count : 1;
    struct operand *values = arena_take(arena, (count + 1) * sizeof(*values));
    if (values == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (count == 0) {
        return error_set(error, STATUS_INVALID, "%.*s has no value", PRINT_BYTES(node->name));
    }
    const struct node *one = node_items(node);
    for (uint32_t i = 0; i < count; i++, one = one->next) {
        enum status status =
            compile_value(arena, one, out->operation, has_variables, &values[i], error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    out->tag = tag;
    out->values = values;
    out->count = count;
    return STATUS_OK;
}

static bool is_there(const struct condition *conditions, uint32_t count, uint32_t from)
{
    const struct condition *last = &conditions[count];
    for (uint32_t i = from; i < count; i++) {
        if (conditions[i].key == last->key && bytes_equal(conditions[i].tag, last->tag)) {
            return true;
        }
    }
    return false;
}

enum status conditions_compile(struct arena *arena, const struct node *node, bool has_variables,
                               struct statement *out, struct error *error)
{
    uint32_t most = 0, count = 0;
    NODE_FOR_EACH(operation, node)
    {
        most += operation->count;
    }
    struct condition *conditions = arena_take(arena, (most + 1) * sizeof(*conditions));
    if (conditions == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (node != NULL && node->kind != NODE_OBJECT) {
        return error_set(error, STATUS_INVALID, "Condition is no object");
    }
    NODE_FOR_EACH(operation, node)
    {
        uint32_t from = count;
        struct condition common = {0};
        if (!read_operation(operation->name, &common)) {
            return error_set(error, STATUS_INVALID, "there is no condition operator %.*s",
                             PRINT_BYTES(operation->name));
        }
        if (operation->kind != NODE_OBJECT || operation->count == 0) {
            return error_set(error, STATUS_INVALID, "%.*s needs {KEY: VALUE}",
                             PRINT_BYTES(operation->name));
        }
        NODE_FOR_EACH(key, operation)
        {
            conditions[count] = common;
            enum status status = compile_key(arena, key, has_variables, &conditions[count], error);
            if (status != STATUS_OK) {
                return status;
            }
            if (is_there(conditions, count, from)) {
                return error_set(error, STATUS_INVALID, "%.*s is there twice",
                                 PRINT_BYTES(key->name));
            }
            count++;
        }
    }
    out->conditions = conditions;
    out->condition_count = count;
    return STATUS_OK;
}

/* ---- judging ---- */

const char iam_unknown_value[] = "(unknown)";

static bool compare(enum relation relation, int64_t a, int64_t b)
{
    switch (relation) {
    case EQUAL:
        return a == b;
    case LESS:
        return a < b;
    case LESS_EQUAL:
        return a <= b;
    case GREATER:
        return a > b;
    case GREATER_EQUAL:
        return a >= b;
    }
    return false;
}

/* The value with its variables filled in; false: one is not in the request, or it is no operand. */
static bool fill_in(struct judge *judge, const struct operation *operation,
                    const struct operand *value, struct operand *out)
{
    uint8_t text[TEMPLATE_TEXT_MAX];
    size_t size;
    if (!judge_expand(judge, &value->text, operation->is_folded, &size)) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        text[i] = (uint8_t)judge->expanded[i];
    }
    return read_operand(operation->test, bytes_of(text, size), out);
}

static enum match value_matches(struct judge *judge, const struct operation *operation,
                                const struct operand *value, const struct operand *asked)
{
    struct operand filled;
    if (operation->test == TEST_TEXT) {
        return judge_matches(judge, &value->text, &judge->value);
    }
    if (value->text.variable_count > 0) {
        if (!fill_in(judge, operation, value, &filled)) {
            return MATCH_UNKNOWN;
        }
        value = &filled;
    }
    bool matches = operation->test == TEST_NETWORK ? network_has(&value->network, &asked->network)
                   : operation->test == TEST_FLAG
                       ? value->flag == asked->flag
                       : compare(operation->relation, asked->number, value->number);
    return matches ? MATCH_YES : MATCH_NO;
}

/* Whether one thing that the request says is as the condition wants it. */
static bool value_holds(struct judge *judge, const struct condition *condition, struct bytes text,
                        bool denies)
{
    const struct operation *operation = condition->operation;
    enum match found = MATCH_NO;
    struct operand asked = {0};
    if (text.data == (const uint8_t *)iam_unknown_value) {
        return denies;
    }
    if (text.size > TEMPLATE_TEXT_MAX) {
        judge->failed = true;
        return false;
    }
    subject_set(&judge->value, text, operation->is_folded);
    if (!read_operand(operation->test, text, &asked)) {
        return operation->is_negated; /* nothing of that kind, so it equals none */
    }
    for (uint32_t i = 0; i < condition->count && found != MATCH_YES; i++) {
        enum match match = value_matches(judge, operation, &condition->values[i], &asked);
        found = match == MATCH_NO ? found : match;
    }
    return operation->is_negated ? found == MATCH_NO || (found == MATCH_UNKNOWN && denies)
                                 : found == MATCH_YES;
}

bool condition_demands_value(const struct condition *condition)
{
    return condition->operation->test == TEST_TEXT && !condition->operation->is_negated &&
           !condition_holds_without(condition);
}

bool condition_holds_without(const struct condition *condition)
{
    const struct operation *operation = condition->operation;
    return operation->test == TEST_NULL ? condition->values[0].flag
                                        : condition->if_exists || condition->set == OF_ALL ||
                                              (condition->set != OF_ONE && operation->is_negated);
}

static bool condition_holds(struct judge *judge, const struct condition *condition, bool denies)
{
    uint32_t count, holds = 0;
    struct bytes room;
    const struct bytes *values = judge_values(judge, condition->key, condition->tag, &room, &count);
    const struct operation *operation = condition->operation;
    if (operation->test == TEST_NULL) {
        bool may_be_missing = count > 0 && values[0].data == (const uint8_t *)iam_unknown_value &&
                              judge->question->caller->kind == IAM_FEDERATED;
        return may_be_missing ? denies : condition->values[0].flag == (count == 0);
    }
    if (count == 0) {
        return condition_holds_without(condition);
    }
    for (uint32_t i = 0; i < count; i++) {
        holds += value_holds(judge, condition, values[i], denies);
    }
    bool must_all =
        condition->set == OF_ALL || (condition->set == OF_ANY_KIND && operation->is_negated);
    return must_all ? holds == count : holds > 0;
}

/* Adding the tag "Env" must not lift a Deny by the tag "env". */
static bool denies_in_other_spelling(struct judge *judge, const struct condition *condition)
{
    const struct iam_question *question = judge->question;
    for (size_t i = 0; key_has_spellings(condition->key) && i < question->fact_count; i++) {
        const struct iam_fact *fact = &question->facts[i];
        if (fact_is_named(fact, condition->key, condition->tag) &&
            !bytes_equal(fact->tag, condition->tag)) {
            struct condition other = *condition;
            other.tag = fact->tag;
            if (condition_holds(judge, &other, true)) {
                return true;
            }
        }
    }
    return false;
}

bool judge_conditions(struct judge *judge, const struct statement *statement)
{
    for (uint32_t i = 0; i < statement->condition_count; i++) {
        const struct condition *condition = &statement->conditions[i];
        if (!condition_holds(judge, condition, statement->denies) &&
            !(statement->denies && denies_in_other_spelling(judge, condition))) {
            return false;
        }
    }
    return true;
}
