/* Evaluates a compiled filter. */
#include <locale.h>
#include <pthread.h>
#include <wctype.h>

#include "base/array.h"
#include "base/minmax.h"
#include "lib/topics/filter_internal.h"

uint64_t filter_hash(uint64_t hash, struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        hash = filter_hash_step(hash, text.data[i]);
    }
    return hash;
}

static locale_t unicode; /* NULL where the C library has none: then only ASCII is folded */

static void load_unicode(void)
{
    unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
}

/* Takes a character off a text that is not empty, and returns it in lower case. */
static uint32_t take_folded(struct bytes *text)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    uint32_t c = text->data[0];
    size_t size = c < 0xc0 ? 1 : c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;
    if (size == 1 || size > text->size) {
        *text = bytes_of(text->data + 1, text->size - 1);
        return c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c;
    }
    c &= 0x7fU >> size;
    for (size_t i = 1; i < size; i++) {
        c = c << 6 | (text->data[i] & 0x3fU);
    }
    *text = bytes_of(text->data + size, text->size - size);
    (void)pthread_once(&once, load_unicode);
    return unicode == NULL ? c : towlower_l(towupper_l(c, unicode), unicode);
}

uint64_t filter_hash_folded(uint64_t hash, struct bytes text)
{
    while (text.size > 0) {
        hash = filter_hash_step(hash, take_folded(&text));
    }
    return hash;
}

static bool equals_folded(struct bytes a, struct bytes b)
{
    while (a.size > 0 && b.size > 0) {
        if (take_folded(&a) != take_folded(&b)) {
            return false;
        }
    }
    return a.size == b.size;
}

/* As many characters from one end of the text as `part` has. Cases may differ in their sizes. */
static struct bytes affix_like(struct bytes text, struct bytes part, bool is_suffix)
{
    size_t size = 0;
    for (; part.size > 0 && size < text.size; (void)take_folded(&part)) {
        do {
            size++;
        } while (size < text.size &&
                 (text.data[is_suffix ? text.size - size : size] & 0xc0) == 0x80);
    }
    return bytes_of(is_suffix && size > 0 ? text.data + text.size - size : text.data, size);
}

static bool begins_with(struct bytes text, struct bytes part)
{
    return text.size >= part.size && bytes_equal(bytes_of(text.data, part.size), part);
}

static bool ends_with(struct bytes text, struct bytes part)
{
    return text.size >= part.size &&
           bytes_equal(bytes_of(text.data + text.size - part.size, part.size), part);
}

/* Each piece between two stars takes its first occurrence, so the time is linear. */
static bool matches_wildcard(struct bytes text, struct bytes pattern)
{
    for (bool is_first = true;; is_first = false) {
        const uint8_t *star = memchr(pattern.data, FILTER_STAR, pattern.size);
        if (star == NULL) {
            return is_first ? bytes_equal(text, pattern) : ends_with(text, pattern);
        }
        struct bytes piece = bytes_of(pattern.data, (size_t)(star - pattern.data));
        const uint8_t *found =
            is_first ? text.data : memmem(text.data, text.size, piece.data, piece.size);
        if (found == NULL || (is_first && !begins_with(text, piece))) {
            return false;
        }
        text = bytes_of(found + piece.size, text.size - (size_t)(found - text.data) - piece.size);
        pattern = bytes_of(star + 1, pattern.size - piece.size - 1);
    }
}

bool filter_field_address(const struct filter_field *field, struct network *out)
{
    return field->type == FIELD_STRING && network_parse(field->text, out) &&
           memchr(field->text.data, '/', field->text.size) == NULL;
}

static bool string_matches(enum filter_operator kind, struct bytes operand,
                           const struct filter_field *field)
{
    struct network network, address;
    switch ((int)kind) {
    case FILTER_STRING:
        return bytes_equal(field->text, operand);
    case FILTER_IGNORE_CASE:
        return equals_folded(field->text, operand);
    case FILTER_PREFIX:
        return begins_with(field->text, operand);
    case FILTER_SUFFIX:
        return ends_with(field->text, operand);
    case FILTER_FOLDED_PREFIX:
    case FILTER_FOLDED_SUFFIX:
        return equals_folded(affix_like(field->text, operand, kind == FILTER_FOLDED_SUFFIX),
                             operand);
    case FILTER_WILDCARD:
        return matches_wildcard(field->text, operand);
    case FILTER_CIDR:
        memcpy(&network, operand.data, sizeof(network));
        return filter_field_address(field, &address) && network_has(&network, &address);
    default:
        return false;
    }
}

static bool digits_match(const struct filter_field *field, struct bytes operand)
{
    struct bytes digits = filter_integer_digits(field->text);
    return digits.size == 0 || bytes_equal(digits, operand);
}

/* ---- long lists ---- */

enum { TABLE_OPERANDS_MIN = 16, AFFIX_BYTES = 32, STEP_BYTES = 32 };

/* A table has a slot for the list itself, with the steps of a lookup, and one for each operand. Each
 * of those has two u32: the first operand of a bucket, and the next in its own. 0: none. */
enum { SLOT_BYTES = 8, SLOT_NEXT = 4 };

static size_t bucket_of(const struct filter_condition *list, uint64_t hash)
{
    return SLOT_BYTES * (1 + hash % list->operands);
}

static bool is_affix(uint32_t kind)
{
    return kind == FILTER_PREFIX || kind == FILTER_SUFFIX || kind == FILTER_WILDCARD;
}

static uint64_t hash_affix_byte(uint64_t hash, uint32_t kind, struct bytes text, size_t i)
{
    return filter_hash_step(hash, text.data[kind == FILTER_SUFFIX ? text.size - 1 - i : i]);
}

static uint64_t hash_number(double number)
{
    number += 0.0; /* of -0 */
    return filter_hash(1, bytes_of(&number, sizeof(number)));
}

static uint64_t hash_text(uint32_t kind, struct bytes text)
{
    if (!is_affix(kind)) {
        return (kind == FILTER_IGNORE_CASE ? filter_hash_folded : filter_hash)(1, text);
    }
    uint64_t hash = 1;
    for (size_t i = 0; i < min_u64(text.size, AFFIX_BYTES) && text.data[i] != FILTER_STAR; i++) {
        hash = hash_affix_byte(hash, kind, text, i);
    }
    return hash;
}

enum status filter_add_table(struct filter_condition *list, struct buf *texts)
{
    if (list->operands < TABLE_OPERANDS_MIN || list[1].kind == FILTER_CIDR) {
        return STATUS_OK;
    }
    size_t size = SLOT_BYTES * ((size_t)list->operands + 1), longest = 0;
    if (buf_reserve(texts, size) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    uint8_t *table = memset(texts->data + texts->size, 0, size);
    for (size_t i = 1; i <= list->operands; i += 1 + list[i].operands) {
        const struct filter_condition *one = &list[i];
        uint64_t hash =
            one->kind == FILTER_RANGE
                ? hash_number(one->range.low)
                : hash_text(one->kind, bytes_of(texts->data + one->text.at, one->text.size));
        put_u32(table + i * SLOT_BYTES + SLOT_NEXT, get_u32(table + bucket_of(list, hash)));
        put_u32(table + bucket_of(list, hash), (uint32_t)i);
    }
    for (size_t bucket = SLOT_BYTES; bucket < size; bucket += SLOT_BYTES) {
        size_t length = 0;
        for (size_t i = get_u32(table + bucket); i != 0;
             i = get_u32(table + i * SLOT_BYTES + SLOT_NEXT)) {
            length++;
        }
        longest = max_u64(longest, length);
    }
    size_t lookups = is_affix(list[1].kind) ? AFFIX_BYTES : 1;
    put_u64(table, lookups + min_u64(lookups * longest, list->operands));
    list->text.at = texts->size;
    list->text.size = size;
    texts->size += size;
    return STATUS_OK;
}

static bool field_matches(const struct filter *filter, const struct filter_condition *condition,
                          const struct filter_field *field);

static bool is_listed_at(const struct filter *filter, const struct filter_condition *list,
                         const struct filter_field *field, uint64_t hash)
{
    const uint8_t *table = filter_text(filter, list).data;
    for (size_t i = get_u32(table + bucket_of(list, hash)); i != 0;
         i = get_u32(table + i * SLOT_BYTES + SLOT_NEXT)) {
        if (field_matches(filter, list + i, field)) {
            return true;
        }
    }
    return false;
}

static bool is_in_table(const struct filter *filter, const struct filter_condition *list,
                        const struct filter_field *field)
{
    uint32_t kind = list[1].kind;
    if (!is_affix(kind)) {
        return is_listed_at(filter, list, field,
                            field->type == FIELD_NUMBER ? hash_number(field->number)
                                                        : hash_text(kind, field->text));
    }
    uint64_t hash = 1;
    for (size_t i = 0; !is_listed_at(filter, list, field, hash); i++) {
        if (i == min_u64(field->text.size, AFFIX_BYTES)) {
            return false;
        }
        hash = hash_affix_byte(hash, kind, field->text, i);
    }
    return true;
}

/* ---- filters ---- */

static bool field_matches(const struct filter *filter, const struct filter_condition *condition,
                          const struct filter_field *field)
{
    switch (condition->kind) {
    case FILTER_ANYTHING_BUT:
        if (condition->text.size > 0) {
            return !is_in_table(filter, condition, field);
        }
        for (uint32_t i = 1; i <= condition->operands; i += 1 + condition[i].operands) {
            if (field_matches(filter, condition + i, field)) {
                return false;
            }
        }
        return true;
    case FILTER_RANGE:
        return field->type == FIELD_NUMBER && field->number >= condition->range.low &&
               field->number <= condition->range.high &&
               (condition->operands == 0 ||
                digits_match(field, filter_text(filter, condition + 1)));
    case FILTER_WORD:
        return field->type == FIELD_WORD &&
               bytes_equal(field->text, filter_text(filter, condition));
    default:
        return field->type == FIELD_STRING &&
               string_matches(condition->kind, filter_text(filter, condition), field);
    }
}

static uint64_t condition_weight(const struct filter *filter,
                                 const struct filter_condition *condition)
{
    return condition->kind == FILTER_ANYTHING_BUT && condition->text.size > 0
               ? get_u64(filter_text(filter, condition).data)
               : 1 + condition->operands;
}

/* Where an evaluation goes on. */
struct cursor {
    uint32_t term;
    size_t field;                        /* among those of the term's key */
    const struct filter_condition *list; /* that was interrupted; NULL: none */
    uint32_t operand;                    /* how many of its operands differ */
    int64_t steps_left;
};

enum verdict { VERDICT_NO, VERDICT_YES, VERDICT_LATER };

static enum verdict judge_condition(const struct filter *filter,
                                    const struct filter_condition *condition,
                                    const struct filter_field *field, struct cursor *at)
{
    int64_t each = (int64_t)(1 + field->text.size / STEP_BYTES);
    int64_t steps = (int64_t)condition_weight(filter, condition) * each;
    if (steps <= FILTER_QUICK_STEPS || steps <= at->steps_left ||
        condition->kind != FILTER_ANYTHING_BUT || condition[1].kind != FILTER_WILDCARD) {
        at->steps_left -= steps;
        return field_matches(filter, condition, field) ? VERDICT_YES : VERDICT_NO;
    }
    /* Each wildcard may search the whole text, so one value can take many slices. */
    uint32_t done = at->list != NULL ? at->operand : 0;
    for (at->list = NULL; done < condition->operands; done++, at->steps_left -= each) {
        if (at->steps_left <= 0) {
            at->list = condition;
            at->operand = done;
            return VERDICT_LATER;
        }
        if (field_matches(filter, condition + 1 + done, field)) {
            return VERDICT_NO;
        }
    }
    return VERDICT_YES;
}

static enum verdict judge_clause(const struct filter *filter, const struct filter_clause *clause,
                                 const struct filter_fields *fields, struct cursor *at)
{
    ARRAY_SEARCH(size_t, first, fields->count, fields->item[first].key < clause->key);
    for (size_t i = first + at->field; i < fields->count && fields->item[i].key == clause->key;
         i++, at->field++) {
        const struct filter_field *field = &fields->item[i];
        if (at->steps_left <= 0) {
            return VERDICT_LATER;
        }
        FILTER_FOR_EACH_CONDITION(filter, clause)
        {
            bool is_done = at->list != NULL && condition < at->list;
            enum verdict verdict =
                is_done ? VERDICT_NO : judge_condition(filter, condition, field, at);
            if (verdict != VERDICT_NO) {
                return verdict;
            }
        }
    }
    FILTER_FOR_EACH_CONDITION(filter, clause)
    {
        if (at->field == 0 && condition->kind == FILTER_ABSENT) {
            return VERDICT_YES;
        }
    }
    return VERDICT_NO;
}

static enum verdict judge(const struct filter *filter, const struct filter_fields *fields,
                          struct cursor *at)
{
    const uint16_t *terms = filter_terms(filter);
    if (filter->scope == FILTER_ON_BODY && !fields->has_body) {
        return VERDICT_NO;
    }
    for (; at->term < filter->term_count; at->term++, at->field = 0) {
        if (terms[at->term] == FILTER_END) {
            return VERDICT_YES;
        }
        enum verdict verdict = judge_clause(filter, &filter->clauses[terms[at->term]], fields, at);
        if (verdict == VERDICT_LATER) {
            return verdict;
        }
        while (verdict == VERDICT_NO && terms[at->term] != FILTER_END) {
            at->term++;
        }
    }
    return VERDICT_NO;
}

bool filter_holds(const struct filter *filter, const struct filter_fields *fields)
{
    return judge(filter, fields, &(struct cursor){.steps_left = INT64_MAX}) == VERDICT_YES;
}

uint64_t filter_weight(const struct filter *filter)
{
    const uint16_t *terms = filter_terms(filter);
    uint64_t weight = 0;
    for (uint32_t i = 0; i < filter->term_count; i++) {
        if (terms[i] != FILTER_END) {
            FILTER_FOR_EACH_CONDITION(filter, &filter->clauses[terms[i]])
            {
                weight += condition_weight(filter, condition);
            }
        }
    }
    return weight;
}

uint64_t filter_fields_weight(const struct filter_fields *fields)
{
    uint64_t weight = fields->count;
    for (size_t i = 0; i < fields->count; i++) {
        weight += fields->item[i].text.size / STEP_BYTES;
    }
    return weight;
}

static enum status test(const struct filter *filter, const struct filter_message *message,
                        bool must_be_quick, bool *out_matches)
{
    struct filter_fields fields = {0};
    enum status status =
        filter == NULL ? STATUS_OK
                       : filter_fields_read(&fields, message, filter->scope == FILTER_ON_BODY);
    if (status == STATUS_OK && must_be_quick && filter != NULL &&
        filter_weight(filter) * filter_fields_weight(&fields) > FILTER_QUICK_STEPS) {
        status = STATUS_BUSY;
    }
    if (status == STATUS_OK) {
        *out_matches = filter == NULL || filter_holds(filter, &fields);
    }
    filter_fields_release(&fields);
    return status;
}

enum status filter_test(const struct filter *filter, const struct filter_message *message,
                        bool *out_matches)
{
    return test(filter, message, false, out_matches);
}

static bool has_clause(const void *context, uint64_t key)
{
    const struct filter *filter = context;
    for (size_t i = 0; i < filter->clause_count; i++) {
        if (filter->clauses[i].key == key) {
            return true;
        }
    }
    return false;
}

enum status filter_test_object(const struct filter *filter, struct bytes body, bool *out_matches)
{
    struct filter_fields fields = {.is_wanted = has_clause, .context = filter};
    enum status status = filter_fields_read(&fields, &(struct filter_message){.body = body}, true);
    *out_matches = status == STATUS_OK && filter_holds(filter, &fields);
    status = status == STATUS_OK && !fields.has_body ? STATUS_INVALID : status;
    filter_fields_release(&fields);
    return status;
}

enum status filter_test_quickly(const struct filter *filter, const struct filter_message *message,
                                bool *out_matches)
{
    return test(filter, message, true, out_matches);
}

struct filter_run {
    const struct filter *filter;
    struct filter_fields fields;
    struct cursor cursor;
};

struct filter_run *filter_run_new(const struct filter *filter, const struct filter_message *message)
{
    struct filter_run *run = calloc(1, sizeof(*run));
    if (run == NULL ||
        filter_fields_read(&run->fields, message, filter->scope == FILTER_ON_BODY) != STATUS_OK) {
        filter_run_free(run);
        return NULL;
    }
    run->filter = filter;
    return run;
}

bool filter_run_continue(struct filter_run *run, bool *out_matches)
{
    run->cursor.steps_left = FILTER_QUICK_STEPS;
    enum verdict verdict = judge(run->filter, &run->fields, &run->cursor);
    *out_matches = verdict == VERDICT_YES;
    return verdict != VERDICT_LATER;
}

void filter_run_free(struct filter_run *run)
{
    if (run != NULL) {
        filter_fields_release(&run->fields);
        free(run);
    }
}
