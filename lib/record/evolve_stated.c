/* The steps of evolve.h that take types from whoever states them. */
#include "base/clauses.h"
#include "base/cleanup.h"
#include "lib/record/change.h"
#include "lib/record/debezium.h"
#include "lib/record/evolve.h"

/* A text that is empty or no valid list of columns states nothing. */
static enum status apply_text(struct evolution *e, struct buf *text, size_t total_max,
                              bool keeps_types)
{
    AUTO(columns_release) struct columns stated = {0};
    if (buf_append(text, "", 1) != STATUS_OK ||
        columns_parse((const char *)text->data, &stated, NULL) == STATUS_NO_MEMORY) {
        return STATUS_NO_MEMORY;
    }
    return evolution_apply(e, &stated, total_max, keeps_types);
}

enum status evolution_declare(struct evolution *e, const struct columns *declared)
{
    return evolution_apply(e, declared, COLUMNS_MAX, false);
}

static enum status follow_schemas(struct evolution *e, struct bytes schemas, bool are_resolved)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && schemas.size > 0) {
        AUTO(buf_release) struct buf text = {0};
        size_t total_max = e->columns->count == 0 ? COLUMNS_MAX : EVOLVE_COLUMNS_MAX;
        char outdated[NOTICE_BYTES] = "";
        /* A file has no earlier rows. */
        bool has_rows = e->columns->count > 0 && e->rules.target != EVOLVE_FILES;
        size_t count = e->columns->count;
        const struct debezium_table table = {e->columns, e->rules.adds, e->rules.writer};
        status = debezium_take_columns(&schemas, has_rows && !are_resolved ? &table : NULL, &text,
                                       outdated);
        status = status == STATUS_OK ? apply_text(e, &text, total_max, false) : status;
        clauses_add(e->notices.outdated, NOTICE_BYTES, e->columns->count > count ? outdated : "");
    }
    return status;
}

enum status evolution_follow(struct evolution *e, struct bytes schemas)
{
    return follow_schemas(e, schemas, false);
}

enum status evolution_follow_resolved(struct evolution *e, struct bytes schemas)
{
    return follow_schemas(e, schemas, true);
}

enum status evolution_adopt(struct evolution *e, struct bytes columns)
{
    AUTO(buf_release) struct buf text = {0};
    if (columns.size == 0) {
        return STATUS_OK;
    }
    enum status status = buf_append(&text, columns.data, columns.size);
    return status == STATUS_OK ? apply_text(e, &text, EVOLVE_COLUMNS_MAX, true) : status;
}

enum status evolution_take_sample(struct evolution *e, const struct evolve_sample *sample)
{
    AUTO(buf_release) struct buf text = {0};
    enum status status = STATUS_OK;
    if (infer_counts(sample->values).objects == 0) {
        return STATUS_OK;
    }
    if (sample->unique_keys != NULL) {
        infer_leave_out_untyped(sample->values, sample->unique_keys, sample->partition_by);
    }
    if (sample->has_keys) {
        infer_leave_out(sample->values, CHANGE_DELETED);
    } else if (sample->has_deletions) {
        status = infer_add(sample->values, bytes_of_string("{\"" CHANGE_DELETED "\":true}"));
    }
    status = status == STATUS_OK ? evolution_follow(e, sample->schemas) : status;
    status = status == STATUS_OK ? evolution_adopt(e, sample->adopted) : status;
    status = status == STATUS_OK ? infer_write(sample->values, &text) : status;
    return status == STATUS_OK ? apply_text(e, &text, COLUMNS_MAX, true) : status;
}
