/* What the files of lib/sql/record share. */
#pragma once

#include <stdlib.h>

#include "base/json_reader.h"
#include "lib/record/csv.h"
#include "lib/record/name_table.h"
#include "lib/sql/record/nested.h"

/* Members of an object that somebody wants, in the order in which records have them. */
struct member {
    struct member *next;
    struct name_table all; /* of the list; only its first member has it */
    struct bytes name;
    uint8_t *quoted; /* `"name":` as the last record had it; NULL: it is never guessed */
    bool any_case;
    bool has_any_letters;    /* case is also that of letters beyond ASCII */
    int64_t index;           /* of an element */
    struct member *alike;    /* the next one whose name differs at most in case */
    size_t column;           /* the last one mapped to it; SIZE_MAX: only members within */
    struct member *members;  /* of the object that it is */
    struct member *elements; /* "$.list[2]": of the array that it is, named by their indexes */
    bool is_list;            /* `members` are of each element of the list that it is */
    bool is_row;             /* ROW PATH ends here: if it is a list, its elements are the rows */
    size_t whole;            /* "$.list[0:]": the column that gets all of it; else SIZE_MAX */
    uint64_t object;         /* the last one that had it, by record_reader.objects */
};

/* Notes that the object has the member. True: it had it before. */
static inline bool member_repeats(const struct member *member, uint64_t object)
{
    bool repeats = member->object == object;
    ((struct member *)(uintptr_t)member)->object = object;
    return repeats;
}

struct record_reader {
    struct record_format format;
    const struct record_column *columns;
    size_t count, total; /* the columns of the value; all columns */
    size_t key_fields;   /* columns that are read from the key's fields */
    struct member root;
    size_t *twins;    /* of each column the one before that is mapped to the same; else SIZE_MAX */
    size_t *unfolded; /* columns within the list: NULL when it is empty */
    size_t unfolded_count;
    bool has_list, has_not_null, is_lenient, is_table;
    bool keeps_text_keys, refuses_placeholders;
    struct bytes keyed_stream; /* of record_reader_require_key(); no `data`: it was not called */
    uint64_t earlier_objects;  /* `objects` before the present record */
    bool takes_times_as_numbers;
    bool is_strict;              /* READING_STRICT */
    struct layouts *layouts;     /* of JSON */
    uint64_t objects;            /* read so far */
    bool has_one_line;           /* the present record of CSV */
    struct unmatched *unmatched; /* may be NULL */
    /* Of CSV with a header: */
    bool has_read_header;
    size_t *places;     /* the field of each column */
    size_t field_count; /* that a line has at most */
};

/* A record of a format with has_parts, and the value of any record. */
void record_with_parts(struct record_reader *reader, struct bytes record,
                       const struct record_sink *sink);
void record_value(struct record_reader *reader, struct bytes record,
                  const struct record_sink *sink);

/* framing_find() for the value or the key of that record, which is `data`. */
bool parts_framing(const struct record_parts *parts, struct bytes data, enum framing_part part,
                   struct framing *out);
/* The JSON of a key or value that has a registry's header, in the sink's arena. False: `why` has a clause
 * that can follow "because". */
bool framed_as_json(struct bytes data, enum framing_part part, const struct schema_finder *schemas,
                    const struct record_sink *sink, struct bytes *out, struct error *why);
bool framed_key_as_json(const struct record_reader *reader, const struct record_sink *sink,
                        struct bytes *out, struct error *why);

/* For a record with a resolver. False: it is to be read as JSON. */
bool resolved_record(struct record_reader *reader, struct bytes record,
                     const struct record_sink *sink);
/* As framed_as_json(), with the names of the columns. NOT_FOUND: that function applies. INVALID. */
enum status resolved_key(const struct record_sink *sink, struct bytes *out, struct error *why);

static inline bool is_tombstone_text(struct bytes record)
{
    return record.size == 0 || bytes_equal(record, bytes_of_string("null"));
}

/* Reads one column of the sink's row from the record's key, which is not null. `json` is zeroed for each
 * record, and keeps the key once it is decoded. False: an error was described. */
bool key_read_column(struct record_reader *reader, size_t column, const struct record_sink *sink,
                     struct bytes *json, struct record_error *error);
/* Whether key_read_column() defines which row a tombstone deletes. */
bool key_has_stated_format(const struct record_reader *reader);

/* Any record of a reader that refuses_placeholders. */
void guarded_record(struct record_reader *reader, struct bytes record,
                    const struct record_sink *sink);
/* A record that may be gzip or a Debezium event, and one that is neither. */
void wrapped_record(struct record_reader *reader, struct bytes record,
                    const struct record_sink *sink);
void plain_record(struct record_reader *reader, struct bytes record,
                  const struct record_sink *sink);
/* For a record that could not be read: names its schema registry's framing. False: it has none. */
bool describe_framed_record(struct bytes record, struct record_error *error);
/* The end of a message about the record's encoding; "" unless it is gzip. */
const char *gzip_advice(const struct record_reader *reader, struct bytes record);

void raw_record(const struct record_reader *reader, struct bytes record,
                const struct record_sink *sink);
void json_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink);
void tombstone_record(struct record_reader *reader, const struct record_sink *sink);
void csv_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink);

/* Passes over the value of a member that has no column. False: it is not JSON. */
bool skip_unmatched(const struct record_reader *reader, struct json_reader *json,
                    struct bytes name);
/* The first whose name differs at most in case; or NULL. */
const struct member *json_find_member(const struct member *members, struct bytes name);
/* The next value into that column of the sink's row. False: it has an error, which is not reported. */
bool json_read_column(struct record_reader *reader, size_t column, struct json_reader *json,
                      const struct record_sink *sink);

/* Reads a whole text into that column; with SIZE_MAX, into the columns within the member. False: `error`. */
bool json_read_part(struct record_reader *reader, size_t column, const struct member *member,
                    struct bytes text, const struct record_sink *sink, struct record_error *error);

/* As record_encoding(), as far as the first bytes tell it. */
const char *encoding_by_beginning(struct bytes text);

static inline bool column_is_canonical(const struct record_column *column)
{
    return type_is_nested(column->type) && column->reading != READING_STRICT;
}

/* A cell from text, as both formats have it. False: an error was described. */
bool cell_from_text(const struct record_column *column, struct bytes text, bool is_quoted,
                    struct arena *arena, union cell *out, struct record_error *error);
/* Of a canonical column. */
bool cell_from_nested(const struct record_column *column, struct json_reader *json, union cell *out,
                      struct record_error *error);
/* `mismatch` NULL: the value is too long. */
void nested_coercion(const struct record_column *column, const struct nested_mismatch *mismatch,
                     struct record_error *error);
bool coercion(const struct record_column *column, struct bytes value, struct record_error *error);
/* The same, with other advice behind the message. */
void coercion_with(const struct record_column *column, struct bytes value, const char *advice,
                   struct record_error *error);
/* Whether the sink's row has DELETED_FIELD true. */
bool row_deletes(const struct record_reader *reader, const struct record_sink *sink);
/* Whether all columns of the value that must not be NULL are not; and the same for one column. */
bool null_is_allowed(const struct record_reader *reader, size_t column,
                     const struct record_sink *sink, struct record_error *error);
bool nulls_are_allowed(const struct record_reader *reader, const struct record_sink *sink,
                       struct record_error *error);

static inline double decimal_as_double(const struct json_decimal *number, struct bytes text)
{
    if (number->digits < UINT64_C(1) << 53 && number->exponent >= -18 && number->exponent <= 18) {
        double digits = (double)number->digits;
        double value = number->exponent < 0 ? digits / (double)power_of_ten(-number->exponent)
                                            : digits * (double)power_of_ten(number->exponent);
        return number->negative ? -value : value;
    }
    char copy[512];
    size_t size = text.size < sizeof(copy) ? text.size : sizeof(copy) - 1;
    memcpy(copy, text.data, size);
    copy[size] = '\0';
    return strtod(copy, NULL);
}
