/* The files of an Iceberg table, by their URIs. A URI comes from the catalog or from another writer, so
 * it only chooses a bucket and a key in the target's store, or a path below its directory. It never
 * chooses a server. One thread at a time. Blocks. */
#pragma once

#include "apps/delivery/iceberg/writer.h"
#include "lib/objects/objects.h"

/* All is borrowed. */
struct storage {
    struct objects *objects;
    const struct target *store;          /* S3 or a directory */
    const char *kms_key, *storage_class; /* as in struct object; the class is for Parquet files */
    struct buf *written;                 /* gets each URI that is put, and a zero; may be NULL */
};

/* out->key points into `uri`. DENIED with a message: it is not in this store. Pure. */
NODISCARD enum status storage_locate(const struct target *store, const char *uri,
                                     char bucket[SPEC_BUCKET_BYTES], struct object *out,
                                     struct error *error);

/* It borrows `storage`, and fails as storage_locate() and objects_put(). */
struct iceberg_io storage_io(struct storage *storage);

/* Deletes a file that nothing refers to. False: that failed, and is logged. */
bool storage_delete(const struct storage *storage, const char *uri);

/* Deletes files that nothing refers to, and empties `uris`, which is like storage.written. A failure is
 * logged, and leaves the remaining ones as orphans. */
void storage_discard(const struct storage *storage, struct buf *uris);
