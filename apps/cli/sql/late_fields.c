#include "apps/cli/sql/late_fields.h"

#include <stdio.h>
#include <string.h>

void late_fields_add(struct late_fields *late, size_t input, struct bytes record)
{
    if (!late->plan->inputs[input].is_discovered || late->reported.count == UNMATCHED_NAMES_MAX) {
        return;
    }
    if (late->samples[input] == NULL) {
        late->samples[input] = sample_new(&late->arena);
    }
    if (late->samples[input] != NULL) {
        sample_add(late->samples[input], record);
    }
}

static bool path_contains(struct bytes outer, struct bytes inner)
{
    return outer.size > 0 && outer.size <= inner.size &&
           memcmp(outer.data, inner.data, outer.size) == 0 &&
           (outer.size == inner.size || inner.data[outer.size] == '.' ||
            inner.data[outer.size] == '[');
}

/* A column shows the field, an object around it, or its members. */
static bool is_shown(const struct plan_stream *stream, struct bytes path)
{
    for (size_t i = 0; i < stream->count; i++) {
        if (path_contains(stream->columns[i].path, path) ||
            path_contains(path, stream->columns[i].path)) {
            return true;
        }
    }
    return false;
}

static void report_input(struct late_fields *late, const struct plan_input *input,
                         struct sample *sample)
{
    const struct plan_stream *stream = &late->plan->streams[input->stream];
    struct record_format format;
    struct record_column *columns;
    size_t count = sample_columns(sample, &format, &columns);
    if (format.kind != input->format.kind ||
        !bytes_equal(format.delimiter, input->format.delimiter)) {
        return; /* such records are errors of the query */
    }
    for (size_t i = 0; i < count; i++) {
        size_t before = late->reported.count;
        if (format.kind == RECORD_CSV ? i >= stream->count : !is_shown(stream, columns[i].path)) {
            unmatched_add(&late->reported, input->source, columns[i].name, 1);
        }
        if (late->reported.count > before) {
            (void)fprintf(
                stderr,
                "%s: warning: * leaves out the field %s, which the sample did not have: declare the stream's columns\n",
                late->program->name, late->reported.names[before].name);
        }
    }
}

void late_fields_report(struct late_fields *late)
{
    for (size_t i = 0; i < late->plan->input_count; i++) {
        if (late->samples[i] != NULL) {
            report_input(late, &late->plan->inputs[i], late->samples[i]);
            late->samples[i] = NULL;
        }
    }
    arena_release(&late->arena);
}
