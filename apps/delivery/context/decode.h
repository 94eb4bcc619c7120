/* Decodes the value and the key of a record that a registry's serializers have written. The definition
 * decides whether that is done at all: one that only stores or forwards records leaves them as they are.
 * Any thread. */
#pragma once

#include "apps/delivery/record/record.h"
#include "apps/registry/registry.h"

struct worker;
struct target;

/* What a decoded record borrows from. Set `worker` in a zeroed struct; it can serve one record after
 * another. */
struct decoding {
    struct worker *worker;
    const struct spec
        *spec; /* of the last record with a schema, and target_resolves_schemas() of it */
    bool resolves;
    struct buf value, key;
    struct error failure;
};
void decoding_release(struct decoding *room);

/* Whether Avro and Protobuf go to the target's columns by their schemas, and do not become JSON first. */
bool target_resolves_schemas(const struct spec *spec, const struct target *target);

/* Sets record->decoded, and replaces record->key by its JSON if the definition reads the key. `registry` is
 * the plan's, and may be NULL. A record that cannot be decoded is OK here, and record_add() rejects it.
 *
 * BUSY, UNAVAILABLE: as registry_find(), or out of memory. The record is unchanged, and must wait. */
NODISCARD enum status record_decode(const struct spec *spec, struct registry *registry,
                                    uint32_t wait_ms, struct source_record *record,
                                    struct decoding *room, struct error *error);
