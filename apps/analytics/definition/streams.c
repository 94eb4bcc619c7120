#include "apps/analytics/definition/streams.h"

/* The inputs, the outputs, then the tables. False: this table is not in a stream. */
static bool stream_at(const struct definition_body *body, const struct plan *plan, size_t i,
                      struct bytes *out, bool *out_is_written)
{
    size_t streams = plan->input_count + plan->output_count;
    *out_is_written = i >= plan->input_count && i < streams;
    *out = i < plan->input_count ? plan->inputs[i].source
           : i < streams         ? plan->outputs[i - plan->input_count].target
                                 : bytes_of_string(body->stored[i - streams].stream);
    return i < streams || out->size > 0;
}

static bool is_listed(struct bytes list, struct bytes name)
{
    for (size_t start = 0, end = 0; start < list.size; start = ++end) {
        while (end < list.size && list.data[end] != ',') {
            end++;
        }
        if (bytes_equal(bytes_of(list.data + start, end - start), name)) {
            return true;
        }
    }
    return false;
}

bool definition_declare_streams(struct definition_body *body, struct plan *plan)
{
    body->reads = body->writes = bytes_of("", 0);
    for (size_t i = 0; i < plan->input_count + plan->output_count + body->table_count; i++) {
        struct bytes name;
        bool is_written, is_stream = stream_at(body, plan, i, &name, &is_written);
        struct bytes *list = is_written ? &body->writes : &body->reads;
        if (is_stream && !is_listed(*list, name)) {
            *list = list->size == 0 ? arena_copy(&plan->arena, name)
                                    : arena_format(&plan->arena, "%.*s,%.*s", (int)list->size,
                                                   (const char *)list->data, (int)name.size,
                                                   (const char *)name.data);
        }
    }
    return !plan->arena.failed;
}

bool definition_check_streams(const struct definition_body *body, const struct plan *plan,
                              struct bytes *out_stream)
{
    size_t count = plan->input_count + plan->output_count + body->table_count;
    for (size_t i = 0; i < count && (body->reads.size > 0 || body->writes.size > 0); i++) {
        bool is_written;
        if (stream_at(body, plan, i, out_stream, &is_written) &&
            !is_listed(is_written ? body->writes : body->reads, *out_stream)) {
            return false;
        }
    }
    return true;
}
