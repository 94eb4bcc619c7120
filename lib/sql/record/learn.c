/* Turns a record into steps: see layout.h. A path that is given up halfway fits no record. */
#include "lib/sql/record/layout.h"

enum { STEPS_BASE = 192, STEPS_PER_COLUMN = 4 };

struct layouts *layouts_new(struct arena *arena, size_t column_count)
{
    struct layouts *layouts = arena_take(arena, sizeof(*layouts));
    if (!layouts) {
        return NULL;
    }
    layouts->capacity = STEPS_BASE + STEPS_PER_COLUMN * column_count;
    layouts->steps = arena_take(arena, layouts->capacity * sizeof(*layouts->steps));
    layouts->minutes = arena_take(arena, (column_count + 1) * sizeof(*layouts->minutes));
    layouts->is_met = arena_take(arena, column_count + 1);
    return layouts->steps && layouts->minutes && layouts->is_met ? layouts : NULL;
}

struct lesson {
    struct record_reader *reader;
    struct json_reader json;
    const uint8_t *from; /* of the text that is in no step yet */
    struct step **link;  /* to the steps that may come next */
};

static bool add_step(struct lesson *lesson, size_t size, enum step_action action, size_t column)
{
    struct layouts *layouts = lesson->reader->layouts;
    struct step step = {
        .column = (uint32_t)column, .size = (uint8_t)size, .action = (uint8_t)action};
    struct step **link = lesson->link;
    memcpy(step.words, lesson->from, size);
    memset(step.masks, 0xFF, size);
    while (*link && ((*link)->size != size || (*link)->action != action ||
                     memcmp((*link)->words, step.words, sizeof(step.words)) != 0)) {
        link = &(*link)->other;
    }
    if (!*link && layouts->count == layouts->capacity) {
        return false;
    }
    if (!*link) {
        *link = &layouts->steps[layouts->count++];
        **link = step;
    }
    lesson->link = &(*link)->next;
    lesson->from += size;
    return true;
}

/* The text up to where the reader is, and then the action. */
static bool add_steps(struct lesson *lesson, enum step_action action, size_t column)
{
    while (lesson->json.at - lesson->from > STEP_TEXT_BYTES) {
        if (!add_step(lesson, STEP_TEXT_BYTES, STEP_TEXT, 0)) {
            return false;
        }
    }
    return add_step(lesson, (size_t)(lesson->json.at - lesson->from), action, column);
}

static bool learn_value(struct lesson *lesson, enum step_action action, size_t column)
{
    (void)json_peek(&lesson->json);
    if (!add_steps(lesson, action, column) ||
        !scan_skip(&lesson->json, lesson->reader->is_strict)) {
        return false;
    }
    lesson->from = lesson->json.at;
    return true;
}

static enum step_action action_for(const struct record_column *column)
{
    enum type_kind kind = column->type.kind;
    if (column_is_skipped(column)) {
        return STEP_SKIP;
    }
    if (type_is_text(column->type) && !type_is_json(column->type)) {
        return STEP_STRING;
    }
    return kind == TYPE_INTEGER || kind == TYPE_BIGINT           ? STEP_INTEGER
           : kind == TYPE_TIMESTAMP && !column->is_debezium_time ? STEP_TIMESTAMP
                                                                 : STEP_OTHER;
}

/* Whether its value is read once, and in a way that does not depend on other values. */
static bool is_plain(const struct record_reader *reader, const struct member *member)
{
    if (member->alike || member->elements || member->is_list || member->is_row) {
        return false;
    }
    if (member->column == SIZE_MAX) {
        return member->members && !member->any_case;
    }
    return reader->twins[member->column] == SIZE_MAX && !reader->layouts->is_met[member->column] &&
           (!member->members || column_is_skipped(&reader->columns[member->column]));
}

static bool learn_object(struct lesson *lesson, const struct member *members);

static bool learn_member(struct lesson *lesson, const struct member *members, struct bytes name,
                         uint64_t object)
{
    const struct record_reader *reader = lesson->reader;
    const struct member *member = json_find_member(members, name);
    if (member && (!is_plain(reader, member) || member_repeats(member, object))) {
        return false;
    }
    if (!member || (!member->any_case && !bytes_equal(member->name, name))) {
        return learn_value(lesson, STEP_SKIP, 0);
    }
    if (member->members) {
        return json_peek(&lesson->json) == '{' ? learn_object(lesson, member->members)
                                               : json_take_word(&lesson->json, "null");
    }
    reader->layouts->is_met[member->column] = true;
    return learn_value(lesson, action_for(&reader->columns[member->column]), member->column);
}

static bool learn_object(struct lesson *lesson, const struct member *members)
{
    if (!json_take(&lesson->json, '{')) {
        return false;
    }
    if (json_take(&lesson->json, '}')) {
        return true;
    }
    uint64_t object = ++lesson->reader->objects;
    do {
        struct bytes name = {0};
        if (json_read_name(&lesson->json, &name) != STATUS_OK ||
            !learn_member(lesson, members, name, object)) {
            return false;
        }
    } while (json_take(&lesson->json, ','));
    return json_take(&lesson->json, '}');
}

void layouts_learn(struct record_reader *reader, struct bytes record, struct arena *arena)
{
    struct layouts *layouts = reader->layouts;
    struct step *root = layouts->count > 0 ? layouts->steps : NULL;
    struct lesson lesson = {
        .reader = reader,
        .json = {record.data, record.data + record.size, arena, 0, JSON_DEPTH_MAX},
        .from = record.data,
        .link = &root};
    memset(layouts->is_met, 0, reader->count);
    if (layouts->count < layouts->capacity && is_plain(reader, &reader->root) &&
        reader->root.column == SIZE_MAX && learn_object(&lesson, reader->root.members) &&
        json_peek(&lesson.json) == 0 && lesson.json.at == lesson.json.end) {
        (void)add_steps(&lesson, STEP_END, 0);
    }
}
