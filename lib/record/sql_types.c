#include "lib/record/sql_types.h"

#include "base/cleanup.h"
#include "lib/record/columns.h"

static bool add_sql_word(struct buf *out, const char *word)
{
    return buf_append(out, word, strlen(word)) == STATUS_OK;
}

static bool add_field_name(struct buf *out, struct bytes name)
{
    bool is_good = add_sql_word(out, "`");
    for (size_t i = 0; is_good && i < name.size; i++) {
        is_good = name.data[i] == '`' ? add_sql_word(out, "``")
                                      : buf_append(out, name.data + i, 1) == STATUS_OK;
    }
    return is_good && add_sql_word(out, "` ");
}

/* False: out of memory. */
static bool add_sql_type(struct buf *out, const struct column *column, uint32_t digits_max)
{
    static const char *const names[COLUMN_TYPES] = {
        [COLUMN_BOOLEAN] = "BOOLEAN",   [COLUMN_TINYINT] = "TINYINT",
        [COLUMN_SMALLINT] = "SMALLINT", [COLUMN_INT] = "INT",
        [COLUMN_BIGINT] = "BIGINT",     [COLUMN_FLOAT] = "FLOAT",
        [COLUMN_DOUBLE] = "DOUBLE",     [COLUMN_STRING] = "STRING",
        [COLUMN_BINARY] = "BYTES",      [COLUMN_DATE] = "DATE",
        [COLUMN_DECIMAL] = "STRING",    [COLUMN_TIMESTAMP] = "TIMESTAMP(3)",
        [COLUMN_ARRAY] = "ARRAY<",      [COLUMN_MAP] = "MAP<",
        [COLUMN_STRUCT] = "ROW<"};
    char decimal[COLUMN_TYPE_BYTES];
    if (column->type == COLUMN_DECIMAL && column->precision <= digits_max) {
        return add_sql_word(out, "DECIMAL") &&
               add_sql_word(out, column_type_text(column, decimal) + strlen("decimal"));
    }
    bool is_good = add_sql_word(out, names[column->type]);
    for (size_t i = 0; is_good && i < column->child_count; i++) {
        const struct column *child = &column->children[i];
        is_good = (i == 0 || add_sql_word(out, ", ")) &&
                  (column->type != COLUMN_STRUCT || add_field_name(out, child->spelling)) &&
                  add_sql_type(out, child, digits_max);
    }
    return is_good && (!column_is_nested(column) || add_sql_word(out, ">"));
}

enum status sql_types_of_columns(const char *text, uint32_t digits_max, sql_type_fn *visit,
                                 void *context)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(buf_release) struct buf type = {0};
    struct error ignored;
    enum status status = columns_parse(text, &columns, &ignored);
    for (size_t i = 0; status == STATUS_OK && i < columns.count; i++) {
        type.size = 0;
        if (!add_sql_type(&type, &columns.column[i], digits_max)) {
            return STATUS_NO_MEMORY;
        }
        visit(context, columns.column[i].spelling, buf_bytes(&type));
    }
    return status;
}
