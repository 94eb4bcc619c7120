#include "apps/cli/common/table.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "apps/cli/common/print.h"
#include "base/array.h"
#include "base/check.h"

void table_init(struct table *table, const char *const *headings, size_t columns)
{
    *table = (struct table){.headings = headings, .columns = columns};
}

void table_add(struct table *table, enum table_colour colour, const char *format, ...)
{
    if (!ARRAY_ROOM(table->cells, table->count, table->capacity)) {
        table->failed = true;
        return;
    }
    struct table_cell *cell = &table->cells[table->count];
    cell->colour = colour;
    va_list arguments;
    va_start(arguments, format);
    char *text = NULL;
    cell->text = NULL;
    if (vasprintf(&text, format, arguments) >= 0) {
        struct buf shown = {0};
        if (print_append(&shown, bytes_of_string(text), PRINT_ONE_LINE) == STATUS_OK &&
            buf_append(&shown, "", 1) == STATUS_OK) {
            cell->text = strdup((const char *)shown.data);
        }
        buf_release(&shown);
        free(text);
    }
    table->failed |= cell->text == NULL;
    table->count += cell->text != NULL;
    va_end(arguments);
}

/* Columns on the screen: UTF-8 continuation bytes take none. */
static size_t width_of(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

static void print_cell(FILE *file, const char *text, size_t width, bool right, const char *colour,
                       bool last)
{
    int pad = (int)(width - width_of(text));
    (void)fprintf(file, "%*s", right ? pad : 0, "");
    (void)fputs(colour, file);
    (void)fprintf(file, "%s", text);
    (void)fputs(colour[0] != '\0' ? "\033[0m" : "", file);
    (void)fprintf(file, "%*s", right || last ? 0 : pad, "");
    (void)fputs(last ? "\n" : "  ", file);
}

static const char *heading_of(const struct table *table, size_t column)
{
    const char *heading = table->headings[column];
    return heading + (heading[0] == '>' || heading[0] == '<');
}

void table_print(const struct table *table, FILE *file)
{
    static const char *const colours[] = {"", "\033[32m", "\033[31m", "\033[2m"};
    bool coloured = isatty(fileno(file)) != 0 && getenv("NO_COLOR") == NULL;
    CHECK(table->columns > 0 && table->columns <= TABLE_COLUMNS_MAX);
    size_t width[TABLE_COLUMNS_MAX] = {0};
    bool right[TABLE_COLUMNS_MAX] = {0};
    for (size_t i = 0; i < table->columns; i++) {
        right[i] = table->headings[i][0] == '>';
        width[i] = width_of(heading_of(table, i));
    }
    for (size_t i = 0; i < table->count; i++) {
        size_t cell = width_of(table->cells[i].text);
        size_t column = i % table->columns;
        width[column] = cell > width[column] ? cell : width[column];
    }
    for (size_t i = 0; i < table->columns; i++) {
        print_cell(file, heading_of(table, i), width[i], right[i], coloured ? "\033[1m" : "",
                   i + 1 == table->columns);
    }
    for (size_t i = 0; i < table->count; i++) {
        size_t column = i % table->columns;
        print_cell(file, table->cells[i].text, width[column], right[column],
                   coloured ? colours[table->cells[i].colour] : "", column + 1 == table->columns);
    }
}

void table_release(struct table *table)
{
    while (table->count > 0) {
        free(table->cells[--table->count].text);
    }
    free(table->cells);
    table->cells = NULL;
}
