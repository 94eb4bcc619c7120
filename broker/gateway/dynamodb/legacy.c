/* What clients sent before there were expressions, and KCL still does: made into the same programs.
 */
#include "broker/gateway/dynamodb/private.h"

#define VALIDATION "com.amazon.coral.validate#ValidationException"

/* A step with the attribute of that name. */
static enum status add_name(struct buf *out, struct bytes name)
{
    const struct path path = {.count = 1, .element[0].name = name};
    enum status status = buf_append(out, &(uint8_t){STEP_PATH}, 1);
    return status == STATUS_OK ? item_path_encode(out, &path) : status;
}

static enum status add_step(struct buf *out, enum program_step step)
{
    uint8_t byte = (uint8_t)step;
    return buf_append(out, &byte, 1);
}

static bool read_value(struct call *c, struct bytes json, struct attribute *out)
{
    enum status status = attribute_from_json(json, &c->r->arena, out, &c->why);
    if (status == STATUS_INVALID) {
        call_fail(c, status, "An attribute's value has a wrong type.");
    } else if (status != STATUS_OK) {
        call_fail(c, status, NULL);
    }
    return status == STATUS_OK;
}

/* ---- Expected ---- */

static bool refuse_expected(struct call *c, struct bytes name, const char *why)
{
    table_call_refuse(c, VALIDATION,
                      "One or more parameter values were invalid: %s for Attribute: %.*s", why,
                      PRINT_BYTES(name));
    return false;
}

static void note(struct call *c, enum status status)
{
    c->r->arena.failed = c->r->arena.failed || status != STATUS_OK;
}

/* A value out of its JSON, as an operand. False: answered. */
static bool add_value(struct call *c, struct bytes json, struct buf *out)
{
    struct attribute value;
    if (!read_value(c, json, &value)) {
        return false;
    }
    note(c, add_step(out, STEP_VALUE));
    note(c, attribute_encode(&value, out));
    return true;
}

/* {"ComparisonOperator": "NE", "Value": …}, or with an AttributeValueList. */
static bool read_operator(struct call *c, struct bytes name, const struct json_members *in,
                          const char *operator, struct buf * out)
{
    enum { ANY = 100 };
    static const struct {
        const char *name;
        uint32_t values;
        enum program_step step;
        bool is_not;
    } operators[] = {{"EQ", 1, STEP_EQUAL, false},
                     {"NE", 1, STEP_DIFFERENT, false},
                     {"LT", 1, STEP_LESS, false},
                     {"LE", 1, STEP_AT_MOST, false},
                     {"GT", 1, STEP_GREATER, false},
                     {"GE", 1, STEP_AT_LEAST, false},
                     {"NOT_NULL", 0, STEP_EXISTS, false},
                     {"NULL", 0, STEP_IS_ABSENT, false},
                     {"CONTAINS", 1, STEP_CONTAINS, false},
                     {"NOT_CONTAINS", 1, STEP_CONTAINS, true},
                     {"BEGINS_WITH", 1, STEP_BEGINS_WITH, false},
                     {"BETWEEN", 2, STEP_BETWEEN, false},
                     {"IN", ANY, STEP_IN, false}};
    enum { OPERATORS = sizeof(operators) / sizeof(*operators) };
    struct json_members values;
    struct bytes one = member_of_json(in, "Value");
    size_t at = 0;
    while (at < OPERATORS && strcmp(operator, operators[at].name) != 0) {
        at++;
    }
    if (!read_list(c, member_of_json(in, "AttributeValueList"), &values)) {
        return false;
    }
    uint32_t count = values.count + (one.size > 0);
    if (at == OPERATORS ||
        (operators[at].values == ANY ? count == 0 || count > ANY : count != operators[at].values)) {
        return refuse_expected(c, name, "Invalid ComparisonOperator, or number of its values,");
    }
    note(c, add_name(out, name));
    for (uint32_t i = 0; i < count; i++) {
        if (!add_value(c, one.size > 0 ? one : values.member[i].value, out)) {
            return false;
        }
    }
    note(c, add_step(out, operators[at].step));
    if (operators[at].step == STEP_IN) {
        note(c, count_encode(out, count));
    }
    if (operators[at].is_not) {
        note(c, add_step(out, STEP_NOT));
    }
    return true;
}

static bool read_one_expected(struct call *c, const struct json_member *member, struct buf *out)
{
    struct json_members in;
    const char *operator;
    bool exists = true;
    if (!read_object(c, member->value, &in) ||
        !read_text(c, &in, "ComparisonOperator", &operator) ||
        (member_of_json(&in, "Exists").size > 0 && !read_truth(c, &in, "Exists", &exists))) {
        return false;
    }
    if (operator[0] != '\0') {
        return read_operator(c, member->name, &in, operator, out);
    }
    struct bytes json = member_of_json(&in, "Value");
    if (exists && json.size == 0) {
        return refuse_expected(c, member->name, "Value must be provided when Exists is true");
    }
    if (!exists && json.size > 0) {
        return refuse_expected(c, member->name, "Value cannot be used when Exists is false");
    }
    note(c, add_name(out, member->name));
    if (exists && !add_value(c, json, out)) {
        return false;
    }
    note(c, add_step(out, exists ? STEP_EQUAL : STEP_IS_ABSENT));
    return true;
}

bool read_expected(struct call *c, const struct json_members *in, ProtobufCBinaryData *out)
{
    struct json_members all;
    const char *operator;
    struct buf program = {0};
    struct bytes json = member_of_json(in, "Expected");
    if (!read_object(c, json, &all) || !read_text(c, in, "ConditionalOperator", &operator)) {
        return false;
    }
    if (operator[0] != '\0' && strcmp(operator, "AND") != 0 && strcmp(operator, "OR") != 0) {
        table_call_refuse(c, VALIDATION, "ConditionalOperator is AND or OR, not '%s'", operator);
        return false;
    }
    if (json.size > 0 && member_of_json(in, "ConditionExpression").size > 0) {
        table_call_refuse(
            c, VALIDATION,
            "Can not use both expression and non-expression parameters in the same request: "
            "Non-expression parameters: {Expected} Expression parameters: "
            "{ConditionExpression}");
        return false;
    }
    for (uint32_t i = 0; i < all.count; i++) {
        if (!read_one_expected(c, &all.member[i], &program)) {
            buf_release(&program);
            return false;
        }
        if (i > 0 &&
            add_step(&program, strcmp(operator, "OR") == 0 ? STEP_OR : STEP_AND) != STATUS_OK) {
            c->r->arena.failed = true;
        }
    }
    if (all.count > 0) {
        *out = call_keep(c, &program);
    }
    return true;
}

/* ---- AttributeUpdates ---- */

static bool add_change(struct call *c, const struct path *path, const char *action,
                       const struct attribute *value, struct buf *out)
{
    struct buf program = {0};
    bool has_value = value->kind != ATTRIBUTE_KINDS;
    enum status status;
    if (strcmp(action, "DELETE") == 0 && !has_value) {
        status = change_remove(out, path);
    } else if (!has_value) {
        table_call_refuse(
            c, VALIDATION,
            "One or more parameter values were invalid: Only DELETE action is allowed when "
            "no attribute value is specified");
        return false;
    } else if (strcmp(action, "DELETE") == 0 || strcmp(action, "ADD") == 0) {
        status = change_by(out, action[0] == 'A' ? CHANGE_ADD : CHANGE_DELETE, path, value);
    } else if (action[0] == '\0' || strcmp(action, "PUT") == 0) {
        status = add_step(&program, STEP_VALUE);
        status = status == STATUS_OK ? attribute_encode(value, &program) : status;
        status = status == STATUS_OK ? change_set(out, path, buf_bytes(&program)) : status;
        buf_release(&program);
    } else {
        table_call_refuse(c, VALIDATION,
                          "An action of AttributeUpdates is PUT, ADD or DELETE, not '%s'", action);
        return false;
    }
    c->r->arena.failed = c->r->arena.failed || status != STATUS_OK;
    return true;
}

static bool read_update(struct call *c, const struct json_member *member, struct buf *out)
{
    const struct path path = {.count = 1, .element[0].name = member->name};
    struct attribute value = {.kind = ATTRIBUTE_KINDS};
    struct json_members in;
    const char *action;
    if (!read_object(c, member->value, &in) || !read_text(c, &in, "Action", &action)) {
        return false;
    }
    struct bytes json = member_of_json(&in, "Value");
    return (json.size == 0 || read_value(c, json, &value)) &&
           add_change(c, &path, action, &value, out);
}

bool read_attribute_updates(struct call *c, const struct json_members *in, ProtobufCBinaryData *out)
{
    struct json_members all;
    struct buf changes = {0};
    struct bytes json = member_of_json(in, "AttributeUpdates");
    if (json.size > 0 && member_of_json(in, "UpdateExpression").size > 0) {
        table_call_refuse(
            c, VALIDATION,
            "Can not use both expression and non-expression parameters in the same request: "
            "Non-expression parameters: {AttributeUpdates} Expression parameters: "
            "{UpdateExpression}");
        return false;
    }
    bool good = read_object(c, json, &all);
    for (uint32_t i = 0; i < all.count && good; i++) {
        good = read_update(c, &all.member[i], &changes);
    }
    if (!good) {
        buf_release(&changes);
    } else if (all.count > 0) {
        *out = call_keep(c, &changes);
    }
    return good;
}

bool read_attributes_to_get(struct call *c, const struct json_members *in, ProtobufCBinaryData *out)
{
    struct json_members names;
    struct buf paths = {0};
    struct bytes json = member_of_json(in, "AttributesToGet");
    bool good = read_list(c, json, &names);
    for (uint32_t i = 0; i < names.count && good; i++) {
        struct path path = {.count = 1};
        good =
            text_from_json(names.member[i].value, &c->r->arena, &path.element[0].name) == STATUS_OK;
        if (!good) {
            call_fail(c, STATUS_INVALID, "AttributesToGet is a list of names.");
        } else if (item_path_encode(&paths, &path) != STATUS_OK) {
            c->r->arena.failed = true;
        }
    }
    if (good && names.count > 0) {
        *out = call_keep(c, &paths);
    } else {
        buf_release(&paths);
    }
    return good;
}
