/* What the files of apps/analytics/record share. */
#pragma once

#include "apps/analytics/record/record.h"
#include "base/json_reader.h"

/* Members of an object that somebody wants, in the order in which records have them. */
struct member {
    struct member *next;
    struct bytes name;
    struct bytes quoted;    /* `"name":`, as most records have it */
    size_t column;          /* the last one mapped to it; SIZE_MAX: only members within */
    struct member *members; /* of the object that it is */
    bool is_list;           /* `members` are of each element of the list that it is */
    size_t whole;           /* "$.list[0:]": the column that gets all of it; else SIZE_MAX */
};

struct record_reader {
    struct record_format format;
    const struct record_column *columns;
    size_t count;
    struct member root;
    size_t *twins;    /* of each column the one before that is mapped to the same; else SIZE_MAX */
    size_t *unfolded; /* columns within the list: NULL when it is empty */
    size_t unfolded_count;
};

void json_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink);
void csv_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink);

/* A cell from text, as both formats have it. False: an error was described. */
bool cell_from_text(const struct record_column *column, struct bytes text, struct arena *arena,
                    union cell *out, struct record_error *error);
bool coercion(const struct record_column *column, struct bytes value, struct record_error *error);
/* Whether all that must not be NULL is not. */
bool nulls_are_allowed(const struct record_reader *reader, const struct record_sink *sink,
                       struct record_error *error);
