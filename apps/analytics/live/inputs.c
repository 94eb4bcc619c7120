#include "apps/analytics/live/inputs.h"

#include "apps/analytics/live/drain.h"
#include "lib/sql/operator/lineage.h"

static uint64_t type_hash(const struct plan *plan, struct type type)
{
    if (!type_is_nested(type)) {
        return lineage_mix(lineage_mix(lineage_mix_type(type.kind, type), type.precision),
                           type.length);
    }
    const struct json_shape *shape = &plan->shapes[type.precision];
    uint64_t hash = lineage_mix(type_hash(plan, shape->element) + shape->is_object,
                                type_hash(plan, shape->key));
    for (const struct definition *field = shape->fields; field; field = field->next) {
        hash = lineage_mix_text(hash + type_hash(plan, field->type), field->spelling);
    }
    return hash;
}

static uint64_t format_hash(const struct plan *plan, const struct plan_input *input)
{
    const struct record_format *format = &input->format;
    uint64_t hash = lineage_mix_text(record_format_number(format), input->source);
    hash = lineage_mix_text(hash + format->has_gzip, format->row_path);
    hash = lineage_mix_text(hash + format->has_header, format->delimiter);
    /* From SQL_RULES_2 on, the rules change only what tables with a key accept. */
    bool counts_rules = plan->rules == SQL_RULES_1 || plan->keyed_input.line != 0;
    hash = lineage_mix_text(hash + (counts_rules ? plan->rules : 0), format->row_delimiter);
    return hash + (format->kind == RECORD_CSV ? plan->streams[input->stream].count : 0);
}

/* Of what the column demands of a record; 0: nothing. */
static uint64_t column_hash(const struct plan *plan, const struct plan_input *input, size_t index)
{
    const struct record_column *c = &plan->streams[input->stream].columns[index];
    uint64_t hash = lineage_mix_text(type_hash(plan, c->type), c->name);
    hash = lineage_mix_text(hash + (input->format.kind == RECORD_CSV ? index : 0), c->path);
    hash = lineage_mix(hash, c->not_null + 2U * c->is_key + 4U * c->takes_epoch + 8U * c->any_case);
    hash = c->part != PART_VALUE ? lineage_mix_text(hash + c->part, c->part_name) : hash;
    return c->is_unused && !c->is_key ? 0 : hash;
}

static bool has_column(const struct plan *plan, const struct plan_input *input, uint64_t hash)
{
    bool has = hash == 0;
    for (size_t i = 0; !has && i < plan->streams[input->stream].count; i++) {
        has = column_hash(plan, input, i) == hash;
    }
    return has;
}

size_t input_in_other(const struct plan *own, size_t input, const struct plan *other)
{
    for (size_t i = 0; i < other->input_count; i++) {
        size_t at = (input + i) % other->input_count; /* its own place first */
        if (bytes_equal(other->inputs[at].source, own->inputs[input].source)) {
            return at;
        }
    }
    return other->input_count;
}

bool input_accepts_all(const struct plan *plan, size_t input, const struct plan *other)
{
    const struct plan_input *own = &plan->inputs[input];
    bool accepts = false;
    for (size_t i = 0; !accepts && i < other->input_count; i++) {
        accepts = format_hash(other, &other->inputs[i]) == format_hash(plan, own);
        for (size_t k = 0; accepts && k < plan->streams[own->stream].count; k++) {
            accepts = has_column(other, &other->inputs[i], column_hash(plan, own, k));
        }
    }
    return accepts;
}

bool inputs_reject_more(const struct plan *plan, const struct plan *other)
{
    for (size_t i = 0; i < plan->input_count; i++) {
        for (size_t k = 0; k < other->input_count; k++) {
            if (bytes_equal(plan->inputs[i].source, other->inputs[k].source) &&
                !input_accepts_all(plan, i, other)) {
                return true;
            }
        }
    }
    return false;
}

uint32_t inputs_beside_state(const struct plan *plan)
{
    uint32_t with_state = 0;
    bool reads_errors[PLAN_OPERATORS_MAX] = {0};
    drain_mark_error_readers(plan, reads_errors);
    for (size_t i = 0; i < plan->input_count; i++) {
        bool follows[PLAN_OPERATORS_MAX] = {0};
        drain_mark_downstream(plan->streams[plan->inputs[i].stream].op, follows);
        for (size_t k = 0; k < plan->operator_count; k++) {
            with_state |= (uint32_t)((follows[k] || reads_errors[k]) &&
                                     !plan->operators[k]->kind->takes_any_order)
                          << i;
        }
    }
    return with_state != 0 ? ~with_state : 0;
}
