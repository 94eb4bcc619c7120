/* weir-archivist fetch-state: a step of a restore. It finds a whole copy of the
 * controllers' state in a store, and needs nothing of the lost cluster. */
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/server/fetch_files.h"
#include "apps/archivist/server/fetch_options.h"
#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/config.h"
#include "base/date.h"
#include "base/json.h"
#include "lib/archive/location.h"
#include "lib/archive_file/state_bundle.h"
#include "lib/archive_file/state_file.h"

enum { KEY_BYTES = 1024, PART_BYTES = 8 * 1024 * 1024, TIME_BYTES = 32 };

#define TIME_FORMAT "%Y-%m-%d %H:%M:%S UTC"

static const struct config_key keys[] = {
    FETCH_STORE_KEYS,
    FETCH_KEY("line", CONFIG_STRING, line, "", "the line, if the cluster was restored before"),
    FETCH_KEY("cluster-key-file", CONFIG_STRING, cluster_key_file, "",
              "decrypts the state; empty: the controllers do that when they restore it"),
    FETCH_KEY("allow-clear", CONFIG_BOOL, allow_clear, "false",
              "with that key: also take a state that is not encrypted"),
    FETCH_KEY("list", CONFIG_BOOL, list, "false", "only list the line's states, the newest first"),
    FETCH_KEY("state", CONFIG_STRING, state, "", "one of those; empty: the newest"),
    FETCH_KEY("dry-run", CONFIG_BOOL, dry_run, "false", "only count what it lacks of the newest"),
    FETCH_KEY("json", CONFIG_BOOL, json, "false", "print JSON"),
    FETCH_KEY("out", CONFIG_STRING, out, "", "the file to write"),
};

static const struct config_spec spec = {
    .program = "weir-archivist fetch-state",
    .summary = "Downloads the controllers' state from an archive, for their restore-file.\n"
               "Credentials: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN.",
    .version = WEIR_VERSION,
    .env_prefix = "WEIR_ARCHIVE_",
    .keys = keys,
    .key_count = sizeof(keys) / sizeof(keys[0]),
};

struct found {
    char key[KEY_BYTES];
    uint64_t bytes;
};

struct founds {
    struct found *items;
    size_t count, capacity;
};

struct search {
    const struct fetch_options *options;
    struct archive_location location;
    struct target target;
    struct objects *objects;
    struct founds lines;  /* the newest state of each */
    struct founds states; /* of the last line that had any, the newest first */
    size_t prefix_bytes;
    struct cipher_keys *keys; /* NULL: encrypted states stay so */
    bool refuses_clear;
    uint64_t at_ms; /* later states do not count, and the cut is at this time; 0: neither */
    bool is_quiet;  /* a standby repeats the search, and tells nobody of what it has passed over */
    struct json json;
    struct error error;
};

static void founds_release(struct founds *founds)
{
    free(founds->items);
    *founds = (struct founds){0};
}

/* ---- searching ---- */

static enum status add_found(void *context, const char *key, uint64_t bytes)
{
    struct founds *all = context;
    if (!ARRAY_ROOM(all->items, all->count, all->capacity)) {
        return STATUS_NO_MEMORY;
    }
    all->items[all->count].bytes = bytes;
    all->count += copy_text(all->items[all->count].key, KEY_BYTES, key);
    return STATUS_OK;
}

static int compare_newest_first(const void *a, const void *b)
{
    uint64_t left = archive_name_time(((const struct found *)a)->key);
    uint64_t right = archive_name_time(((const struct found *)b)->key);
    return (left < right) - (left > right);
}

/* Within a line the index decides, because clocks can be set back. */
static int compare_in_line(const void *a, const void *b)
{
    const char *left = ((const struct found *)a)->key, *right = ((const struct found *)b)->key;
    return archive_state_is_newer(right, left) - archive_state_is_newer(left, right);
}

static enum status list(struct search *s, const char *prefix, bool only_folders, struct founds *out)
{
    const struct objects_listing listing = {.bucket = s->location.bucket,
                                            .prefix = prefix,
                                            .only_folders = only_folders,
                                            .visit = add_found,
                                            .context = out};
    enum status status = objects_each(s->objects, &s->target, &listing, &s->error);
    array_sort(out->items, out->count, sizeof(*out->items), compare_in_line);
    return status == STATUS_NO_MEMORY ? error_set(&s->error, status, "out of memory") : status;
}

/* Whether the folder has the name that an option asks for, if it does. */
static bool is_wanted(const char *folder, const char *parent, const char *option)
{
    const char *name = folder + strlen(parent);
    return option[0] == '\0' ||
           (strncasecmp(name, option, strlen(option)) == 0 && name[strlen(option)] == '/');
}

static enum status search_line(struct search *s, const char *line)
{
    char prefix[KEY_BYTES + 8];
    AUTO(founds_release) struct founds states = {0};
    (void)snprintf(prefix, sizeof(prefix), "%sstate/", line);
    enum status status = list(s, prefix, false, &states);
    while (states.count > 0 && archive_name_time(states.items[states.count - 1].key) == 0) {
        states.count--;
    }
    if (status != STATUS_OK || states.count == 0) {
        return status;
    }
    founds_release(&s->states);
    s->states = states;
    states = (struct founds){0};
    return add_found(&s->lines, s->states.items[0].key, s->states.items[0].bytes);
}

static enum status search_cluster(struct search *s, const char *cluster)
{
    AUTO(founds_release) struct founds lines = {0};
    enum status status = list(s, cluster, true, &lines);
    for (size_t i = 0; i < lines.count && status == STATUS_OK; i++) {
        const char *line = lines.items[i].key;
        if (archive_name_line(line + strlen(cluster)) != 0 &&
            is_wanted(line, cluster, s->options->line)) {
            status = search_line(s, line);
        }
    }
    return status;
}

static enum status search_all(struct search *s)
{
    char prefix[KEY_BYTES];
    const char *given = s->location.prefix;
    (void)snprintf(prefix, sizeof(prefix), "%s%s", given, given[0] != '\0' ? "/" : "");
    s->prefix_bytes = strlen(prefix);
    AUTO(founds_release) struct founds clusters = {0};
    enum status status = list(s, prefix, true, &clusters);
    for (size_t i = 0; i < clusters.count && status == STATUS_OK; i++) {
        const char *cluster = clusters.items[i].key;
        if (strlen(cluster) == s->prefix_bytes + CLUSTER_ID_TEXT_BYTES &&
            is_wanted(cluster, prefix, s->options->cluster)) {
            status = search_cluster(s, cluster);
        }
    }
    return status;
}

/* "--cluster UUID --line LINE   state of TIME" */
static void describe(FILE *to, const struct search *s, const struct found *state)
{
    const char *cluster = state->key + s->prefix_bytes;
    char when[TIME_BYTES];
    date_write(when, sizeof(when), TIME_FORMAT, archive_name_time(state->key));
    (void)fprintf(to, "--cluster %.36s --line %.16s   state of %s\n", cluster,
                  cluster + CLUSTER_ID_TEXT_BYTES, when);
}

static enum status choose_line(struct search *s)
{
    if (s->lines.count == 0) {
        return error_set(
            &s->error, STATUS_NOT_FOUND,
            "there is no archived state: check --bucket, --prefix, --cluster and --line");
    }
    array_sort(s->lines.items, s->lines.count, sizeof(*s->lines.items), compare_newest_first);
    for (size_t i = 0; i < s->lines.count && s->lines.count > 1; i++) {
        describe(stderr, s, &s->lines.items[i]);
    }
    return s->lines.count == 1
               ? STATUS_OK
               : error_set(&s->error, STATUS_INVALID,
                           "choose one of these. Each restore begins a line, and so does a drill: "
                           "take the one that was in production last");
}

/* ---- the line's states ---- */

static const char *name_of(const struct found *state)
{
    const char *slash = strrchr(state->key, '/');
    return slash != NULL ? slash + 1 : state->key;
}

static bool is_ahead(const struct found *state)
{
    return strstr(name_of(state), ARCHIVE_STATE_AHEAD) != NULL;
}

/* "LINE/state/NAME" */
static const char *name_in_cluster(const struct found *state)
{
    return name_of(state) - strlen("0123456789abcdef/state/");
}

/* It is downloaded as it is, for the controllers to open. */
static bool stays_encrypted(const struct search *s, const struct found *state)
{
    return s->keys == NULL && archive_state_is_encrypted(state->key);
}

static void write_state(struct json *json, const struct found *state)
{
    json_string(json, "state", name_of(state));
    json_number(json, "time_ms", archive_name_time(state->key));
    json_number(json, "bytes", state->bytes);
    json_bool(json, "is_ahead", is_ahead(state));
    json_bool(json, "is_encrypted", archive_state_is_encrypted(state->key));
}

static void list_states(struct search *s)
{
    json_array_begin(&s->json, "states");
    for (size_t i = 0; i < s->states.count; i++) {
        const struct found *state = &s->states.items[i];
        char when[TIME_BYTES];
        date_write(when, sizeof(when), TIME_FORMAT, archive_name_time(state->key));
        json_object_begin(&s->json, NULL);
        write_state(&s->json, state);
        json_object_end(&s->json);
        if (!s->options->json) {
            (void)printf("%s   --state %s\n", when, name_of(state));
        }
    }
    json_array_end(&s->json);
}

/* CORRUPT, NOT_FOUND: an older one may do. */
static enum status download(struct search *s, const struct found *state, struct buf *out)
{
    const struct object object = {.bucket = s->location.bucket, .key = bytes_of_string(state->key)};
    enum status status = STATUS_OK;
    out->size = 0;
    for (uint64_t at = 0; at < state->bytes && status == STATUS_OK; at += PART_BYTES) {
        status = objects_get_range(s->objects, &s->target, &object,
                                   (struct objects_range){at, PART_BYTES}, out, &s->error);
    }
    if (status != STATUS_OK || !archive_state_is_encrypted(state->key)) {
        return status == STATUS_OK ? state_file_open(out, &s->error) : status;
    }
    if (stays_encrypted(s, state)) {
        return cipher_is_whole(buf_bytes(out)) ? STATUS_OK : STATUS_CORRUPT;
    }
    status = state_file_decrypt(s->keys, name_in_cluster(state), out, &s->error);
    return status != STATUS_DENIED ? status
           : s->is_quiet           ? error_set(&s->error, STATUS_KEY_DENIED, STANDBY_LOCKED_TEXT)
                                   : (s->error.status = STATUS_KEY_DENIED);
}

/* The state of that name, or with "" the newest whole one. NULL: s->error says why there is none. */
static const struct found *fetch(struct search *s, const char *name, struct buf *out)
{
    (void)error_set(&s->error, STATUS_NOT_FOUND, "there is no state %s: --list shows them", name);
    for (size_t i = 0; i < s->states.count; i++) {
        const struct found *state = &s->states.items[i];
        if (s->at_ms != 0 && archive_name_time(state->key) > s->at_ms) {
            continue;
        }
        if (name[0] != '\0' ? strcmp(name, name_of(state)) != 0
                            : archive_state_is_encrypted(state->key) !=
                                  archive_state_is_encrypted(s->states.items->key)) {
            continue;
        }
        if (s->refuses_clear && !archive_state_is_encrypted(state->key)) {
            (void)error_set(&s->error, STATUS_DENIED,
                            "the state %s is not encrypted, so the store could have made it up. If "
                            "it is from before the upgrade to 2.0, pass --allow-clear",
                            name_of(state));
            return NULL;
        }
        enum status status = download(s, state, out);
        if (status != STATUS_CORRUPT && status != STATUS_NOT_FOUND) {
            return status == STATUS_OK ? state : NULL;
        }
        if (!s->is_quiet) {
            (void)fprintf(stderr, "%s is damaged or gone%s\n", state->key,
                          name[0] == '\0' ? ": trying an older state" : "");
        }
        (void)error_set(&s->error, status, "the store has no whole state%s",
                        name[0] == '\0' ? "" : " of that name");
    }
    return NULL;
}

/* The newest whole state before `ahead` that has all its records. NOT_FOUND: there is none. */
static enum status fetch_consistent(struct search *s, const struct found *ahead,
                                    const struct found **out, struct buf *body)
{
    for (*out = ahead + 1; *out < s->states.items + s->states.count; (*out)++) {
        bool fits = !is_ahead(*out) && archive_state_is_encrypted((*out)->key) ==
                                           archive_state_is_encrypted(ahead->key);
        enum status status = fits ? download(s, *out, body) : STATUS_NOT_FOUND;
        if (status != STATUS_CORRUPT && status != STATUS_NOT_FOUND && status != STATUS_DENIED &&
            status != STATUS_KEY_DENIED) {
            return status;
        }
    }
    return STATUS_NOT_FOUND;
}

/* Downloads the state whose positions one that is ahead gets. NULL in *out: there is none. */
static enum status fetch_positions(struct search *s, const struct found *ahead,
                                   const struct found **out, struct buf *body)
{
    enum status status = fetch_consistent(s, ahead, out, body);
    *out = status == STATUS_OK ? *out : NULL;
    if (status == STATUS_NOT_FOUND && !s->is_quiet) {
        (void)fprintf(stderr,
                      "warning: some shard could not be uploaded before this state or any older "
                      "one, so consumers may not repeat what they had put there\n");
    } else if (status == STATUS_OK && !s->is_quiet) {
        char when[TIME_BYTES];
        date_write(when, sizeof(when), TIME_FORMAT, archive_name_time((*out)->key));
        (void)fprintf(stderr,
                      "note: some shard could not be uploaded before this state, so consumers "
                      "go back to their positions of %s\n",
                      when);
        json_string(&s->json, "positions_of", name_of(*out));
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- the state's cut ---- */

struct cut_search {
    const struct found *state;
    char best[KEY_BYTES];
};

static enum status consider_cut(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    struct cut_search *search = context;
    if (archive_cut_is_better(key, search->best, search->state->key)) {
        (void)copy_text(search->best, sizeof(search->best), key);
    }
    return STATUS_OK;
}

/* The latest cut that fits the state, if there is one. */
static enum status find_cut(struct search *s, const struct found *state, struct cut_search *out)
{
    char prefix[KEY_BYTES + 8], after[sizeof(prefix) + TIME_BYTES];
    int line_bytes = (int)(name_of(state) - state->key) - (int)strlen("state/");
    (void)snprintf(prefix, sizeof(prefix), "%.*scuts/", line_bytes, state->key);
    (void)snprintf(after, sizeof(after), "%s%013" PRIu64, prefix, archive_name_time(state->key));
    *out = (struct cut_search){.state = state};
    const struct objects_listing listing = {.bucket = s->location.bucket,
                                            .prefix = prefix,
                                            .after = after,
                                            .visit = consider_cut,
                                            .context = out};
    return objects_each(s->objects, &s->target, &listing, &s->error);
}

static struct stored_state as_stored(const struct found *state, const struct buf *body)
{
    return (struct stored_state){bytes_of_string(state != NULL ? name_in_cluster(state) : ""),
                                 state != NULL ? buf_bytes(body) : (struct bytes){0}};
}

/* Makes a downloaded state the file for a restore: with its consumers' positions, and its cut. */
static enum status complete(struct search *s, const struct found *state, struct buf *body,
                            struct cut_search *out)
{
    AUTO(buf_release) struct buf old = {0};
    const struct found *consistent = NULL;
    enum status status = is_ahead(state) ? fetch_positions(s, state, &consistent, &old) : STATUS_OK;
    status = status == STATUS_OK && s->at_ms == 0 ? find_cut(s, state, out) : status;
    if (status != STATUS_OK) {
        return status;
    }
    uint64_t cut_ms = s->at_ms != 0 ? s->at_ms : archive_name_time(out->best);
    if (stays_encrypted(s, state)) {
        AUTO(buf_release) struct buf chosen = *body;
        *body = (struct buf){0};
        const struct state_bundle bundle = {cut_ms, as_stored(state, &chosen),
                                            as_stored(consistent, &old)};
        return state_bundle_write(&bundle, body, &s->error);
    }
    status = consistent != NULL ? state_file_rewind(body, &old, &s->error) : STATUS_OK;
    return status == STATUS_OK && cut_ms != 0 ? state_file_add_cut(body, cut_ms, &s->error)
                                              : status;
}

static void describe_cut(struct search *s, const char *cut)
{
    char when[TIME_BYTES];
    date_write(when, sizeof(when), TIME_FORMAT, archive_name_time(cut));
    json_number(&s->json, "cut_ms", archive_name_time(cut));
    if (!s->options->json) {
        (void)printf("queues, topics and SQL come back as of %s\n", when);
    }
    if (strstr(strrchr(cut, '/'), ARCHIVE_STATE_AHEAD) != NULL) {
        (void)fprintf(
            stderr,
            "warning: some shard could not be uploaded up to %s, and ends earlier. An SQL "
            "application that wrote to it writes the lost rows again only after weirctl sql start "
            "NAME --from POSITION\n",
            when);
    }
}

/* ---- for a standby ---- */

static enum status fetch_of_line(struct search *s, const char *line, const char *name,
                                 struct fetched_state *out)
{
    struct cut_search cut = {0};
    enum status status = search_line(s, line);
    if (status != STATUS_OK) {
        return status;
    }
    const struct found *state = fetch(s, name, &out->file);
    if (state == NULL || complete(s, state, &out->file, &cut) != STATUS_OK) {
        return s->error.status;
    }
    (void)copy_text(out->name, sizeof(out->name), name_of(state));
    out->safe_ms =
        s->at_ms != 0 ? s->at_ms : archive_name_time(cut.best[0] != '\0' ? cut.best : state->key);
    return STATUS_OK;
}

static enum status fetch_for_lane(struct lane *lane, uint64_t line, const char *name,
                                  uint64_t at_ms, struct fetched_state *out, struct error *error)
{
    char prefix[KEY_BYTES];
    AUTO(free_pointer) struct search *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    s->is_quiet = true;
    s->at_ms = at_ms;
    s->objects = lane->objects;
    s->keys = lane->worker->keys;
    s->target = lane->location.target;
    memcpy(s->location.bucket, lane->location.bucket, sizeof(s->location.bucket));
    (void)snprintf(prefix, sizeof(prefix), "%s%016" PRIx64 "/", lane->location.root, line);
    enum status status = fetch_of_line(s, prefix, name, out);
    if (status != STATUS_OK) {
        (void)error_set(error, status, "%s", s->error.text);
    }
    founds_release(&s->lines);
    founds_release(&s->states);
    explicit_bzero(&s->target, sizeof(s->target));
    return status;
}

enum status fetch_state_of_line(struct lane *lane, uint64_t line, const char *name,
                                struct fetched_state *out, struct error *error)
{
    return fetch_for_lane(lane, line, name, 0, out, error);
}

enum status fetch_state_at(struct lane *lane, uint64_t line, uint64_t at_ms,
                           struct fetched_state *out, struct error *error)
{
    return fetch_for_lane(lane, line, "", at_ms, out, error);
}

/* ---- the result ---- */

static enum status count_loss(struct search *s, const struct found *state, const struct buf *body)
{
    AUTO(buf_release) struct buf other = {0};
    const struct found *newest = fetch(s, "", &other);
    if (newest == NULL) {
        return s->error.status;
    }
    uint64_t changes = archive_name_index(s->states.items[0].key) - archive_name_index(state->key);
    json_number(&s->json, "lost_changes", changes);
    if (!s->options->json) {
        (void)printf("loses %" PRIu64 " later changes of metadata, checkpoints and tables\n",
                     changes);
    }
    return compare_states(state_file_database(body), state_file_database(&other),
                          s->options->json ? &s->json : NULL, &s->error);
}

static enum status take_state(struct search *s)
{
    const struct fetch_options *o = s->options;
    AUTO(buf_release) struct buf body = {0};
    struct cut_search cut;
    if (o->dry_run && stays_encrypted(s, s->states.items)) {
        return error_set(&s->error, STATUS_INVALID, "--dry-run needs --cluster-key-file");
    }
    const struct found *state = fetch(s, o->state, &body);
    if (state == NULL || complete(s, state, &body, &cut) != STATUS_OK ||
        (!o->dry_run && fetch_write_file(o->out, buf_bytes(&body), &s->error) != STATUS_OK)) {
        return s->error.status;
    }
    if (!archive_state_is_encrypted(state->key) && !o->allow_clear) {
        (void)fputs("warning: the store could have forged this state: it is not encrypted\n",
                    stderr);
    }
    write_state(&s->json, state);
    if (!o->json) {
        (void)printf("%s: %" PRIu64 " bytes from ", o->dry_run ? "dry run" : o->out, state->bytes);
        describe(stdout, s, state);
    }
    if (cut.best[0] != '\0') {
        describe_cut(s, cut.best);
    }
    return o->dry_run ? count_loss(s, state, &body) : STATUS_OK;
}

static enum status run(struct search *s)
{
    enum status status = STATUS_OK;
    json_object_begin(&s->json, NULL);
    if (s->options->list) {
        list_states(s);
    } else {
        status = take_state(s);
    }
    json_object_end(&s->json);
    if (status == STATUS_OK && s->json.failed) {
        status = error_set(&s->error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status == STATUS_OK && s->options->json) {
        (void)printf("%.*s\n", (int)s->json.out.size, (const char *)s->json.out.data);
    }
    return status;
}

int fetch_state_main(int argc, char **argv)
{
    static struct fetch_options options;
    static struct search s = {.options = &options};
    enum config_action action = CONFIG_RUN;
    enum status status = config_load(&spec, &argc, argv, &options, &action, &s.error);
    if (status == STATUS_OK && action == CONFIG_EXIT) {
        return EXIT_SUCCESS;
    }
    status = status == STATUS_OK ? fetch_check_options(&options, &s.error) : status;
    if (status == STATUS_OK) {
        status = fetch_open_store(&options, &s.location, &s.target, &s.objects, &s.error);
    }
    status = status == STATUS_OK ? search_all(&s) : status;
    status = status == STATUS_OK ? choose_line(&s) : status;
    if (status == STATUS_OK && options.cluster_key_file[0] != '\0') {
        s.refuses_clear = !options.allow_clear;
        status = fetch_read_keys(options.cluster_key_file, s.states.items[0].key + s.prefix_bytes,
                                 &s.keys, &s.error);
    }
    status = status == STATUS_OK ? run(&s) : status;
    cipher_keys_free(&s.keys);
    objects_free(s.objects);
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "%s: %s\n", spec.program, s.error.text);
    }
    return status == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
