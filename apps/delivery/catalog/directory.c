/* A table in a directory, as Iceberg's Hadoop catalog lays it out: NAMESPACE/TABLE/metadata/ has
 * vN.metadata.json, and the highest N counts. A commit creates the next file, which only one writer can.
 * version-hint.text follows, for readers.
 *
 * Old versions are deleted, so a writer that was frozen can create one of them again. They are deleted
 * in ascending order: a commit holds if its base is still there afterwards. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/delivery/catalog/document.h"
#include "apps/delivery/catalog/expire.h"
#include "apps/delivery/catalog/kinds.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/random.h"

#define VERSION_PREFIX "metadata/v"
#define VERSION_SUFFIX ".metadata.json"
#define VERSION_HINT   "metadata/version-hint.text"

enum { LOCATION_BYTES = TARGET_PATH_BYTES + SPEC_TABLE_BYTES, VERSION_KEY_BYTES = 64 };
enum { READER_GRACE_MS = 5 * 60 * 1000 }; /* from reading the hint to opening its version */

struct table_folder {
    struct objects *objects;
    const struct target *root;
    char name[SPEC_TABLE_BYTES]; /* below the root */
    char location[LOCATION_BYTES];
    uint64_t oldest, newest; /* versions; newest 0: there are none */
    bool must_be_durable;    /* the versions that are listed */
    char key[VERSION_KEY_BYTES];
};

static struct table_folder table_folder_of(const struct catalog *catalog)
{
    struct table_folder folder = {
        .objects = catalog->storage.objects, .root = catalog->storage.store, .oldest = UINT64_MAX};
    (void)snprintf(folder.name, sizeof(folder.name), "%s", catalog->table);
    for (char *dot = strchr(folder.name, '.'); dot != NULL; dot = strchr(dot, '.')) {
        *dot = '/';
    }
    size_t length = strlen(folder.root->path);
    while (length > 0 && folder.root->path[length - 1] == '/') {
        length--;
    }
    (void)snprintf(folder.location, sizeof(folder.location), "%.*s/%s", (int)length,
                   folder.root->path, folder.name);
    return folder;
}

/* Valid until the next call. */
static struct object version_object(struct table_folder *folder, uint64_t version)
{
    (void)snprintf(folder->key, sizeof(folder->key), VERSION_PREFIX "%" PRIu64 VERSION_SUFFIX,
                   version);
    return (struct object){.bucket = folder->name, .key = bytes_of_string(folder->key)};
}

static enum status note_version(void *context, const char *key, uint64_t bytes)
{
    struct table_folder *folder = context;
    char *end = NULL;
    uint64_t version = strtoull(key + strlen(VERSION_PREFIX), &end, 10);
    (void)bytes;
    if (version > 0 && strcmp(end, VERSION_SUFFIX) == 0) {
        folder->oldest = min_u64(folder->oldest, version);
        folder->newest = max_u64(folder->newest, version);
    }
    return strcmp(end, ".gz" VERSION_SUFFIX) == 0 ? STATUS_UNSUPPORTED : STATUS_OK;
}

static enum status list_versions(struct table_folder *folder, struct error *error)
{
    const struct objects_listing listing = {.bucket = folder->name,
                                            .prefix = VERSION_PREFIX,
                                            .must_be_durable = folder->must_be_durable,
                                            .visit = note_version,
                                            .context = folder};
    folder->newest = 0;
    enum status status = objects_each(folder->objects, folder->root, &listing, error);
    if (status == STATUS_UNSUPPORTED) {
        return error_set(error, status, "compressed metadata files are not supported: %s",
                         folder->location);
    }
    return status == STATUS_OK && folder->newest == 0
               ? error_set(error, STATUS_NOT_FOUND, "the table %s does not exist", folder->location)
               : status;
}

static bool version_is(struct table_folder *folder, uint64_t version,
                       const struct iceberg_metadata *table)
{
    AUTO(buf_release) struct buf text = {0};
    const struct object object = version_object(folder, version);
    const struct bytes expected = table->root->source; /* without white space around it */
    return objects_get(folder->objects, folder->root, &object, &text, &(struct error){0}) ==
               STATUS_OK &&
           memmem(text.data, text.size, expected.data, expected.size) != NULL;
}

static enum status create_version(struct table_folder *folder, uint64_t version,
                                  const struct json *text, struct error *error)
{
    struct object object = version_object(folder, version);
    object.body = buf_bytes(&text->out);
    object.must_be_new = true;
    return text->failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                        : objects_put(folder->objects, folder->root, &object, error);
}

/* Lists the versions until the hint names the newest: this writer may overwrite a faster one's hint. */
static enum status update_hint(struct table_folder *folder, struct error *error)
{
    for (;;) {
        AUTO(buf_release) struct buf old = {0};
        char text[VERSION_KEY_BYTES];
        struct object hint = {.bucket = folder->name, .key = bytes_of_string(VERSION_HINT)};
        uint64_t written = folder->newest;
        status_ignore(objects_get(folder->objects, folder->root, &hint, &old, error),
                      "it is replaced");
        enum status status = list_versions(folder, error);
        if (status == STATUS_NOT_FOUND && old.size > 0) {
            return error_set(error, STATUS_CORRUPT, "the table %s has lost its metadata files",
                             folder->location);
        }
        hint.body =
            bytes_of(text, (size_t)snprintf(text, sizeof(text), "%" PRIu64, folder->newest));
        if (status != STATUS_OK || written == folder->newest ||
            bytes_equal(buf_bytes(&old), hint.body)) {
            return status;
        }
        status = objects_put(folder->objects, folder->root, &hint, error);
        if (status != STATUS_OK) {
            return status;
        }
    }
}

/* How many versions a reader may still open: one for each recent snapshot, and for the expiries
 * between them. A version whose snapshot has expired is of no use. */
static uint64_t recent_versions(const struct iceberg_metadata *table)
{
    uint64_t count = 0;
    for (size_t i = 0; i < table->snapshot_count; i++) {
        count += table->snapshots[i].timestamp_ms > table->last_updated_ms - READER_GRACE_MS;
    }
    return count + count / EXPIRE_BATCH_MIN + 1;
}

static void delete_old_versions(struct table_folder *folder, const struct iceberg_metadata *table)
{
    uint64_t kept = max_u64(
        (uint64_t)iceberg_integer(table->properties, "write.metadata.previous-versions-max", -1),
        max_u64(CATALOG_VERSIONS_KEPT, recent_versions(table)));
    bool goes_on =
        bytes_equal(iceberg_text(table->properties, "write.metadata.delete-after-commit.enabled"),
                    bytes_of_string("true"));
    for (uint64_t version = folder->oldest; goes_on && folder->newest - version > kept; version++) {
        const struct object object = version_object(folder, version);
        goes_on =
            objects_delete(folder->objects, folder->root, &object, &(struct error){0}) == STATUS_OK;
    }
}

/* A copied or renamed table still refers to the files of the original, which expiry would delete. */
static enum status check_location(const struct table_folder *folder,
                                  const struct iceberg_metadata *table, struct error *error)
{
    const char *path = table->location + (strncmp(table->location, "file:", 5) == 0 ? 5 : 0);
    path += strncmp(path, "///", 3) == 0 ? 2 : 0;
    return strcmp(path, folder->location) == 0
               ? STATUS_OK
               : error_set(error, STATUS_UNSUPPORTED,
                           "the table was moved or copied: %s has the location %s",
                           folder->location, table->location);
}

enum status directory_load(const struct catalog *catalog, struct iceberg_metadata *out,
                           struct error *error)
{
    AUTO(buf_release) struct buf text = {0};
    struct table_folder folder = table_folder_of(catalog);
    folder.must_be_durable = true; /* checkpoints follow its marks */
    enum status status =
        update_hint(&folder, error); /* the last writer may have died before that */
    const struct object object = version_object(&folder, folder.newest);
    status = status == STATUS_OK ? objects_get(folder.objects, folder.root, &object, &text, error)
                                 : status;
    status = status == STATUS_OK ? iceberg_metadata_parse(buf_bytes(&text), out, error) : status;
    return status == STATUS_OK ? check_location(&folder, out, error) : status;
}

enum status directory_create(const struct catalog *catalog, const struct iceberg_creation *creation,
                             struct error *error)
{
    AUTO(json_release) struct json text = {.compact = true};
    struct table_folder folder = table_folder_of(catalog);
    uint8_t noise[UUID_BYTES];
    char uuid[UUID_TEXT_BYTES];
    random_fill(noise, sizeof(noise));
    uuid_write_random(noise, uuid);
    document_write_first(creation, uuid, folder.location, (int64_t)clock_unix_ms(), &text);
    enum status status = create_version(&folder, 1, &text, error);
    return status == STATUS_EXISTS ? STATUS_OK : status;
}

enum status directory_commit(const struct catalog *catalog, const struct iceberg_metadata *base,
                             const struct table_change *change, struct iceberg_metadata *out,
                             struct error *error)
{
    AUTO(json_release) struct json text = {.compact = true};
    struct table_folder folder = table_folder_of(catalog);
    enum status status = list_versions(&folder, error);
    if (status != STATUS_OK) {
        return status;
    }
    uint64_t version = folder.newest;
    char base_uri[LOCATION_BYTES + VERSION_KEY_BYTES];
    (void)snprintf(base_uri, sizeof(base_uri), "%s/" VERSION_PREFIX "%" PRIu64 VERSION_SUFFIX,
                   folder.location, version);
    document_write_next(base, base_uri, change, (int64_t)clock_unix_ms(), &text);
    status = version_is(&folder, version, base) ? create_version(&folder, version + 1, &text, error)
                                                : STATUS_EXISTS;
    if (status == STATUS_EXISTS || (status == STATUS_OK && !version_is(&folder, version, base))) {
        return error_set(error, STATUS_STALE, "another writer has changed %s", folder.location);
    }
    if (status != STATUS_OK) {
        return status;
    }
    if (update_hint(&folder, error) != STATUS_OK ||
        iceberg_metadata_parse(buf_bytes(&text.out), out, error) != STATUS_OK) {
        return STATUS_UNCERTAIN;
    }
    delete_old_versions(&folder, out);
    return STATUS_OK;
}
