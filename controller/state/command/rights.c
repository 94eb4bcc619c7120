/* Users, groups, roles and policies. What a change means was found out by the active controller
 * (controller/gateway/iam), from the rights of the version that the command names: if others have changed
 * them meanwhile, it is found out again. */
#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"
#include "controller/state/command/principals.h"
#include "controller/state/command/rights_events.h"
#include "controller/state/command/rights_upgrade.h"
#include "lib/iam/rights/survey.h"
#include "proto/schema/command_version.h"

enum { GONE_MAX = 1000 };

/* NULL: out of memory, which ends the process. */
static Weir__ClusterSettings *next_version(struct db *db, struct db_result *result)
{
    Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return NULL;
    }
    settings->rights_version++;
    return settings;
}

/* The same on every controller, and another one for each name and salt. */
static void make_id(const char *prefix, const char *name, uint64_t salt, char out[24])
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ salt;
    size_t at = (size_t)snprintf(out, 24, "%s", prefix);
    for (const char *c = name; *c != '\0'; c++) {
        hash = (hash ^ (uint8_t)*c) * UINT64_C(0x100000001b3);
    }
    for (int i = 0; i < 16; i++) {
        out[at++] = letters[hash >> 59];
        hash = hash * UINT64_C(6364136223846793005) + 1442695040888963407;
    }
    out[at] = '\0';
}

Weir__RightsRow rights_new_row(struct db *db, Weir__RightsRow__Kind kind, const char *name,
                               uint64_t version, char id[24])
{
    static char path[] = "/";
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    /* Up to 1.0.0, a new user had the ID of a deleted one of its name. */
    uint64_t salt = command_has_reached(db, COMMAND_VERSION_6) ? version : 0;
    make_id(kind == WEIR__RIGHTS_ROW__KIND__USER ? "AIDA" : "AGPA", name, salt, id);
    row.kind = kind;
    row.name = (char *)(uintptr_t)name;
    row.path = path;
    row.id = id;
    row.version = version;
    row.created_ms = row.updated_ms = db_meta(db)->time_ms;
    return row;
}

struct maker {
    struct db *db;
    bool grants_all; /* WeirFullAccess, as up to release 1.3 */
};

/* A user or group that a key or certificate needs. */
static void make_row(const struct maker *maker, Weir__RightsRow__Kind kind, const char *name,
                     uint64_t version)
{
    char id[24], arn[] = FULL_ACCESS;
    char *attached = arn;
    Weir__RightsRow row = rights_new_row(maker->db, kind, name, version, id);
    row.attached = &attached;
    row.n_attached = maker->grants_all;
    if (version > 1) {
        rights_record_events(maker->db, &row);
    }
    db_rights_put(maker->db, &row);
}

/* ---- the first rights ---- */

static void note_name(const struct db_key *key, void *context)
{
    const struct maker *maker = context;
    if (!db_rights_has(maker->db, WEIR__RIGHTS_ROW__KIND__USER, key->name)) {
        make_row(maker, WEIR__RIGHTS_ROW__KIND__USER, key->name, 1);
    }
}

static void make_first_rows(struct maker maker)
{
    db_key_each(maker.db, note_name, &maker);
    make_row(&maker, WEIR__RIGHTS_ROW__KIND__GROUP, RIGHTS_CERTIFICATES, 1);
}

static void make_first(struct db *db, struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = next_version(db, result);
    if (settings == NULL) {
        return;
    }
    if (settings->rights_version != 1) {
        command_refuse(result, STATUS_EXISTS, "there are rights already");
        return;
    }
    make_first_rows((struct maker){db, .grants_all = true});
    db_settings_put(db, settings);
}

/* Brokers learn from the row of the setting that no action is implied, so they get it together with
 * the policies that replace those actions. */
void command_end_implicit_rights(struct db *db, Weir__ClusterSettings *settings)
{
    static char name[] = RIGHTS_LEAST_PRIVILEGE;
    bool is_new = settings->command_version == 0 && settings->rights_version == 0;
    if (++settings->rights_version == 1) {
        make_first_rows((struct maker){db, .grants_all = !is_new});
    }
    if (!is_new) {
        rights_upgrade(db, settings);
    }
    Weir__RightsRow setting = WEIR__RIGHTS_ROW__INIT;
    setting.kind = WEIR__RIGHTS_ROW__KIND__SETTING;
    setting.name = name;
    setting.version = settings->rights_version;
    db_rights_put(db, &setting);
}

/* ---- changes ---- */

void command_rights(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdRights *in = command->rights;
    if (in->first) {
        make_first(db, result);
        return;
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = next_version(db, result);
    if (settings == NULL) {
        return;
    }
    if (in->n_certificate_names > 0) {
        if (rights_add_certificate_names(db, in->certificate_names, in->n_certificate_names,
                                         settings->rights_version)) {
            db_settings_put(db, settings);
        }
        return;
    }
    if (in->version == 0 || settings->rights_version != in->version + 1) {
        command_refuse(result, STATUS_BUSY, "rights were changed at the same time: ask again");
        return;
    }
    for (size_t i = 0; i < in->n_rows; i++) {
        Weir__RightsRow row = *in->rows[i];
        row.version = settings->rights_version;
        rights_record_events(db, &row);
        principals_follow(db, settings, &row, result);
        db_rights_put(db, &row);
    }
    if (db_rights_gone(db) > db_history_bound(db, GONE_MAX)) {
        db_rights_forget(db);
        settings->rights_since = settings->rights_version;
    }
    db_settings_put(db, settings);
    if (in->answer.len > 0 &&
        buf_append(&result->body, in->answer.data, in->answer.len) != STATUS_OK) {
        result->status = STATUS_NO_MEMORY;
    }
}

/* Brokers may have rights and access keys that the backup has not heard of. */
void command_renew_rights(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if (settings->rights_version != 0) {
        uint64_t now_ms = db_meta(db)->time_ms;
        settings->rights_version =
            now_ms > settings->rights_version ? now_ms : settings->rights_version + 1;
        settings->rights_since = settings->rights_version;
        if (settings->command_version >= COMMAND_VERSION_6) {
            settings->keys_version = max_u64(now_ms, settings->keys_version + 1);
        }
        db_settings_put(db, settings);
    }
}

/* ---- keys ---- */

bool command_key_has_user(struct db *db, const Weir__CmdKeyCreate *in, struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = next_version(db, result);
    if (settings == NULL) {
        return false;
    }
    if (settings->rights_version == 1 ||
        db_rights_has(db, WEIR__RIGHTS_ROW__KIND__USER, in->name)) {
        return true;
    }
    if (in->needs_user) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no user %s", in->name);
        return false;
    }
    const struct maker maker = {db, .grants_all = settings->command_version < COMMAND_VERSION_9};
    make_row(&maker, WEIR__RIGHTS_ROW__KIND__USER, in->name, settings->rights_version);
    db_settings_put(db, settings);
    return true;
}
