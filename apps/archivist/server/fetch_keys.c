/* weir-archivist fetch-keys: the first step of a restore. With the recovery key it gets a lost
 * cluster's UUID, cluster keys and CA from the store (A101). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "apps/archivist/server/fetch_options.h"
#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/text_file.h"

static const struct config_key keys_options[] = {
    FETCH_STORE_KEYS,
    FETCH_KEY("recovery-key", CONFIG_STRING, recovery_key, "",
              "the file of weirctl archive key create; -: standard input"),
    FETCH_KEY("object", CONFIG_STRING, object, "",
              "the object in recovery/ to trust, if some share no cluster key"),
    FETCH_KEY("out", CONFIG_STRING, out, "weir-cluster/authority", "the directory to write"),
};

static const struct config_spec keys_spec = {
    .program = "weir-archivist fetch-keys",
    .summary =
        "Gets a cluster's UUID, cluster key and CA from its archive, with the recovery key.\n"
        "Credentials: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN.",
    .version = WEIR_VERSION,
    .env_prefix = "WEIR_ARCHIVE_",
    .keys = keys_options,
    .key_count = sizeof(keys_options) / sizeof(keys_options[0]),
};

enum { KEY_LINE_BYTES = 65 }; /* of a cluster key, with its end */

struct stored_name {
    char text[STORE_KEY_BYTES];
};

struct stored_names {
    struct stored_name *items;
    size_t count, capacity;
};

/* What an object holds; nothing if it is damaged. */
struct opened_copy {
    struct buf cluster_keys, ca;
    bool is_whole, is_trusted;
};

struct key_search {
    const struct fetch_options *options;
    struct archive_location location;
    struct target target;
    struct objects *objects;
    struct recovery_key key;
    struct stored_names copies; /* of `cluster`, under our key, the newest first */
    struct opened_copy *opened; /* one for each of them */
    char cluster[CLUSTER_ID_TEXT_BYTES];
    char other_id[RECOVERY_ID_BYTES]; /* of the key of the newest object there, if it is not ours */
    struct buf cluster_keys;          /* a C string */
    struct bytes ca;                  /* two, of `opened`: the certificate and the key */
    struct error error;
};

static void stored_names_release(struct stored_names *names)
{
    free(names->items);
}

/* ---- finding the objects ---- */

static enum status add_name(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    struct stored_names *all = context;
    if (!ARRAY_ROOM(all->items, all->count, all->capacity)) {
        return STATUS_NO_MEMORY;
    }
    all->count += copy_text(all->items[all->count].text, STORE_KEY_BYTES, key);
    return STATUS_OK;
}

static int compare_descending(const void *a, const void *b)
{
    return strcmp(b, a);
}

static enum status list_names(struct key_search *s, const char *prefix, bool only_folders,
                              struct stored_names *out)
{
    const struct objects_listing listing = {.bucket = s->location.bucket,
                                            .prefix = prefix,
                                            .only_folders = only_folders,
                                            .visit = add_name,
                                            .context = out};
    enum status status = objects_each(s->objects, &s->target, &listing, &s->error);
    array_sort(out->items, out->count, sizeof(*out->items), compare_descending);
    return status == STATUS_NO_MEMORY ? error_set(&s->error, status, "out of memory") : status;
}

static enum status find_in_cluster(struct key_search *s, const char *folder, const char *cluster)
{
    char prefix[STORE_KEY_BYTES + sizeof(RECOVERY_FOLDER)], id[RECOVERY_ID_BYTES];
    char newer_id[RECOVERY_ID_BYTES] = "";
    AUTO(stored_names_release) struct stored_names all = {0};
    (void)snprintf(prefix, sizeof(prefix), "%s" RECOVERY_FOLDER, folder);
    recovery_key_id(&s->key, id);
    size_t before = s->copies.count, named = 0;
    enum status status = list_names(s, prefix, false, &all);
    for (size_t i = 0; i < all.count && status == STATUS_OK; i++) {
        const char *name = all.items[i].text;
        const char *its_id =
            archive_name_time(name) != 0 ? strchr(strrchr(name, '/'), '-') + 1 : NULL;
        if (its_id != NULL && strncmp(its_id, id, strlen(id)) == 0) {
            status = add_name(&s->copies, name, 0);
        } else if (its_id != NULL && named == 0) {
            (void)copy_text(newer_id, sizeof(newer_id), its_id);
        }
        named += its_id != NULL;
    }
    bool is_ours = s->copies.count > before;
    if (is_ours && before > 0) {
        return error_set(&s->error, STATUS_INVALID,
                         "several clusters have this key: add --cluster %s or --cluster %.36s",
                         s->cluster, cluster);
    }
    if (is_ours || (before == 0 && named > 0)) {
        (void)copy_text(s->cluster, sizeof(s->cluster), cluster);
        memcpy(s->other_id, newer_id, sizeof(newer_id));
    }
    return status;
}

static enum status find_copies(struct key_search *s)
{
    char prefix[STORE_KEY_BYTES], id[RECOVERY_ID_BYTES];
    const char *given = s->location.prefix, *wanted = s->options->cluster;
    (void)snprintf(prefix, sizeof(prefix), "%s%s", given, given[0] != '\0' ? "/" : "");
    AUTO(stored_names_release) struct stored_names clusters = {0};
    enum status status = list_names(s, prefix, true, &clusters);
    for (size_t i = 0; i < clusters.count && status == STATUS_OK; i++) {
        const char *cluster = clusters.items[i].text + strlen(prefix);
        if (strlen(cluster) == CLUSTER_ID_TEXT_BYTES &&
            (wanted[0] == '\0' || strncasecmp(cluster, wanted, CLUSTER_ID_TEXT_BYTES - 1) == 0)) {
            status = find_in_cluster(s, clusters.items[i].text, cluster);
        }
    }
    recovery_key_id(&s->key, id);
    if (status != STATUS_OK || s->copies.count > 0) {
        return status;
    }
    return s->other_id[0] != '\0'
               ? error_set(&s->error, STATUS_DENIED,
                           "this is the recovery key %s, but cluster %s has the key %s", id,
                           s->cluster, s->other_id)
               : error_set(&s->error, STATUS_NOT_FOUND,
                           "there is no archive with a recovery key: check --bucket, --prefix and "
                           "--cluster");
}

/* ---- opening them ---- */

static bool has_cluster_key(const struct buf *lines, const uint8_t *line)
{
    return lines->size > 0 && memmem(lines->data, lines->size, line, KEY_LINE_BYTES) != NULL;
}

/* Old states need the keys that the operator has removed since. */
static enum status add_cluster_keys(struct key_search *s, struct bytes lines)
{
    enum status status = STATUS_OK;
    for (size_t at = 0; at + KEY_LINE_BYTES <= lines.size && status == STATUS_OK;
         at += KEY_LINE_BYTES) {
        if (lines.data[at + KEY_LINE_BYTES - 1] != RECOVERY_MARK_END &&
            !has_cluster_key(&s->cluster_keys, lines.data + at)) {
            status = buf_append(&s->cluster_keys, lines.data + at, KEY_LINE_BYTES);
        }
    }
    return status == STATUS_OK ? status : error_set(&s->error, status, "out of memory");
}

static enum status open_copy(struct key_search *s, const char *name, struct opened_copy *out)
{
    const struct object object = {.bucket = s->location.bucket, .key = bytes_of_string(name)};
    AUTO(buf_release) struct buf body = {0};
    enum status status =
        objects_get_range(s->objects, &s->target, &object,
                          (struct objects_range){0, TEXT_FILE_BYTES_MAX}, &body, &s->error);
    if (status != STATUS_OK) {
        return status;
    }
    Weir__RecoveryKeys *boxes = weir__recovery_keys__unpack(NULL, body.size, body.data);
    if (boxes == NULL) {
        return error_set(&s->error, STATUS_CORRUPT, "it is damaged");
    }
    const struct bytes ca = bytes_of(boxes->ca.data, boxes->ca.len);
    char purpose[RECOVERY_PURPOSE_BYTES];
    recovery_keys_purpose(s->cluster, ca, purpose);
    status =
        recovery_open(&s->key, purpose, bytes_of(boxes->cluster_keys.data, boxes->cluster_keys.len),
                      &out->cluster_keys, &s->error);
    if (status == STATUS_OK && ca.size > 0) {
        status = recovery_open(&s->key, RECOVERY_FOR_CA, ca, &out->ca, &s->error);
    }
    weir__recovery_keys__free_unpacked(boxes, NULL);
    out->is_whole = status == STATUS_OK;
    return status;
}

static enum status open_copies(struct key_search *s)
{
    s->opened = calloc(s->copies.count + 1, sizeof(*s->opened));
    if (s->opened == NULL) {
        return error_set(&s->error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < s->copies.count; i++) {
        enum status status = open_copy(s, s->copies.items[i].text, &s->opened[i]);
        if (status == STATUS_CORRUPT) {
            (void)fprintf(stderr, "warning: %s is damaged\n", s->copies.items[i].text);
        } else if (status != STATUS_OK) {
            return status;
        }
    }
    return STATUS_OK;
}

/* ---- which of them are the cluster's own (A103) ---- */

static const char *copy_name(const struct key_search *s, size_t i)
{
    return strrchr(s->copies.items[i].text, '/') + 1;
}

static bool has_keys(const struct opened_copy *copy)
{
    return copy->is_whole && copy->cluster_keys.size > 0;
}

static bool share_a_key(const struct opened_copy *a, const struct opened_copy *b)
{
    bool share = false;
    for (size_t at = 0; at + KEY_LINE_BYTES <= a->cluster_keys.size; at += KEY_LINE_BYTES) {
        share |= has_cluster_key(&b->cluster_keys, a->cluster_keys.data + at);
    }
    return share;
}

/* A mark counts as a key. Objects with the keys A, B and A, and B each lead to the others. */
static void spread_trust(struct key_search *s, size_t first)
{
    s->opened[first].is_trusted = true;
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (size_t i = 0; i < s->copies.count; i++) {
            struct opened_copy *copy = &s->opened[i];
            for (size_t k = 0; k < s->copies.count && has_keys(copy) && !copy->is_trusted; k++) {
                copy->is_trusted = s->opened[k].is_trusted && share_a_key(copy, &s->opened[k]);
                has_grown |= copy->is_trusted;
            }
        }
    }
}

/* Begins at --object, or at the newest one. Objects without a cluster key count only if none has one. */
static enum status trust_copies(struct key_search *s)
{
    const char *named = s->options->object;
    size_t first = SIZE_MAX;
    for (size_t i = 0; i < s->copies.count; i++) {
        if (s->opened[i].is_whole && (named[0] == '\0' || strcmp(named, copy_name(s, i)) == 0) &&
            (first == SIZE_MAX || (has_keys(&s->opened[i]) && !has_keys(&s->opened[first])))) {
            first = i;
        }
    }
    if (first == SIZE_MAX) {
        return error_set(&s->error, STATUS_CORRUPT, "the store has no whole copy of the keys%s",
                         named[0] != '\0' ? " with the name in --object" : "");
    }
    spread_trust(s, first);
    for (size_t i = 0; i < s->copies.count && named[0] == '\0'; i++) {
        if (has_keys(&s->opened[i]) && !s->opened[i].is_trusted) {
            return error_set(&s->error, STATUS_DENIED,
                             "%s and %s share no cluster key, so one may be forged. Find out who "
                             "wrote them, and add --object with the cluster's own",
                             copy_name(s, first), copy_name(s, i));
        }
    }
    return STATUS_OK;
}

static enum status join_copies(struct key_search *s)
{
    bool is_newest = true;
    for (size_t i = 0; i < s->copies.count; i++) {
        if (s->opened[i].is_trusted) {
            s->ca = is_newest ? buf_bytes(&s->opened[i].ca) : s->ca;
            is_newest = false;
            if (add_cluster_keys(s, buf_bytes(&s->opened[i].cluster_keys)) != STATUS_OK) {
                return s->error.status;
            }
        }
    }
    if (s->other_id[0] != '\0') {
        (void)fprintf(stderr,
                      "warning: the recovery key %s has replaced this one, which opens no cluster "
                      "key or CA from after that\n",
                      s->other_id);
    }
    return buf_append(&s->cluster_keys, "", 1) == STATUS_OK
               ? STATUS_OK
               : error_set(&s->error, STATUS_NO_MEMORY, "out of memory");
}

/* ---- the result ---- */

struct key_file {
    const char *name, *text; /* "": the archive has none */
};

/* No file is replaced: it may be the only copy of another cluster's key. */
static enum status write_files(const char *out, const struct key_file *files, size_t count,
                               struct error *error)
{
    char path[STORE_KEY_BYTES];
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", out, files[i].name);
        AUTO(text_file_free) char *present = text_file_read(path, error);
        if (present != NULL ? strcmp(present, files[i].text) != 0
                            : error->status != STATUS_NOT_FOUND) {
            return error_set(
                error, STATUS_EXISTS,
                "%s differs from the archive's, or cannot be read: choose another --out", path);
        }
    }
    for (const char *end = out; *end != '\0';) {
        end += 1 + strcspn(end + 1, "/");
        (void)snprintf(path, sizeof(path), "%.*s", (int)(end - out), out);
        (void)mkdir(path, 0700); /* opening it says what is wrong */
    }
    AUTO(close_fd) int dir = open(out, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status status =
        dir >= 0 ? STATUS_OK : error_set(error, STATUS_IO, "%s: %s", out, strerror(errno));
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        if (files[i].text[0] != '\0') {
            status = text_file_store(dir, out, files[i].name, files[i].text, error);
        }
    }
    return status;
}

static enum status hand_out(struct key_search *s)
{
    const char *out = s->options->out, *ca = s->ca.size > 0 ? (const char *)s->ca.data : "";
    const struct key_file files[] = {{"ca.crt", ca},
                                     {"ca.key", strlen(ca) < s->ca.size ? ca + strlen(ca) + 1 : ""},
                                     {"cluster-key", (const char *)s->cluster_keys.data},
                                     {"cluster", s->cluster}};
    enum status status = write_files(out, files, sizeof(files) / sizeof(files[0]), &s->error);
    if (status == STATUS_OK) {
        (void)printf("%s: the keys of cluster %s\n", out, s->cluster);
    }
    if (status == STATUS_OK && s->ca.size == 0) {
        (void)fprintf(stderr,
                      "note: the archive has no CA. Unless you have it, the next step makes "
                      "a new one, whose ca.crt all clients then need\n");
    }
    return status;
}

static enum status load_secret(struct key_search *s)
{
    if (s->options->recovery_key[0] == '\0' || s->options->out[0] == '\0') {
        return error_set(&s->error, STATUS_INVALID, "--recovery-key and --out need a path");
    }
    enum status status = recovery_key_load(s->options->recovery_key, &s->key, &s->error);
    return status == STATUS_OK && !s->key.has_secret
               ? error_set(&s->error, STATUS_INVALID,
                           "that is only the public half: name the file with the line 'secret'")
               : status;
}

int fetch_keys_main(int argc, char **argv)
{
    static struct fetch_options options;
    static struct key_search s = {.options = &options};
    enum config_action action = CONFIG_RUN;
    enum status status = config_load(&keys_spec, &argc, argv, &options, &action, &s.error);
    if (status == STATUS_OK && action == CONFIG_EXIT) {
        return EXIT_SUCCESS;
    }
    status = status == STATUS_OK ? load_secret(&s) : status;
    if (status == STATUS_OK) {
        status = fetch_open_store(&options, &s.location, &s.target, &s.objects, &s.error);
    }
    status = status == STATUS_OK ? find_copies(&s) : status;
    status = status == STATUS_OK ? open_copies(&s) : status;
    status = status == STATUS_OK ? trust_copies(&s) : status;
    status = status == STATUS_OK ? join_copies(&s) : status;
    status = status == STATUS_OK ? hand_out(&s) : status;
    objects_free(s.objects);
    recovery_key_wipe(&s.key);
    recovery_plain_release(&s.cluster_keys);
    for (size_t i = 0; s.opened != NULL && i < s.copies.count; i++) {
        recovery_plain_release(&s.opened[i].cluster_keys);
        recovery_plain_release(&s.opened[i].ca);
    }
    free(s.opened);
    stored_names_release(&s.copies);
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "%s: %s\n", keys_spec.program, s.error.text);
    }
    return status == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
