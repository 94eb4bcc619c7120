#include "lib/dynamodb/write.h"

static enum status refuse(struct write_outcome *out, struct bytes why)
{
    out->code = WRITE_REFUSED;
    out->why = why;
    return STATUS_OK;
}

/* The key's attributes stay what they are. */
static bool changes_key(const struct key_schema *schema, struct bytes changes, struct bytes *out)
{
    *out = change_touches(changes, schema->hash) ? schema->hash : schema->range;
    return change_touches(changes, schema->hash) ||
           (schema->range.size > 0 && change_touches(changes, schema->range));
}

static enum status update(const struct key_schema *schema, const struct item_write *write,
                          struct arena *arena, struct write_outcome *out)
{
    struct bytes name, why = {0};
    if (changes_key(schema, write->changes, &name)) {
        return refuse(out, arena_format(arena,
                                        "One or more parameter values were invalid: Cannot update "
                                        "attribute %.*s. This attribute is part of the key",
                                        (int)name.size, (const char *)name.data));
    }
    const struct attribute *from = out->was_there ? &out->old : write->item;
    enum status status = change_apply(write->changes, from, arena, &out->now, &why);
    return status == STATUS_VALIDATION ? refuse(out, why) : status;
}

static enum status make(const struct key_schema *schema, const struct item_write *write,
                        struct arena *arena, struct write_outcome *out)
{
    enum status status = STATUS_OK;
    if (write->kind == WRITE_UPDATE) {
        status = update(schema, write, arena, out);
    } else if (write->kind == WRITE_PUT) {
        out->now = *write->item;
    } else {
        out->now = out->old;
    }
    out->is_there = write->kind == WRITE_DELETE  ? false
                    : write->kind == WRITE_CHECK ? out->was_there
                                                 : true;
    if (status == STATUS_OK && out->code == WRITE_DONE && out->is_there &&
        item_size(&out->now) > ITEM_BYTES_MAX) {
        return refuse(out, bytes_of_string("Item size has exceeded the maximum allowed size of 64 "
                                           "KiB: tables of this cluster are for leases, not for "
                                           "data"));
    }
    return status;
}

enum status write_judge(const struct key_schema *schema, const struct item_write *write,
                        struct bytes stored, struct arena *arena, struct write_outcome *out)
{
    bool holds = true;
    *out = (struct write_outcome){.old = {.kind = ATTRIBUTE_M}, .was_there = stored.data != NULL};
    if (write->kind >= WRITE_KINDS || write->item->kind != ATTRIBUTE_M) {
        return STATUS_INVALID;
    }
    enum status status = STATUS_OK;
    if (out->was_there) {
        status = attribute_decode(&stored, arena, &out->old);
        status = status == STATUS_INVALID ? STATUS_CORRUPT : status;
    }
    if (status == STATUS_OK && write->condition.size > 0) {
        status = program_holds(write->condition, &out->old, arena, &holds);
    }
    if (status == STATUS_OK && !holds) {
        out->code = WRITE_CONDITION_FAILED;
        out->is_there = out->was_there;
        return STATUS_OK;
    }
    status = status == STATUS_OK ? make(schema, write, arena, out) : status;
    if (out->code != WRITE_DONE) {
        out->is_there = out->was_there;
    }
    return arena->failed ? STATUS_NO_MEMORY : status;
}
