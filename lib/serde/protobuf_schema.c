/* Compiles .proto files of proto2, proto3 and the editions. All files share one space of names, so
 * imports are not followed. Services, extensions and most options are passed over. */
#include <ctype.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "lib/serde/output.h"
#include "lib/serde/protobuf_descriptor.h"
#include "lib/serde/protobuf_text.h"
#include "lib/serde/types.h"

enum { PROTOBUF_NUMBER_MAX = (1 << 29) - 1 };

static const struct serde_logical well_known_types[] = {
    {"google.protobuf.Timestamp", KIND_RECORD, MEANS_INSTANT, "timestamp", NULL, 0},
    {"google.protobuf.Duration", KIND_RECORD, MEANS_DURATION, "string", "Interval", 0},
    {"google.protobuf.DoubleValue", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.FloatValue", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.Int64Value", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.UInt64Value", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.Int32Value", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.UInt32Value", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.BoolValue", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.StringValue", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.BytesValue", KIND_RECORD, MEANS_ITS_FIELD, NULL, NULL, 0},
    {"google.protobuf.Struct", KIND_RECORD, MEANS_ITS_FIELD, "string", "Json", 0},
    {"google.protobuf.ListValue", KIND_RECORD, MEANS_ITS_FIELD, "string", "Json", 0},
    {"google.protobuf.Value", KIND_RECORD, MEANS_ITS_FIELD, "string", NULL, 0},
    {"google.protobuf.NullValue", KIND_NULL, MEANS_ITSELF, NULL, NULL, 0},
    {"google.type.Date", KIND_RECORD, MEANS_DATE, "date", NULL, 0},
    {"google.type.TimeOfDay", KIND_RECORD, MEANS_TIME, "string", "Time", 0},
    {"confluent.type.Decimal", KIND_RECORD, MEANS_SCALED_DECIMAL, NULL, NULL, 0},
};

static const struct {
    const char *name;
    enum serde_kind kind;
    enum serde_wire wire;
} protobuf_scalars[] = {
    {"double", KIND_DOUBLE, WIRE_64},     {"float", KIND_FLOAT, WIRE_32},
    {"int32", KIND_INT32, WIRE_VARINT},   {"int64", KIND_INT64, WIRE_VARINT},
    {"uint32", KIND_UINT32, WIRE_VARINT}, {"uint64", KIND_UINT64, WIRE_VARINT},
    {"sint32", KIND_INT32, WIRE_VARINT},  {"sint64", KIND_INT64, WIRE_VARINT},
    {"fixed32", KIND_UINT32, WIRE_32},    {"fixed64", KIND_UINT64, WIRE_64},
    {"sfixed32", KIND_INT32, WIRE_32},    {"sfixed64", KIND_INT64, WIRE_64},
    {"bool", KIND_BOOLEAN, WIRE_VARINT},  {"string", KIND_STRING, WIRE_BYTES},
    {"bytes", KIND_BYTES, WIRE_BYTES},
};

/* A message or an enum whose body is being read. A file is one too, with its package as the name. */
struct protobuf_body {
    struct serde_type *type, **last_inner;
    struct serde_field *fields;
    size_t count, capacity;
};

struct protobuf_parser {
    struct serde_compiler *c;
    struct protobuf_text text;
    struct bytes file; /* its name */
    bool is_main;
    struct protobuf_options defaults; /* of the file */
    unsigned depth;
    struct serde_types messages; /* of all files */
};

static void protobuf_body_release(struct protobuf_body *body)
{
    free(body->fields);
}

static bool protobuf_expected(struct protobuf_parser *p, const char *what)
{
    struct bytes file = utf8_cut(p->file, 80), token = utf8_cut(p->text.token, 40);
    return compiler_fail(
        p->c, "%.*s%sline %zu: %s is expected at %s%.*s", (int)file.size, (const char *)file.data,
        file.size > 0 ? ", " : "", protobuf_line(&p->text), what,
        p->text.kind == PROTOBUF_END ? "the end" : "", (int)token.size, (const char *)token.data);
}

static bool protobuf_expect(struct protobuf_parser *p, const char *sign)
{
    return protobuf_take(&p->text, sign) || protobuf_expected(p, sign);
}

static bool protobuf_take_name(struct protobuf_parser *p, struct bytes *out)
{
    *out = p->text.token;
    if (p->text.kind != PROTOBUF_WORD || isdigit(out->data[0]) != 0 ||
        out->size >= SERDE_NAME_BYTES_MAX) {
        return protobuf_expected(p, "a name");
    }
    protobuf_next(&p->text);
    return true;
}

static bool protobuf_skip_to(struct protobuf_parser *p, const char *end,
                             struct protobuf_options *options)
{
    return protobuf_skip(&p->text, end, options) || protobuf_expected(p, end);
}

/* Whether `word NAME {` follows. A keyword can also be the type of a field. */
static bool protobuf_opens(struct protobuf_parser *p, const char *word)
{
    struct protobuf_text ahead = p->text;
    if (!protobuf_take(&ahead, word)) {
        return false;
    }
    struct protobuf_text name = ahead;
    protobuf_next(&ahead);
    p->text = protobuf_is(&ahead, "{") ? name : p->text;
    return protobuf_is(&ahead, "{");
}

/* Edition 2024 can put `export` or `local` before a message or an enum. */
static bool protobuf_opens_type(struct protobuf_parser *p, const char *word)
{
    const struct protobuf_text before = p->text;
    (void)(protobuf_take(&p->text, "export") || protobuf_take(&p->text, "local"));
    bool opens = protobuf_opens(p, word);
    p->text = opens ? p->text : before;
    return opens;
}

/* A scalar, or KIND_UNDEFINED with the name as it is written. */
static struct serde_type *protobuf_take_type(struct protobuf_parser *p)
{
    struct bytes name;
    struct serde_type *type =
        protobuf_take_name(p, &name) ? compiler_new_type(p->c, KIND_UNDEFINED) : NULL;
    for (size_t i = 0; type != NULL && i < sizeof(protobuf_scalars) / sizeof(protobuf_scalars[0]);
         i++) {
        if (serde_is(name, protobuf_scalars[i].name)) {
            type->kind = protobuf_scalars[i].kind;
            type->wire = protobuf_scalars[i].wire;
            type->is_zigzag = strncmp(protobuf_scalars[i].name, "sint", 4) == 0;
            return type;
        }
    }
    if (type != NULL) {
        type->name = compiler_join(p->c, bytes_of("", 0), name);
    }
    return p->c->status == STATUS_OK ? type : NULL;
}

static bool protobuf_add_field(struct protobuf_parser *p, struct protobuf_body *body,
                               struct serde_field field, struct bytes name)
{
    if (!ARRAY_ROOM(body->fields, body->count, body->capacity)) {
        return compiler_lacks_memory(p->c);
    }
    body->fields[body->count] = field;
    return compiler_name_field(p->c, &body->fields[body->count++], name);
}

/* Of an enum's aliases, the first one is its name. */
static int compare_numbers(const void *a, const void *b)
{
    const struct serde_field *x = *(const struct serde_field *const *)a,
                             *y = *(const struct serde_field *const *)b;
    return x->number != y->number ? (x->number > y->number) - (x->number < y->number)
                                  : (x > y) - (x < y);
}

static bool protobuf_begin_type(struct protobuf_parser *p, const struct protobuf_body *outer,
                                enum serde_kind kind, struct bytes name, struct protobuf_body *out)
{
    struct serde_type *type = out->type = compiler_new_type(p->c, kind);
    if (type == NULL) {
        return false;
    }
    out->last_inner = &type->first_inner;
    type->wire = kind == KIND_ENUM ? WIRE_VARINT : WIRE_BYTES;
    type->name = compiler_join(p->c, outer->type->name, name);
    return type->name.size > 0 &&
           (compiler_find(p->c, type->name) != NULL || compiler_register(p->c, type)) &&
           (kind == KIND_ENUM ||
            (compiler_append(p->c, &p->messages, type) &&
             (!p->is_main || compiler_append(p->c, &p->c->schema->messages, type))));
}

static bool protobuf_end_type(struct protobuf_parser *p, const struct protobuf_body *body)
{
    struct serde_type *type = body->type;
    type->fields = arena_take(p->c->arena, (body->count + 1) * sizeof(*type->fields));
    type->sorted = arena_take(p->c->arena, (body->count + 1) * sizeof(*type->sorted));
    const size_t items = type->kind == KIND_ENUM ? 0 : body->count + type->oneofs;
    type->defaults = arena_take(p->c->arena, (items + 1) * sizeof(*type->defaults));
    if (type->fields == NULL || type->sorted == NULL || type->defaults == NULL) {
        return compiler_lacks_memory(p->c);
    }
    for (; type->count < body->count; type->count++) {
        type->fields[type->count] = body->fields[type->count];
        type->sorted[type->count] = &type->fields[type->count];
    }
    array_sort(type->sorted, type->count, sizeof(*type->sorted), compare_numbers);
    for (uint32_t i = 1; type->kind == KIND_RECORD && i < type->count; i++) {
        if (type->sorted[i]->number == type->sorted[i - 1]->number) {
            return compiler_fail(p->c, "%.120s has two fields with the number %d",
                                 (const char *)type->name.data, type->sorted[i]->number);
        }
    }
    return true;
}

/* `= NUMBER [OPTIONS]` */
static bool protobuf_read_number(struct protobuf_parser *p, bool is_field, int32_t *out,
                                 struct protobuf_options *options)
{
    if (!protobuf_expect(p, "=")) {
        return false;
    }
    if (!protobuf_take_number(&p->text, out) ||
        (is_field && (*out < 1 || *out > PROTOBUF_NUMBER_MAX))) {
        return protobuf_expected(p, is_field ? "a number from 1 to 536870911" : "a number");
    }
    return !protobuf_take(&p->text, "[") || protobuf_skip_to(p, "]", options);
}

static bool protobuf_read_enum(struct protobuf_parser *p, const struct protobuf_body *outer)
{
    AUTO(protobuf_body_release) struct protobuf_body body = {0};
    struct protobuf_options ignored = {0};
    struct bytes name;
    bool is_good = protobuf_take_name(p, &name) && protobuf_expect(p, "{") &&
                   protobuf_begin_type(p, outer, KIND_ENUM, name, &body);
    while (is_good && !protobuf_take(&p->text, "}")) {
        struct serde_field symbol = {0};
        is_good = protobuf_is(&p->text, "option") || protobuf_is(&p->text, "reserved") ||
                          protobuf_is(&p->text, ";")
                      ? protobuf_skip_to(p, ";", &ignored)
                      : protobuf_take_name(p, &name) &&
                            protobuf_read_number(p, false, &symbol.number, &ignored) &&
                            protobuf_expect(p, ";") && protobuf_add_field(p, &body, symbol, name);
    }
    return is_good && protobuf_end_type(p, &body);
}

/* Behind `map<`. As in protoc, the field my_tags is a list of the nested message MyTagsEntry. */
static struct serde_type *protobuf_read_entry(struct protobuf_parser *p,
                                              const struct protobuf_body *outer,
                                              struct bytes *out_name)
{
    AUTO(protobuf_body_release) struct protobuf_body body = {0};
    struct serde_field key = {.number = 1, .type = protobuf_take_type(p)}, value = {.number = 2};
    value.type = key.type != NULL && protobuf_expect(p, ",") ? protobuf_take_type(p) : NULL;
    if (value.type == NULL || !protobuf_expect(p, ">") || !protobuf_take_name(p, out_name)) {
        return NULL;
    }
    char name[SERDE_NAME_BYTES_MAX + sizeof("Entry")], *at = name;
    for (size_t i = 0; i < out_name->size; i++) {
        uint8_t letter = out_name->data[i];
        *at = (char)(i == 0 || out_name->data[i - 1] == '_' ? toupper(letter) : letter);
        at += letter != '_';
    }
    memcpy(at, "Entry", sizeof("Entry"));
    if (!protobuf_begin_type(p, outer, KIND_RECORD, bytes_of_string(name), &body) ||
        !protobuf_add_field(p, &body, key, bytes_of_string("key")) ||
        !protobuf_add_field(p, &body, value, bytes_of_string("value")) ||
        !protobuf_end_type(p, &body)) {
        return NULL;
    }
    body.type->is_map_entry = true;
    return body.type;
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

static struct serde_type *protobuf_read_message(struct protobuf_parser *p,
                                                struct protobuf_body *outer, struct bytes name);

/* A group is a field and its message in one. The field has the name in lower case. */
static bool protobuf_read_group(struct protobuf_parser *p, struct protobuf_body *body,
                                struct serde_field *field, struct bytes *name)
{
    field->type = protobuf_read_message(p, body, *name);
    uint8_t *lower = arena_take(&p->c->scratch, name->size);
    for (size_t i = 0; lower != NULL && i < name->size; i++) {
        lower[i] = (uint8_t)tolower(name->data[i]);
    }
    name->data = lower;
    return field->type != NULL && (lower != NULL || compiler_lacks_memory(p->c));
}

static bool protobuf_read_field(struct protobuf_parser *p, struct protobuf_body *body,
                                uint32_t oneof)
{
    struct protobuf_options options = {.has_presence = p->defaults.has_presence, .scale = 18};
    struct serde_field field = {.oneof = oneof};
    struct bytes name = {0};
    bool is_repeated = protobuf_take(&p->text, "repeated");
    options.has_presence |=
        protobuf_take(&p->text, "optional") || protobuf_take(&p->text, "required");
    struct protobuf_text ahead = p->text;
    bool is_map = protobuf_take(&ahead, "map") && protobuf_take(&ahead, "<");
    bool may_be_group = protobuf_is(&p->text, "group");
    p->text = is_map ? ahead : p->text;
    field.type = is_map ? protobuf_read_entry(p, body, &name) : protobuf_take_type(p);
    if (field.type == NULL || (!is_map && !protobuf_take_name(p, &name)) ||
        !protobuf_read_number(p, true, &field.number, &options) ||
        !(may_be_group && protobuf_is(&p->text, "{") ? protobuf_read_group(p, body, &field, &name)
                                                     : protobuf_expect(p, ";"))) {
        return false;
    }
    field.type->precision = options.precision;
    field.type->scale = options.scale;
    field.is_optional = options.has_presence || oneof != 0;
    if (is_repeated || is_map) {
        struct serde_type *list = compiler_new_type(p->c, KIND_ARRAY);
        if (list == NULL) {
            return false;
        }
        list->item = field.type;
        field = (struct serde_field){.type = list, .number = field.number};
    }
    return protobuf_add_field(p, body, field, name);
}

static bool protobuf_read_oneof(struct protobuf_parser *p, struct protobuf_body *body)
{
    struct protobuf_options ignored = {0};
    struct bytes name;
    uint32_t oneof = ++body->type->oneofs;
    bool is_good = protobuf_take_name(p, &name) && protobuf_expect(p, "{");
    bool is_empty = true;
    while (is_good && !protobuf_take(&p->text, "}")) {
        bool is_field = !protobuf_is(&p->text, "option") && !protobuf_is(&p->text, ";");
        is_good =
            is_field ? protobuf_read_field(p, body, oneof) : protobuf_skip_to(p, ";", &ignored);
        is_empty &= !is_field;
    }
    body->type->oneofs -= is_empty;
    return is_good;
}

/* Its fields are dropped. But a group among them declares a message, which has an index. */
static bool protobuf_read_extension(struct protobuf_parser *p, struct protobuf_body *body)
{
    AUTO(protobuf_body_release)
    struct protobuf_body dropped = {.type = body->type, .last_inner = body->last_inner};
    struct bytes name;
    bool is_good = protobuf_take_name(p, &name) && protobuf_expect(p, "{");
    while (is_good && !protobuf_take(&p->text, "}")) {
        is_good = protobuf_take(&p->text, ";") || protobuf_read_field(p, &dropped, 0);
    }
    body->last_inner = dropped.last_inner;
    return is_good;
}

/* One statement of a message, or of a file if the depth is 0. */
static bool protobuf_read_statement(struct protobuf_parser *p, struct protobuf_body *body,
                                    struct protobuf_options *options)
{
    struct protobuf_text *text = &p->text;
    struct bytes name;
    if (protobuf_opens_type(p, "message")) {
        return protobuf_take_name(p, &name) && protobuf_read_message(p, body, name) != NULL;
    }
    if (protobuf_opens_type(p, "enum")) {
        return protobuf_read_enum(p, body);
    }
    if (protobuf_opens(p, "extend")) {
        return protobuf_read_extension(p, body);
    }
    if (protobuf_opens(p, "service")) {
        return protobuf_take_name(p, &name) && protobuf_expect(p, "{") &&
               protobuf_skip_to(p, "}", &(struct protobuf_options){0});
    }
    if (protobuf_is(text, "option") || protobuf_is(text, ";") ||
        (p->depth > 0 ? protobuf_is(text, "reserved") || protobuf_is(text, "extensions")
                      : protobuf_is(text, "syntax") || protobuf_is(text, "edition") ||
                            protobuf_is(text, "import") || protobuf_is(text, "package"))) {
        return protobuf_skip_to(p, ";", options);
    }
    if (p->depth == 0) {
        return protobuf_expected(p, "a message, an enum, an import or an option");
    }
    return protobuf_opens(p, "oneof") ? protobuf_read_oneof(p, body)
                                      : protobuf_read_field(p, body, 0);
}

/* At its opening brace. */
static struct serde_type *protobuf_read_message(struct protobuf_parser *p,
                                                struct protobuf_body *outer, struct bytes name)
{
    AUTO(protobuf_body_release) struct protobuf_body body = {0};
    struct protobuf_options options = {0};
    if (++p->depth > SERDE_DEPTH_MAX) {
        (void)compiler_fail(p->c, "its messages are nested more than %d deep", SERDE_DEPTH_MAX);
        return NULL;
    }
    bool is_good =
        protobuf_expect(p, "{") && protobuf_begin_type(p, outer, KIND_RECORD, name, &body);
    while (is_good && !protobuf_take(&p->text, "}")) {
        is_good = protobuf_read_statement(p, &body, &options);
    }
    p->depth--;
    if (!is_good || !protobuf_end_type(p, &body)) {
        return NULL;
    }
    body.type->is_map_entry = options.is_map_entry;
    *outer->last_inner = body.type;
    outer->last_inner = &body.type->sibling;
    return body.type;
}

/* NOLINTEND(misc-no-recursion) */

/* Its package can follow its messages. */
static struct bytes package_of(struct protobuf_text text)
{
    for (size_t depth = 0; text.kind != PROTOBUF_END; protobuf_next(&text)) {
        depth += protobuf_is(&text, "{");
        depth -= protobuf_is(&text, "}");
        struct protobuf_text ahead = text;
        if (depth == 0 && protobuf_take(&ahead, "package") && ahead.kind == PROTOBUF_WORD) {
            return ahead.token;
        }
    }
    return bytes_of("", 0);
}

static struct serde_type *protobuf_read_file(struct protobuf_parser *p, struct serde_reference file)
{
    struct protobuf_body body = {.type = compiler_new_type(p->c, KIND_UNDEFINED)};
    struct protobuf_text first = p->text = protobuf_text_of(file.text);
    if (body.type == NULL) {
        return NULL;
    }
    struct bytes package = package_of(first);
    body.type->name = package.size > 0 ? compiler_join(p->c, bytes_of("", 0), package) : package;
    body.last_inner = &body.type->first_inner;
    p->file = file.name;
    p->defaults.has_presence = !(protobuf_take(&first, "syntax") && protobuf_take(&first, "=") &&
                                 serde_is(first.token, "proto3"));
    while (p->text.kind != PROTOBUF_END && protobuf_read_statement(p, &body, &p->defaults)) {
    }
    return p->c->status == STATUS_OK ? body.type : NULL;
}

static struct serde_type *protobuf_read_file_or_descriptor(struct protobuf_parser *p,
                                                           struct serde_reference file)
{
    AUTO(buf_release) struct buf text = {0};
    enum status status = protobuf_descriptor_to_text(file.text, &text);
    if (status == STATUS_INVALID) {
        (void)compiler_fail(p->c, "it is neither a .proto file nor a descriptor in base64");
        return NULL;
    }
    file.text = status == STATUS_OK ? arena_copy(&p->c->scratch, buf_bytes(&text)) : file.text;
    if (status == STATUS_NO_MEMORY || file.text.data == NULL) {
        (void)compiler_lacks_memory(p->c);
        return NULL;
    }
    return protobuf_read_file(p, file);
}

/* ---- names ---- */

/* From the innermost scope outwards. NULL: there is none. */
static struct serde_type *protobuf_look_up(const struct serde_compiler *c, struct bytes scope,
                                           struct bytes name)
{
    uint8_t full[2 * SERDE_NAME_BYTES_MAX + 1];
    if (name.data[0] == '.') {
        return compiler_find(c, bytes_of(name.data + 1, name.size - 1));
    }
    memcpy(full, scope.data, scope.size);
    while (scope.size > 0) {
        full[scope.size] = '.';
        memcpy(full + scope.size + 1, name.data, name.size);
        struct serde_type *type = compiler_find(c, bytes_of(full, scope.size + 1 + name.size));
        if (type != NULL) {
            return type;
        }
        scope.size -= serde_last_name(scope).size;
        scope.size -= scope.size > 0;
    }
    return compiler_find(c, name);
}

static bool is_map_entry(const struct serde_type *type)
{
    if (!type->is_map_entry || type->count != 2 || type->oneofs > 0) {
        return false;
    }
    const struct serde_type *key = type->fields[0].type;
    return type->fields[0].number == 1 && key->name.size == 0 &&
           ((key->kind >= KIND_BOOLEAN && key->kind <= KIND_UINT64) || key->kind == KIND_STRING);
}

/* A name without a definition stays KIND_UNDEFINED. Only a record that has its field fails. */
static void protobuf_resolve(const struct serde_compiler *c, const struct serde_type *message,
                             struct serde_field *field)
{
    struct serde_type **link = field->type->kind == KIND_ARRAY ? &field->type->item : &field->type;
    struct serde_type *named = *link;
    struct serde_type *type =
        named->kind == KIND_UNDEFINED ? protobuf_look_up(c, message->name, named->name) : NULL;
    if (type != NULL && type->meaning == MEANS_SCALED_DECIMAL) {
        /* Each field has its own precision and scale. */
        int32_t precision = named->precision, scale = named->scale;
        *named = *type;
        named->precision = precision;
        named->scale = scale;
    } else if (type != NULL) {
        *link = type;
    }
    field->is_optional |= field->type->kind == KIND_RECORD || field->type->kind == KIND_UNDEFINED;
}

static int compare_type_names(const void *a, const void *b)
{
    return strcmp((const char *)(*(struct serde_type *const *)a)->name.data,
                  (const char *)(*(struct serde_type *const *)b)->name.data);
}

static void protobuf_link(struct serde_compiler *c, const struct serde_types *messages)
{
    for (size_t i = 0; i < messages->count; i++) {
        for (uint32_t f = 0; f < messages->type[i]->count; f++) {
            protobuf_resolve(c, messages->type[i], &messages->type[i]->fields[f]);
        }
    }
    for (size_t i = 0; i < messages->count; i++) {
        for (uint32_t f = 0; f < messages->type[i]->count; f++) {
            struct serde_type *list = messages->type[i]->fields[f].type;
            if (list->kind == KIND_ARRAY && is_map_entry(list->item)) {
                list->kind = KIND_MAP;
                list->entry = list->item;
                list->item = list->entry->fields[1].type;
            }
        }
        protobuf_prepare(messages->type[i]);
    }
    array_sort(c->schema->messages.type, c->schema->messages.count, sizeof(struct serde_type *),
               compare_type_names);
}

static bool protobuf_read_files(struct protobuf_parser *p)
{
    struct serde_compiler *c = p->c;
    for (const char *const *text = protobuf_known_files; *text != NULL; text++) {
        const struct serde_reference file = {bytes_of("", 0), bytes_of_string(*text)};
        if (protobuf_read_file(p, file) == NULL) {
            return false;
        }
    }
    for (size_t i = 0; i < sizeof(well_known_types) / sizeof(well_known_types[0]); i++) {
        struct serde_type *type = compiler_find(c, bytes_of_string(well_known_types[i].name));
        type->logical = &well_known_types[i];
        type->kind = well_known_types[i].kind;
        type->meaning = well_known_types[i].meaning;
    }
    for (size_t i = 0; i < c->count; i++) {
        p->is_main = i == 0;
        struct serde_type *file = protobuf_read_file_or_descriptor(p, c->texts[i]);
        if (file == NULL) {
            return false;
        }
        c->schema->root = i == 0 ? file : c->schema->root;
    }
    return c->schema->messages.count > 0 || compiler_fail(c, "it has no message");
}

bool protobuf_compile(struct serde_compiler *c)
{
    struct protobuf_parser p = {.c = c};
    bool is_read = protobuf_read_files(&p);
    if (is_read) {
        protobuf_link(c, &p.messages);
    }
    free(p.messages.type);
    return is_read;
}
