/* The cluster's limits, teams, keys for encryption, and archive. */
#include <inttypes.h>
#include <string.h>

#include "apps/cli/archive/change.h"
#include "apps/cli/cluster/limits.h"
#include "apps/cli/setup/kinds.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/whole.h"
#include "lib/archive/location.h"
#include "lib/archive/row.h"
#include "lib/archive_file/recovery_key.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/cluster_limits.h"
#include "proto/schema/team.pb-c.h"

static void report_values(struct setup *setup, struct setup_resource *wanted,
                          const struct values *values)
{
    if (values->error.status != STATUS_OK) {
        setup_mistake(setup, wanted, NULL, "%s", values->error.text);
    }
}

/* ---- limits ---- */

static enum weir_status list_limits(struct setup *setup, const struct setup_resource *parent,
                                    struct weir_error *error)
{
    static const Weir__ClusterSettings unset = WEIR__CLUSTER_SETTINGS__INIT;
    const Weir__MetadataUpdate *all = NULL;
    enum weir_status status = setup_metadata(setup, &all, error);
    (void)parent;
    if (status == WEIR_OK) {
        setup_add_found(setup, SETUP_LIMITS, "", all->settings != NULL ? all->settings : &unset)
            ->is_kept = true;
    }
    return status;
}

static const char *limit_text(struct setup *setup, uint32_t value)
{
    return value == UINT32_MAX ? "none" : setup_format(setup, "%u", value);
}

/* 0 stands for the default. */
static void put_limits(struct setup *setup, struct setup_resource *resource,
                       const Weir__ClusterSettings *settings, Weir__ClusterLimits limits)
{
    Weir__ClusterSettings unset = WEIR__CLUSTER_SETTINGS__INIT;
    unset.commitment = settings->commitment;
    Weir__ClusterLimits usual = cluster_limits(&unset);
    for (size_t i = 0; i < CLUSTER_LIMIT_COUNT; i++) {
        const struct cluster_limit *limit = &cluster_limit_options[i];
        uint32_t value = *cluster_limit_in(&limits, limit),
                 fallback = *cluster_limit_in(&usual, limit);
        setup_put(setup, resource, limit->option + 2,
                  limit_text(setup, value != 0 ? value : fallback), limit_text(setup, fallback));
    }
}

static void show_limits(struct setup *setup, struct setup_resource *found)
{
    put_limits(setup, found, found->row, cluster_limits(found->row));
}

static void check_limits(struct setup *setup, struct setup_resource *wanted)
{
    struct program program;
    struct values values = {.program = &program};
    Weir__ClusterLimits limits = WEIR__CLUSTER_LIMITS__INIT;
    if (setup_parse_creation(setup, wanted, &(struct setup_step){0}, &program)) {
        for (size_t i = 0; i < CLUSTER_LIMIT_COUNT; i++) {
            *cluster_limit_in(&limits, &cluster_limit_options[i]) =
                cluster_limit_read(&values, cluster_limit_options[i].option);
        }
        report_values(setup, wanted, &values);
        put_limits(setup, wanted, wanted->found->row, limits);
    }
}

const struct setup_kind setup_limits = {"limits",
                                        "limits",
                                        "cluster limits",
                                        "cluster limits",
                                        .is_single = true,
                                        .is_operators = true,
                                        .list = list_limits,
                                        .show = show_limits,
                                        .check = check_limits};

/* ---- teams ---- */

static enum weir_status list_teams(struct setup *setup, const struct setup_resource *parent,
                                   struct weir_error *error)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, &setup->arena,
                              NULL};
    enum weir_status status =
        admin_read(setup->program->client, &read, setup->program->timeout_ms, error);
    const Weir__Teams *all = read.reply;
    (void)parent;
    for (size_t i = 0; status == WEIR_OK && i < all->n_teams; i++) {
        (void)setup_add_found(setup, SETUP_TEAMS, all->teams[i]->team->name, all->teams[i]->team);
    }
    return status;
}

static void put_quota(struct setup *setup, struct setup_resource *team, const char *key,
                      uint64_t value)
{
    setup_put(setup, team, key,
              value == 0                     ? "none"
              : strstr(key, "bytes") != NULL ? setup_size(setup, value)
                                             : setup_format(setup, "%" PRIu64, value),
              "none");
}

static void show_team(struct setup *setup, struct setup_resource *found)
{
    const Weir__Team *team = found->row;
    for (size_t i = 0; i < team->n_prefixes; i++) {
        (void)setup_put_member(setup, found, "prefix",
                               team->prefixes[i][0] == '\0' ? "*" : team->prefixes[i], "");
    }
    for (size_t i = 0; i < team->n_tags; i++) {
        (void)setup_put_member(
            setup, found, "tag",
            setup_format(setup, "%s=%s", team->tags[i]->key, team->tags[i]->value), "");
    }
    put_quota(setup, found, "stored-bytes", team->stored_bytes);
    put_quota(setup, found, "shards", team->shards);
    put_quota(setup, found, "write-bytes", team->write_bytes);
}

static void check_team(struct setup *setup, struct setup_resource *wanted)
{
    static const char *const quotas[] = {"stored-bytes", "shards", "write-bytes"};
    for (size_t i = 0; i < sizeof(quotas) / sizeof(quotas[0]); i++) {
        const char *text = setup_get(wanted, quotas[i]);
        uint64_t value = 0;
        struct error why;
        if (text != NULL && strcmp(text, "none") != 0 &&
            (strstr(quotas[i], "bytes") != NULL ? args_bytes : args_number)(
                text, quotas[i], 1, UINT64_C(1) << 53, &value, &why) != STATUS_OK) {
            setup_mistake(setup, wanted, quotas[i], "%s", why.text);
        }
        put_quota(setup, wanted, quotas[i], value);
    }
    SETUP_EACH(struct setup_entry, entry, wanted->entries)
    {
        size_t size = strlen(entry->member);
        if (strcmp(entry->key, "prefix") == 0 && size > 1 && entry->member[size - 1] == '*') {
            entry->member = setup_text(setup, bytes_of(entry->member, size - 1));
        }
    }
    if (setup_entry(wanted, "prefix", NULL) == NULL && setup_entry(wanted, "tag", NULL) == NULL) {
        setup_mistake(setup, wanted, NULL, "it needs a prefix or a tag");
    }
}

static void change_team(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step *step = setup_step(setup, wanted, "team set", wanted->name, NULL);
    setup_add_options(setup, step, wanted, false); /* prefixes and tags are replaced as a whole */
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (change->after != NULL && setup_entry(wanted, change->key, change->member)->is_default) {
            setup_option(setup, step, change->key, change->after);
        }
    }
}

const struct setup_kind setup_teams = {
    "teams",
    "team",
    "team set",
    "team set",
    "team delete",
    .keys = (const struct setup_key[]){{"tag", .shape = SHAPE_LIST},
                                       {0}}, /* a key may have two values */
    .is_operators = true,
    .list = list_teams,
    .show = show_team,
    .check_name = setup_check_name,
    .check = check_team,
    .change = change_team};

/* ---- keys: by their aliases, and never deleted ---- */

static enum weir_status list_keys(struct setup *setup, const struct setup_resource *parent,
                                  struct weir_error *error)
{
    struct weir_ring_key_list *list = NULL;
    enum weir_status status =
        weir_ring(setup->program->client, &(struct weir_ring_request){.action = WEIR_RING_LIST},
                  setup->program->timeout_ms, &list, error);
    (void)parent;
    for (size_t i = 0; status == WEIR_OK && i < list->count; i++) {
        const struct weir_ring_key *key = &list->keys[i];
        for (size_t k = 0; k < key->alias_count; k++) {
            if (strncmp(key->aliases[k], "alias/aws/", strlen("alias/aws/")) != 0) {
                setup_put(setup, setup_add_found(setup, SETUP_KEYS, key->aliases[k], NULL),
                          "description", key->description, "");
            }
        }
    }
    weir_ring_key_list_free(list);
    return status;
}

static void check_alias(struct setup *setup, struct setup_resource *wanted)
{
    if (strncmp(wanted->name, "alias/", strlen("alias/")) != 0) {
        wanted->name = setup_format(setup, "alias/%s", wanted->name);
    }
}

static void change_key(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step *step = setup_step(setup, wanted, setup_keys.create, NULL);
    setup_option(setup, step, "alias", wanted->name);
    setup_add_options(setup, step, wanted, false);
}

const struct setup_kind setup_keys = {
    "keys",
    "key",
    "keyring create",
    .keys = (const struct setup_key[]){{"alias", .shape = SHAPE_HIDDEN},
                                       {"description", .use = USE_AT_CREATION},
                                       {0}},
    .is_operators = true,
    .list = list_keys,
    .check_name = check_alias,
    .change = change_key};

/* ---- the archive ---- */

static void put_archive(struct setup *setup, struct setup_resource *resource,
                        const Weir__ArchiveSettings *settings)
{
    setup_put(setup, resource, "target", settings->target, NULL);
    setup_put(setup, resource, "bucket", settings->bucket[0] != '\0' ? settings->bucket : NULL,
              NULL);
    setup_put(setup, resource, "prefix", settings->prefix[0] != '\0' ? settings->prefix : NULL,
              NULL);
    setup_put(setup, resource, "recovery-key",
              settings->recovery_key[0] != '\0' ? settings->recovery_key : NULL, NULL);
    setup_put(setup, resource, "lag", setup_duration(setup, settings->lag_ms),
              setup_duration(setup, ARCHIVE_LAG_MS));
    setup_put(setup, resource, "keep", setup_duration(setup, settings->keep_ms),
              setup_duration(setup, ARCHIVE_KEEP_MS));
    setup_put(setup, resource, "max-behind",
              settings->max_behind_ms == 0 ? "auto"
              : settings->max_behind_ms == ARCHIVE_MAX_BEHIND_OFF
                  ? "off"
                  : setup_duration(setup, settings->max_behind_ms),
              "auto");
    setup_put(setup, resource, "no-all", settings->covers_all ? NULL : "true", NULL);
    setup_put(setup, resource, "allow-clear", settings->allows_clear ? "true" : NULL, NULL);
}

static enum weir_status list_archive(struct setup *setup, const struct setup_resource *parent,
                                     struct weir_error *error)
{
    struct weir_archive *archive = NULL;
    enum weir_status status =
        weir_archive_status(setup->program->client, setup->program->timeout_ms, &archive, error);
    const Weir__ArchiveSettings *settings =
        status == WEIR_OK ? whole_archive_status(archive)->settings : NULL;
    (void)parent;
    if (settings != NULL && settings->target[0] != '\0') {
        put_archive(setup, setup_add_found(setup, SETUP_ARCHIVE, "", NULL), settings);
    }
    weir_archive_free(archive);
    return status;
}

/* Only the public half is compared, sent and shown. */
static const char *public_half(struct setup *setup, struct setup_resource *wanted)
{
    AUTO(recovery_key_wipe) struct recovery_key key = {0};
    const char *given = setup_get(wanted, "recovery-key");
    char *public = setup_take(setup, RECOVERY_PUBLIC_BYTES);
    struct error why;
    if (given == NULL) {
        if (wanted->found == NULL) {
            setup_mistake(setup, wanted, NULL,
                          "it needs a recovery-key, which weirctl archive key create makes");
        }
    } else if (recovery_public_read(bytes_of_string(given), &key) ||
               (strchr(given, '\n') == NULL &&
                recovery_key_load(setup_path(setup, given), &key, &why) == STATUS_OK)) {
        recovery_public_write(&key, public);
    } else {
        setup_mistake(setup, wanted, "recovery-key",
                      "recovery-key must be the public half of a key, or the path of its file");
    }
    return public;
}

static void check_archive(struct setup *setup, struct setup_resource *wanted)
{
    Weir__ArchiveSettings settings = WEIR__ARCHIVE_SETTINGS__INIT;
    struct archive_location location;
    struct program program;
    struct values values = {.program = &program};
    if (!setup_parse_creation(setup, wanted, &(struct setup_step){0}, &program)) {
        return;
    }
    archive_read_settings(&values, &location, &settings);
    values_require(&values, setup_get(wanted, "target") != NULL, "it needs a target");
    values_exclusive(&values, "--allow-clear", "--no-all");
    report_values(setup, wanted, &values);
    settings.lag_ms = settings.lag_ms != 0 ? settings.lag_ms : ARCHIVE_LAG_MS;
    settings.keep_ms = settings.keep_ms != 0 ? settings.keep_ms : ARCHIVE_KEEP_MS;
    settings.max_behind_ms =
        settings.max_behind_ms != ARCHIVE_MAX_BEHIND_AUTO ? settings.max_behind_ms : 0;
    settings.covers_all = setup_get(wanted, "no-all") == NULL;
    settings.allows_clear = setup_get(wanted, "allow-clear") != NULL;
    settings.recovery_key = admin_text(public_half(setup, wanted));
    if (setup_get(wanted, "ca-dir") != NULL) {
        setup_put(setup, wanted, "ca-dir", setup_path(setup, setup_get(wanted, "ca-dir")), NULL);
    }
    if (!wanted->has_mistake) {
        put_archive(setup, wanted, &settings);
    }
}

static void change_archive(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step *step = setup_step(setup, wanted, "archive set", NULL);
    const struct setup_change *coverage = setup_changed(wanted, "no-all");
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        /* The location is given as a whole, and the CA is sealed under each new key. */
        bool is_place = strstr("target bucket prefix", entry->key) != NULL;
        bool is_sent = setup_changed(wanted, entry->key) != NULL ||
                       (is_place && (setup_changed(wanted, "target") != NULL ||
                                     setup_changed(wanted, "bucket") != NULL ||
                                     setup_changed(wanted, "prefix") != NULL)) ||
                       (strstr("ca-dir no-ca", entry->key) != NULL &&
                        setup_changed(wanted, "recovery-key") != NULL);
        if (is_sent && entry->value != NULL) {
            struct setup_key key;
            (void)setup_key_find(SETUP_ARCHIVE, entry->key, &key);
            setup_option(setup, step, entry->key, key.shape == SHAPE_FLAG ? NULL : entry->value);
        }
    }
    if (coverage != NULL && coverage->after == NULL) {
        setup_option(setup, step, "all", NULL);
    } else if (coverage != NULL && wanted->found != NULL) {
        setup_option(setup, step, "accept-loss", NULL);
        setup_lose(setup, wanted, "the archived records of all that is no longer archived");
    }
    if (setup_becomes_shorter(setup_changed(wanted, "keep"))) {
        setup_lose(setup, wanted, "the means to undo older deletions");
    }
}

const struct setup_kind setup_archive = {
    "archive",
    "archive",
    "archive set",
    "archive set",
    .keys = (const struct setup_key[]){{"target", .refers = SETUP_TARGETS},
                                       {"recovery-key", .use = USE_IF_GIVEN},
                                       {"ca-dir", .use = USE_AT_CREATION},
                                       {"no-ca", SHAPE_FLAG, .use = USE_AT_CREATION},
                                       {"allow-clear", SHAPE_FLAG, .use = USE_IF_GIVEN},
                                       {"all", .shape = SHAPE_HIDDEN},
                                       {0}},
    .is_single = true,
    .is_operators = true,
    .list = list_archive,
    .check = check_archive,
    .change = change_archive};
