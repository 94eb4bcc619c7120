/* An operator's part of a snapshot: its maps and spools, and what its kind adds. */
#include "base/crc32c.h"
#include "lib/sql/operator/internal.h"

static void layout_add(struct op *op, unsigned number)
{
    op->layout = crc32c(op->layout, &(uint8_t){(uint8_t)number}, 1);
}

/* By how values are encoded, so that new types may be added to the enum. */
void layout_add_types(struct op *op, const struct type *types, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        layout_add(op, types[i].kind == TYPE_NULL     ? '-'
                       : type_has_bytes(types[i])     ? 't'
                       : types[i].kind == TYPE_NUMBER ? 'n'
                       : type_is_double(types[i])     ? 'd'
                                                      : types[i].scale);
    }
}

void layout_add_expressions(struct op *op, struct expression *const *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        layout_add_types(op, &list[i]->type, 1);
    }
}

void layout_add_aggregates(struct op *op, const struct aggregate *aggregates, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        layout_add(op, 2U * aggregates[i].kind + aggregates[i].distinct);
        layout_add_expressions(op, &aggregates[i].argument, aggregates[i].argument != NULL);
    }
}

uint32_t operator_layout(const struct op *op, uint32_t checksum)
{
    uint8_t own[4];
    if (op->kind->takes_any_order) {
        return checksum;
    }
    for (const struct spool *spool = op->spools; spool; spool = spool->next) {
        checksum = crc32c(checksum, "s", 1);
    }
    put_u32(own, op->layout);
    return crc32c(crc32c(checksum, op->kind->name, strlen(op->kind->name)), own, sizeof(own));
}

void operator_persist(struct op *op, struct archive *archive)
{
    CHECK(op->kind->takes_any_order || op->kind->persist);
    if (op->kind->prepare) {
        op->kind->prepare(op);
    }
    for (struct map *map = op->maps; map; map = map->next) {
        map_persist(map, archive);
    }
    for (struct spool *spool = op->spools; spool; spool = spool->next) {
        spool_persist(spool, archive);
    }
    if (op->kind->persist && archive_is_good(archive)) {
        op->kind->persist(op, archive);
    }
    for (struct expiry *expiry = op->expiries; expiry; expiry = expiry->next) {
        expiry_persist(expiry, archive);
    }
    if (op->flow->failed) {
        archive_fail(archive, STATUS_IO);
    }
}
