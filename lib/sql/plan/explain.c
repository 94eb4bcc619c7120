#include <stdarg.h>
#include <stdio.h>

#include "lib/sql/plan/internal.h"

static void print(struct buf *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void print(struct buf *out, const char *format, ...)
{
    char line[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    status_ignore(buf_append(out, line, strlen(line)),
                  "an explanation is cut when memory is short");
}

static void print_columns(struct buf *out, const struct record_column *columns, size_t count)
{
    for (size_t i = 0; i < count && !columns[i].row; i++) {
        char type[TYPE_TEXT_BYTES];
        type_print(columns[i].type, type);
        print(out, "%s\"%.*s\" %s", i > 0 ? ", " : "", NAME_ARGUMENTS(columns[i].name), type);
    }
    print(out, "\n");
}

void plan_explain(const struct plan *plan, struct buf *out)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        print(out, "input  \"%.*s\" from stream %.*s: ", NAME_ARGUMENTS(stream->name),
              NAME_ARGUMENTS(plan->inputs[i].source));
        print_columns(out, stream->columns, stream->count);
    }
    for (size_t i = 0; i < plan->table_count; i++) {
        print(out, "table  \"%.*s\" from %.*s: ", NAME_ARGUMENTS(plan->tables[i].name),
              NAME_ARGUMENTS(plan->tables[i].file));
        print_columns(out, plan->tables[i].columns, plan->tables[i].count);
    }
    const char *pump = "";
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op *op = plan->operators[i];
        bool is_of_input = op->line == 0 && op->pump[0] == '\0'; /* no query asked for it */
        if (is_of_input || strcmp(op->kind->name, "stream") == 0) {
            continue;
        }
        if (op->pump != pump) {
            pump = op->pump;
            print(out, "%s%s%s\n", pump[0] ? "pump   \"" : "select", pump, pump[0] ? "\"" : "");
        }
        print(out, "         %s, line %u%s\n", op->kind->name, op->line,
              op->follows_watermark ? "; in event time"
              : op->own_time        ? "; only rows advance its time"
                                    : "");
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        print(out, "output \"%.*s\" to stream %.*s\n",
              NAME_ARGUMENTS(plan->streams[plan->outputs[i].stream].name),
              NAME_ARGUMENTS(plan->outputs[i].target));
    }
    print(out, "order  %s\n",
          plan->needs_order ? "rows one by one, because several paths merge" : "rows in batches");
    if (!plan->has_state && plan->order != ORDER_IN_ORDER) {
        print(out, "       shards are read independently\n");
    }
    if (plan->window_ms > 0) {
        print(out, "keeps  rows of %.3f s for sliding windows and joins\n",
              (double)plan->window_ms / 1000);
    }
}
