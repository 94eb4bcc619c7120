#include "base/array.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/serde/known.h"
#include "lib/serde/output.h"

/* A lack of memory shows at the history's arena. Until then, what is NULL is passed over. */

void serde_history_release(struct serde_history *history)
{
    arena_release(&history->arena);
    buf_release(&history->versions);
    *history = (struct serde_history){0};
}

static void raise_to(struct serde_history *h, uint32_t *number, uint32_t value)
{
    h->changes += value > *number;
    *number = value > *number ? value : *number;
}

static void lower_to(struct serde_history *h, uint32_t *number, uint32_t value)
{
    h->changes += value < *number;
    *number = value < *number ? value : *number;
}

void serde_history_pin(struct serde_history *history)
{
    raise_to(history, &history->pinned, history->newest);
}

/* ---- facts ---- */

/* Its name is "SCOPE/NAME", or the name alone. */
static struct known_type *find_type(const struct serde_history *h, struct bytes scope,
                                    struct bytes name)
{
    const size_t from = scope.size + (scope.size > 0);
    struct known_type *type = h->types;
    while (type != NULL && !(type->name.size == from + name.size &&
                             bytes_equal(bytes_of(type->name.data, scope.size), scope) &&
                             bytes_equal(bytes_of(type->name.data + from, name.size), name))) {
        type = type->next;
    }
    return type;
}

/* Kafka Connect's converter numbers a message's fields by their positions. These are its names for messages
 * of Debezium, and for those without a name. */
static bool is_of_connect(struct bytes name)
{
    static const char unnamed[] = "ConnectDefault";
    const uint8_t *slash = memrchr(name.data, '/', name.size);
    name = serde_last_name(slash ? bytes_of(slash + 1, (size_t)(name.data + name.size - slash - 1))
                                 : name);
    return serde_is(name, "Envelope") || serde_is(name, "Value") || serde_is(name, "Key") ||
           (name.size > strlen(unnamed) && memcmp(name.data, unnamed, strlen(unnamed)) == 0);
}

static struct known_type *add_type(struct serde_history *h, struct bytes scope, struct bytes name)
{
    struct known_type *type = find_type(h, scope, name);
    if (type != NULL) {
        return type;
    }
    const size_t from = scope.size + (scope.size > 0);
    uint8_t *text = arena_take(&h->arena, from + name.size + 1);
    if (text != NULL && (type = arena_take(&h->arena, sizeof(*type))) != NULL) {
        memcpy(text, scope.data, scope.size);
        text[scope.size] = from > 0 ? '/' : 0;
        memcpy(text + from, name.size > 0 ? name.data : scope.data, name.size);
        name = bytes_of(text, from + name.size);
        *type = (struct known_type){.next = h->types,
                                    .name = name,
                                    .end = &type->fields,
                                    .has_positions = is_of_connect(name)};
        h->types = type;
        h->changes++;
    }
    return type;
}

static struct known_type *add_root(struct serde_history *h, struct bytes scope, struct bytes name)
{
    struct known_type *type = add_type(h, scope, name);
    if (type != NULL && !type->is_root) {
        type->is_root = true;
        h->changes++;
    }
    return type;
}

static struct known_field *find_name(const struct known_type *type, struct bytes name, uint32_t tag)
{
    struct known_field *field = type != NULL ? type->fields : NULL;
    while (field != NULL && (field->tag != tag || !bytes_equal(field->name, name))) {
        field = field->next;
    }
    return field;
}

/* Adds what `facts` says of an identity. */
static void add_facts(struct serde_history *h, struct known_field *field,
                      const struct known_field *facts)
{
    lower_to(h, &field->first, facts->first);
    if (facts->gone != 0 && (field->gone == 0 || facts->gone < field->gone)) {
        field->gone = facts->gone;
        h->changes++;
    }
    raise_to(h, &field->kinds, field->kinds | facts->kinds);
    raise_to(h, &field->unit, field->unit == 0 ? facts->unit : 0);
    if (field->fallback.size == 0 && facts->fallback.size > 0) {
        field->fallback = arena_copy(&h->arena, facts->fallback);
        h->changes++;
    }
    if (field->type == NULL && facts->type != NULL) {
        field->type = facts->type;
        h->changes++;
    }
}

static void join_names(struct serde_history *h, struct known_field *a, struct known_field *b)
{
    a = known_identity(a);
    b = known_identity(b);
    if (a != NULL && b != NULL && a != b) {
        add_facts(h, a, b);
        b->same = a;
        h->changes++;
    }
}

static struct known_field *add_name(struct serde_history *h, struct known_type *type,
                                    struct bytes name, uint32_t tag, uint32_t since)
{
    struct known_field *field = find_name(type, name, tag);
    if (field == NULL && type != NULL) {
        struct known_field *same = tag != 0 ? type->fields : NULL;
        while (same != NULL && same->tag != tag) {
            same = same->next;
        }
        name = arena_copy(&h->arena, name);
        if (name.data == NULL || (field = arena_take(&h->arena, sizeof(*field))) == NULL) {
            return NULL;
        }
        *field = (struct known_field){
            .same = same, .name = name, .tag = tag, .since = KNOWN_NEVER, .first = KNOWN_NEVER};
        *type->end = field;
        type->end = &field->next;
        h->changes++;
    }
    if (field != NULL) {
        lower_to(h, &field->since, since);
        lower_to(h, &known_identity(field)->first, since);
    }
    return field;
}

/* Counted from 1. */
static uint32_t add_uuid(struct serde_history *h, const uint8_t id[UUID_BYTES])
{
    size_t at = 0;
    while (at < h->versions.size && memcmp(h->versions.data + at, id, UUID_BYTES) != 0) {
        at += UUID_BYTES;
    }
    if (at == h->versions.size) {
        h->arena.failed |= buf_append(&h->versions, id, UUID_BYTES) != STATUS_OK;
        h->changes++;
    }
    return (uint32_t)(at / UUID_BYTES + 1);
}

static uint32_t rank_of(struct serde_history *h, const struct schema_id *id)
{
    uint64_t number = 0;
    if (id->size >= UUID_BYTES) {
        return add_uuid(h, id->bytes + id->size - UUID_BYTES);
    }
    for (size_t i = 0; i < id->size; i++) {
        number = number << 8 | id->bytes[i];
    }
    return (uint32_t)min_u64(number, KNOWN_NEVER - 1);
}

/* ---- questions ---- */

static uint32_t tag_of(const struct known_type *known, const struct serde_field *field)
{
    const struct serde_type *type =
        field->type->kind == KIND_ARRAY ? field->type->item : field->type;
    return field->number > 0 && known != NULL && !known->has_positions
               ? (uint32_t)field->number << 3 | type->wire
               : 0;
}

/* A package may be renamed, and so may a record with an alias. Otherwise two types of one topic have nothing in
 * common. JSON Schema has no names. */
static struct bytes name_of_root(const struct known_version *version, const struct serde_type *root)
{
    const struct serde_history *h = version->history;
    const struct bytes own = serde_last_name(root->name);
    for (uint32_t i = 0; i < root->alias_count && !find_type(h, version->scope, own); i++) {
        if (find_type(h, version->scope, serde_last_name(root->aliases[i])) != NULL) {
            return serde_last_name(root->aliases[i]);
        }
    }
    return version->format == SERDE_JSON ? bytes_of_string("$") : own;
}

struct known_type *known_root(const struct known_version *version, const struct serde_type *root)
{
    return find_type(version->history, version->scope, name_of_root(version, root));
}

struct known_type *known_branch(const struct known_version *version, const struct serde_type *type)
{
    return find_type(version->history, version->scope, type->name);
}

struct known_field *known_of_field(const struct known_type *type, const struct serde_field *field)
{
    return known_identity(find_name(type, field->name, tag_of(type, field)));
}

/* From {a = 1, b = 2, c = 3} to {a = 1, c = 2}: a name has left a number that is gone, and has taken one that
 * had another name. */
bool known_is_renumbered(const struct known_type *type, const struct serde_type *message)
{
    const struct known_field *first =
        type != NULL && message->kind == KIND_RECORD ? type->fields : NULL;
    for (const struct known_field *old = first; old != NULL; old = old->next) {
        if (old->tag == 0 || message->sorted == NULL ||
            protobuf_field(message, old->tag >> 3) != NULL) {
            continue;
        }
        for (uint32_t i = 0; i < message->count; i++) {
            const struct serde_field *field = &message->fields[i];
            const struct known_field *own = bytes_equal(field->name, old->name)
                                                ? find_name(type, old->name, tag_of(type, field))
                                                : NULL;
            for (const struct known_field *other = first; own != NULL && other != NULL;
                 other = other->next) {
                if (other != own && other->tag >> 3 == own->tag >> 3 && other->since < own->since) {
                    return true;
                }
            }
        }
    }
    return false;
}

/* The very name comes first. Then the latest field up to the pinned version, or else the earliest. */
struct known_field *known_of_column(const struct known_version *version,
                                    const struct known_type *type, struct bytes name, bool is_exact)
{
    const int64_t pinned = version->history->pinned, far = INT64_C(1) << 33;
    struct known_field *best = NULL;
    int64_t least = INT64_MAX;
    for (struct known_field *f = type != NULL ? type->fields : NULL; f != NULL; f = f->next) {
        bool is_same = bytes_equal(f->name, name);
        int64_t distance =
            (f->since <= pinned ? pinned - f->since : far + f->since) + 2 * far * !is_same;
        if (distance < least && (is_same || (!is_exact && names_match(f->name, name)))) {
            best = f;
            least = distance;
        }
    }
    return known_identity(best);
}

/* ---- schemas ---- */

/* Types can have cycles, so they wait in a list. */
struct learning {
    const struct known_version *version;
    struct lesson {
        const struct serde_type *type;
        struct known_type *known;
    } * lessons;
    size_t count, capacity;
};

static void plan_lesson(struct learning *l, const struct serde_type *type, struct known_type *known)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->lessons[i].type == type && l->lessons[i].known == known) {
            return;
        }
    }
    if (!ARRAY_ROOM(l->lessons, l->count, l->capacity)) {
        l->version->history->arena.failed = true;
        return;
    }
    l->lessons[l->count++] = (struct lesson){type, known};
}

/* NOLINTBEGIN(misc-no-recursion): at most SERDE_DEPTH_MAX deep */

/* Adds to `field` what its type says, and plans the records in it. */
static void learn_type(struct learning *l, const struct serde_type *type, unsigned depth,
                       struct known_field *field, bool is_branch)
{
    struct serde_history *h = l->version->history;
    struct known_field facts = {.first = KNOWN_NEVER};
    type = type_without_null(type);
    facts.unit = type_time_unit(type);
    if (!is_branch && type->kind > KIND_NULL && type->kind != KIND_UNION) {
        facts.kinds = KNOWN_PLAIN | (type_is_scalar(type) ? KNOWN_SCALAR : 0U);
        facts.kinds <<= depth > 0 ? KNOWN_OF_ITEMS : 0;
    }
    facts.kinds |= type->kind == KIND_STRING  ? KNOWN_TEXT
                   : type->kind == KIND_BYTES ? KNOWN_BYTES
                                              : 0U;
    if (type->kind == KIND_RECORD && type->meaning == MEANS_ITSELF) {
        /* JSON Schema's objects have no names. */
        struct bytes name = l->version->format == SERDE_JSON ? field->name : type->name;
        struct known_type *known =
            !is_branch && field->type != NULL ? field->type : add_type(h, l->version->scope, name);
        facts.type = is_branch ? NULL : known;
        plan_lesson(l, type, known);
    } else if ((type->kind == KIND_ARRAY || type->kind == KIND_MAP) && depth < SERDE_DEPTH_MAX) {
        learn_type(l, type->item, depth + 1, field, is_branch);
    }
    for (uint32_t i = 0; type->kind == KIND_UNION && i < type->count; i++) {
        learn_type(l, type->fields[i].type, depth, field, true);
    }
    add_facts(h, field, &facts);
}

/* NOLINTEND(misc-no-recursion) */

/* An invalid default is none. */
static void learn_default(const struct known_version *version, const struct serde_type *record,
                          const struct serde_field *field, struct known_field *known)
{
    enum { DEFAULT_VALUES_MAX = 4096, DEFAULT_BYTES_MAX = 64 * 1024 };
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    AUTO(buf_release) struct buf json = {0};
    char cause[ERROR_TEXT_BYTES];
    struct serde_output o = {.arena = &arena,
                             .values_left = DEFAULT_VALUES_MAX,
                             .buf = &json,
                             .size_max = DEFAULT_BYTES_MAX,
                             .cause = cause};
    struct serde_value value = version->format == SERDE_PROTOBUF
                                   ? record->defaults[field - record->fields]
                                   : (struct serde_value){0};
    bool has_default = version->format == SERDE_AVRO && field->fallback.size > 0
                           ? avro_decode_default(&o, field, &value)
                           : field->is_optional || version->format != SERDE_AVRO;
    if (has_default && output_value(&o, value)) {
        add_facts(version->history, known,
                  &(struct known_field){.first = KNOWN_NEVER, .fallback = buf_bytes(&json)});
    }
}

static void learn_fields(struct learning *l, struct lesson lesson)
{
    struct serde_history *h = l->version->history;
    for (uint32_t i = 0; i < lesson.type->count && !h->arena.failed; i++) {
        const struct serde_field *field = &lesson.type->fields[i];
        struct known_field *known =
            add_name(h, lesson.known, field->name, tag_of(lesson.known, field), l->version->rank);
        for (uint32_t k = 0; k < field->alias_count; k++) {
            join_names(h, add_name(h, lesson.known, field->aliases[k], 0, KNOWN_NEVER), known);
        }
        if ((known = known_identity(known)) != NULL) {
            known->met = l->version->rank;
            learn_type(l, field->type, 0, known, false);
        }
        if (known != NULL && known->fallback.size == 0) {
            learn_default(l->version, lesson.type, field, known);
        }
    }
    const struct known_field lack = {.first = KNOWN_NEVER, .gone = l->version->rank};
    for (struct known_field *f = lesson.known != NULL ? lesson.known->fields : NULL; f != NULL;
         f = f->next) {
        if (f->same == NULL && f->first < lack.gone && f->met != lack.gone) {
            add_facts(h, f, &lack);
        }
    }
}

bool known_learn(struct known_version *version, const struct framing *record,
                 const struct serde_type *root)
{
    struct serde_history *h = version->history;
    struct learning l = {.version = version};
    version->rank = rank_of(h, &record->id);
    raise_to(h, &h->newest, version->rank);
    if (h->pinned == 0) {
        serde_history_pin(h);
    }
    if (root->kind == KIND_RECORD) {
        plan_lesson(&l, root, add_root(h, version->scope, name_of_root(version, root)));
    } else {
        const uint64_t changes = h->changes;
        const struct known_type *types = h->types;
        learn_type(&l, root, 0, &(struct known_field){.name = name_of_root(version, root)}, true);
        h->changes = h->types == types ? changes : h->changes; /* no field keeps those facts */
    }
    for (size_t i = 0; i < l.count && !h->arena.failed; i++) {
        learn_fields(&l, l.lessons[i]);
    }
    free(l.lessons);
    return !h->arena.failed;
}

/* ---- text ----
 *
 * {"newest": 7, "pinned": 5, "uuids": "BASE64", "types": [["Order", FIELD, ...], ...], "roots": ["Order"]}.
 * A field is [name, tag, since, the name of its identity], and an identity goes on with
 * [kinds, type, default, gone, unit]. */

static void write_field(const struct known_field *field, struct json *json)
{
    json_array_begin(json, NULL);
    json_text(json, NULL, field->name);
    json_number(json, NULL, field->tag);
    json_number(json, NULL, field->since);
    json_text(json, NULL,
              field->same != NULL ? known_identity(field->same)->name : bytes_of("", 0));
    if (field->same == NULL) {
        json_number(json, NULL, field->kinds);
        json_text(json, NULL, field->type != NULL ? field->type->name : bytes_of("", 0));
        json_text(json, NULL, field->fallback);
        json_number(json, NULL, field->gone);
        json_number(json, NULL, field->unit);
    }
    json_array_end(json);
}

enum status serde_history_write(const struct serde_history *history, struct buf *out)
{
    struct json json = {.out = *out, .compact = true};
    json_object_begin(&json, NULL);
    json_number(&json, "newest", history->newest);
    json_number(&json, "pinned", history->pinned);
    json_base64(&json, "uuids", buf_bytes(&history->versions));
    json_array_begin(&json, "types");
    for (const struct known_type *type = history->types; type != NULL; type = type->next) {
        json_array_begin(&json, NULL);
        json_text(&json, NULL, type->name);
        for (const struct known_field *field = type->fields; field != NULL; field = field->next) {
            write_field(field, &json);
        }
        json_array_end(&json);
    }
    json_array_end(&json);
    json_array_begin(&json, "roots");
    for (const struct known_type *type = history->types; type != NULL; type = type->next) {
        if (type->is_root) {
            json_text(&json, NULL, type->name);
        }
    }
    json_array_end(&json);
    json_object_end(&json);
    *out = json.out;
    return json.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

static uint32_t number_in(struct bytes text)
{
    int64_t number = 0;
    return text.size > 0 && scalar_read_integer(text, UINT32_MAX, &number) == NULL
               ? (uint32_t)number
               : 0;
}

static void merge_field(struct serde_history *h, struct known_type *type, const struct node *list)
{
    enum { NAME, TAG, SINCE, SAME, KINDS, TYPE, FALLBACK, GONE, UNIT, PARTS };
    struct bytes part[PARTS] = {{0}};
    const struct node *node = list->first;
    for (size_t i = 0; i < PARTS && node != NULL; i++, node = node->next) {
        part[i] = node->text;
    }
    const uint32_t tag = number_in(part[TAG]);
    struct known_field *field = add_name(h, type, part[NAME], tag, number_in(part[SINCE]));
    if (part[SAME].size > 0) {
        join_names(h, add_name(h, type, part[SAME], tag, KNOWN_NEVER), field);
    } else if (field != NULL) {
        struct json_reader json = scan_of(part[FALLBACK], NULL);
        struct known_field facts = {
            .first = KNOWN_NEVER,
            .gone = number_in(part[GONE]),
            .kinds = number_in(part[KINDS]),
            .unit = number_in(part[UNIT]),
            .type = part[TYPE].size > 0 ? add_type(h, bytes_of("", 0), part[TYPE]) : NULL};
        if (part[FALLBACK].size > 0 && !scan_value(&json, &facts.fallback)) {
            facts.fallback.size = 0;
        }
        add_facts(h, known_identity(field), &facts);
    }
}

enum status serde_history_merge(struct serde_history *history, struct bytes text)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *tree = NULL;
    if (text.size == 0) {
        return STATUS_OK;
    }
    if (node_parse(&arena, text, JSON_DEPTH_MAX, &tree, &(struct error){0}) != STATUS_OK) {
        return arena.failed ? STATUS_NO_MEMORY : STATUS_CORRUPT;
    }
    const struct bytes uuids = serde_member(tree, "uuids");
    uint8_t *ids = arena_take_bytes(&arena, base64_decoded_max(uuids.size) + 1);
    size_t size = 0;
    if (ids == NULL || base64_decode(uuids, ids, &size) != BASE64_OK) {
        return ids == NULL ? STATUS_NO_MEMORY : STATUS_CORRUPT;
    }
    for (size_t at = 0; at + UUID_BYTES <= size; at += UUID_BYTES) {
        (void)add_uuid(history, ids + at);
    }
    raise_to(history, &history->newest, number_in(serde_member(tree, "newest")));
    raise_to(history, &history->pinned, number_in(serde_member(tree, "pinned")));
    NODE_FOR_EACH(list, node_get(tree, "types"))
    {
        const struct node *name = list->first;
        struct known_type *type = name ? add_type(history, bytes_of("", 0), name->text) : NULL;
        for (const struct node *field = name ? name->next : NULL; field; field = field->next) {
            merge_field(history, type, field);
        }
    }
    NODE_FOR_EACH(name, node_get(tree, "roots"))
    {
        (void)add_root(history, bytes_of("", 0), name->text);
    }
    return history->arena.failed ? STATUS_NO_MEMORY : STATUS_OK;
}
