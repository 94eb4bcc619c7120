#include "lib/sql/record/spelling.h"

#include "lib/record/file/objects.h"
#include "lib/sql/record/internal.h"

struct reader_spelling {
    struct spelling check; /* first */
    enum input_format format;
};

static bool is_read_from_value(const struct record_reader *reader, size_t i)
{
    bool is_read = false;
    for (; i != SIZE_MAX; i = reader->twins[i]) {
        const struct record_column *column = &reader->columns[i];
        is_read |= !column->is_unused && !column->is_in_key &&
                   !is_same_in_any_case(column->name, bytes_of_string(DELETED_FIELD));
    }
    return is_read;
}

/* Returns whether a query reads any of them. */
static bool list_spelt(struct spelling *s, const struct record_reader *reader,
                       const struct member *member, struct spelt **end)
{
    bool is_read = false;
    for (; member; member = member->next) {
        struct spelt name = {.text = member->name, .any_case = member->any_case};
        name.is_missing = list_spelt(s, reader, member->members, &name.inner) ||
                          is_read_from_value(reader, member->column) ||
                          is_read_from_value(reader, member->whole);
        is_read |= name.is_missing;
        end = spelling_declare(s, end, name) ? &(*end)->next : end;
    }
    return is_read;
}

struct spelling *spelling_new(struct arena *arena, const struct record_reader *reader)
{
    const struct record_format *format = &reader->format;
    struct reader_spelling *s =
        format->kind == RECORD_JSON && !format->has_schema ? arena_take(arena, sizeof(*s)) : NULL;
    if (!s) {
        return NULL;
    }
    *s = (struct reader_spelling){.check.arena = arena,
                                  .format = format->is_debezium ? INPUT_DEBEZIUM : INPUT_JSON};
    (void)list_spelt(&s->check, reader, reader->root.members, &s->check.names);
    return arena->failed ? NULL : &s->check;
}

static enum status spell_row(void *context, struct bytes object)
{
    spelling_add_objects(context, object);
    return STATUS_OK;
}

/* The reader reports it. */
static enum status spell_nothing(void *context, struct bytes part, const char *why)
{
    (void)context;
    (void)part;
    (void)why;
    return STATUS_OK;
}

void spelling_add(struct spelling *s, struct bytes record)
{
    const struct object_sink sink = {spell_row, spell_nothing, s};
    const enum input_format format = ((struct reader_spelling *)s)->format;
    status_ignore(record_objects(record, (struct input_options){.format = format}, &sink),
                  "without memory, the record teaches nothing");
}
