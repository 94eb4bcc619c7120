/* The operations on certificates, and on the role sessions of one person. lib/iam/rights/revocation.h
 * says what their rows mean. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/date.h"
#include "base/minmax.h"
#include "controller/gateway/iam/internal.h"
#include "lib/iam/rights/revocation.h"
#include "proto/rpc/rpc.h"

#define CERTIFICATE WEIR__RIGHTS_ROW__KIND__CERTIFICATE
#define PERSON      WEIR__RIGHTS_ROW__KIND__PERSON

enum { CERTIFICATES_MAX = 5000 }; /* of rows; a revocation may go beyond */

/* ---- what is known ---- */

struct certificates {
    struct certificate *all; /* the connected ones first */
    size_t connected, count;
};

static int compare_certificates(const void *one, const void *other)
{
    const struct certificate *a = one, *b = other;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->serial, b->serial);
}

static bool read_certificate_role(const char *text, struct certificate *out)
{
    enum rpc_role role;
    out->role = rpc_role_parse(text, &role) == STATUS_OK ? rpc_role_name(role) : NULL;
    return out->role != NULL;
}

static bool is_connected(const struct certificates *known, const struct certificate *certificate)
{
    return known->connected > 0 && bsearch(certificate, known->all, known->connected,
                                           sizeof(*known->all), compare_certificates) != NULL;
}

/* Those that are connected or recorded, each once. */
static struct certificates find_certificates(struct iam_call *call)
{
    struct certificate *connected = NULL;
    size_t count = call->find_connected(call->cluster, call->arena, &connected);
    size_t rows = rights_count(call->rights, CERTIFICATE);
    struct certificates known = {
        .all = arena_take(call->arena, (count + rows + 1) * sizeof(*known.all))};
    if (call->arena->failed) {
        return known;
    }
    qsort(connected, count, sizeof(*connected), compare_certificates);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_certificates(&connected[i - 1], &connected[i]) != 0) {
            known.all[known.count++] = connected[i];
        }
    }
    known.connected = known.count;
    for (size_t i = 0; i < rows; i++) {
        const Weir__RightsRow *row = rights_at(call->rights, CERTIFICATE, i);
        struct certificate *one = &known.all[known.count];
        if (read_certificate_role(row->revocation->role, one) &&
            sscanf(row->name, "%63[^/]/%64s", one->name, one->serial) == 2) {
            one->from_ms = row->created_ms;
            one->until_ms = row->revocation->expires_ms;
            known.count += !is_connected(&known, one);
        }
    }
    return known;
}

static void tell_certificate(struct iam_call *call, const struct certificates *known,
                             const struct certificate *one)
{
    answer_object(&call->answer, NULL);
    answer_text(&call->answer, "Name", one->name);
    answer_text(&call->answer, "Role", one->role);
    answer_text(&call->answer, "Serial", one->serial);
    answer_time(&call->answer, "Expires", one->until_ms);
    answer_bool(&call->answer, "Connected", is_connected(known, one));
}

void list_certificates(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const struct certificates known = find_certificates(call);
    const Weir__RightsRow *row;
    (void)of;
    answer_list(&call->answer, "Certificates");
    for (size_t i = 0; i < known.count; i++) {
        uint64_t revoked_ms = revocation_of_certificate(call->rights, &known.all[i]);
        tell_certificate(call, &known, &known.all[i]);
        answer_text(&call->answer, "Status",
                    revoked_ms != 0                           ? "revoked"
                    : known.all[i].until_ms < call->by.now_ms ? "expired"
                                                              : "valid");
        if (revoked_ms != 0) {
            answer_time(&call->answer, "Revoked", revoked_ms);
        }
        answer_end(&call->answer);
    }
    for (size_t i = 0; (row = rights_at(call->rights, CERTIFICATE, i)) != NULL; i++) {
        if (row->revocation->role[0] == '\0') {
            answer_object(&call->answer, NULL);
            answer_text(&call->answer, "Name", row->name);
            answer_text(&call->answer, "Status", "revoked");
            answer_time(&call->answer, "Revoked", row->revoked_ms);
            answer_end(&call->answer);
        }
    }
    answer_end(&call->answer);
}

/* ---- changes ---- */

/* The caller is checked again, since its call may have waited behind its own revocation. False: refused. */
static bool read_certificate(struct iam_call *call, struct certificate *out)
{
    const char *name = parameter(call, "UserName"), *serial = parameter(call, "Serial");
    const char *role = parameter(call, "Role");
    if (call->certificate == NULL ||
        revocation_of_certificate(call->rights, call->certificate) != 0) {
        return refuse(call, 403, "AccessDenied",
                      "Only a certificate of the role admin can issue and revoke certificates.");
    }
    if (!rpc_name_is_good(name)) {
        return refuse(call, 400, "ValidationError", RPC_NAME_RULE ".");
    }
    if (strlen(serial) >= sizeof(out->serial) ||
        serial[strspn(serial, "-0123456789ABCDEF")] != '\0') {
        return refuse(call, 400, "ValidationError",
                      "A serial number has at most 64 hexadecimal digits, in upper case.");
    }
    if (role[0] != '\0' && !read_certificate_role(role, out)) {
        return refuse(call, 400, "ValidationError", "Certificates have no role %.20s.", role);
    }
    (void)snprintf(out->name, sizeof(out->name), "%s", name);
    (void)snprintf(out->serial, sizeof(out->serial), "%s", serial);
    return number_parameter(call, "Begins", 0, INT64_MAX, 0, &out->from_ms) &&
           number_parameter(call, "Ends", 0, INT64_MAX, INT64_MAX, &out->until_ms);
}

/* The row of that name, to be committed. NULL: out of memory. */
static Weir__RightsRow *change_named(struct iam_call *call, Weir__RightsRow__Kind kind,
                                     const char *name)
{
    const Weir__RightsRow *old = rights_find(call->rights, kind, name);
    Weir__RightsRow blank = WEIR__RIGHTS_ROW__INIT;
    blank.kind = kind;
    blank.name = (char *)(uintptr_t)arena_copy(call->arena, bytes_of_string(name)).data;
    blank.created_ms = call->by.now_ms;
    Weir__Revocation *facts = arena_take(call->arena, sizeof(*facts));
    Weir__RightsRow *row =
        call->arena->failed ? NULL : change_row(call, old != NULL ? old : &blank);
    if (row != NULL) {
        weir__revocation__init(facts);
        row->revocation = facts;
    }
    return row;
}

/* Also removes rows of expired certificates, and leaves room for one more change. NULL: out of memory. */
static Weir__RightsRow *record_certificate(struct iam_call *call, const struct certificate *one)
{
    char name[REVOCATION_NAME_BYTES];
    revocation_row_name(one, name);
    Weir__RightsRow *row = change_named(call, CERTIFICATE, name);
    if (row == NULL) {
        return NULL;
    }
    row->revocation->role = (char *)(uintptr_t)one->role;
    row->revocation->expires_ms = one->until_ms;
    for (size_t i = 0; i < rights_count(call->rights, CERTIFICATE); i++) {
        const Weir__RightsRow *old = rights_at(call->rights, CERTIFICATE, i);
        if (call->row_count < IAM_ROWS_MAX - 1 && old->revocation->role[0] != '\0' &&
            old->revocation->expires_ms + DAY_S * UINT64_C(1000) < call->by.now_ms &&
            strcmp(old->name, name) != 0) {
            remove_row(call, old);
        }
    }
    return row;
}

/* A certificate of the role user gets the permissions of the user of its name, who is made if need be.
 * But a name that has permissions through a group of certificates keeps those. */
static void give_to_user(struct iam_call *call, const struct certificate *one)
{
    const struct rights_caller later = rights_certificate(call->rights, one->name, UINT64_MAX);
    const Weir__RightsRow *group = rights_find(call->rights, GROUP, RIGHTS_CERTIFICATES);
    const Weir__RightsRow *old = rights_find(call->rights, USER, one->name);
    /* Just after an upgrade, its validity may begin early enough for the permissions of 1.3. */
    bool has_group = group != NULL && group->n_attached + group->n_documents > 0 &&
                     !rights_certificate(call->rights, one->name, one->from_ms).is_earlier;
    if (later.kind == RIGHTS_USER || later.is_earlier || has_group) {
        return;
    }
    Weir__RightsRow *user = old != NULL ? change_row(call, old) : new_row(call, USER);
    if (user != NULL) {
        user->certificates = true;
    }
}

void register_certificate(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct certificate one = {0};
    Weir__RightsRow *row = read_certificate(call, &one) ? record_certificate(call, &one) : NULL;
    const Weir__RightsRow *all = rights_find(call->rights, CERTIFICATE, one.name);
    (void)of;
    if (row == NULL) {
        return;
    }
    if (rights_find(call->rights, CERTIFICATE, row->name) != NULL) {
        (void)refuse(call, 409, "EntityAlreadyExists", "The certificate is recorded already.");
    } else if (call->row_count == 1 &&
               rights_count(call->rights, CERTIFICATE) >= CERTIFICATES_MAX) {
        (void)refuse(call, 409, "LimitExceeded",
                     "%d certificates are recorded, and none has expired: use access keys.",
                     CERTIFICATES_MAX);
    } else {
        /* The clock may go back. */
        row->created_ms = max_u64(row->created_ms, all != NULL ? all->revoked_ms : 0);
        if (one.role != NULL && strcmp(one.role, "user") == 0) {
            give_to_user(call, &one);
        }
    }
}

/* Whether the request is about that certificate. Without a serial number it is about a name. */
static bool is_meant(const struct certificate *asked, const struct certificate *one)
{
    return asked->serial[0] != '\0'
               ? compare_certificates(asked, one) == 0
               : strcmp(asked->name, one->name) == 0 && !certificate_is_of_server(one);
}

/* The caller keeps its certificate, so an administrator always remains. A server must have shown that it
 * has a newer one. False: refused. */
static bool may_revoke(struct iam_call *call, const struct certificates *known,
                       const struct certificate *asked)
{
    bool is_forced = strcmp(parameter(call, "Force"), "true") == 0, has_newer = false;
    if (is_meant(asked, call->certificate)) {
        return refuse(
            call, 409, "DeleteConflict",
            "This command uses that certificate, which may be the last administrator's. "
            "Issue another with weirctl certificate issue NAME --role admin, and use that.");
    }
    if (asked->serial[0] == '\0' && rpc_name_is_of_server(asked->name)) {
        return refuse(call, 400, "ValidationError",
                      "The certificate of a broker or controller is revoked by its file.");
    }
    for (size_t i = 0; i < known->connected; i++) {
        const struct certificate *one = &known->all[i];
        has_newer |= strcmp(one->name, asked->name) == 0 && certificate_is_of_server(one) &&
                     !is_meant(asked, one) && one->from_ms >= asked->from_ms;
        if (is_meant(asked, one) && !is_forced &&
            (strcmp(one->role, "worker") == 0 || strcmp(one->role, "console") == 0)) {
            return refuse(call, 409, "DeleteConflict",
                          "The %s %s is running with that certificate. Give it a new one and "
                          "restart it, or cut it off with --force.",
                          one->role, one->name);
        }
    }
    return asked->role == NULL || !certificate_is_of_server(asked) || has_newer ||
           !call->has_server(call->cluster, asked->name) ||
           refuse(call, 409, "DeleteConflict",
                  "%s belongs to the cluster, and has shown no newer certificate. Give it one and "
                  "restart it, or remove it from the cluster.",
                  asked->name);
}

/* The answer lists the known certificates that it revokes. */
void revoke_certificate(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct certificate asked = {0};
    (void)of;
    if (!read_certificate(call, &asked)) {
        return;
    }
    const struct certificates known = find_certificates(call);
    bool is_one = asked.serial[0] != '\0';
    uint64_t latest_ms = call->by.now_ms;
    answer_list(&call->answer, "Certificates");
    for (size_t i = 0; i < known.count; i++) {
        if (is_meant(&asked, &known.all[i])) {
            asked = is_one ? known.all[i] : asked;
            latest_ms = max_u64(latest_ms, known.all[i].from_ms);
            tell_certificate(call, &known, &known.all[i]);
            answer_end(&call->answer);
        }
    }
    answer_end(&call->answer);
    if (is_one && asked.role == NULL) {
        (void)refuse(call, 404, "NoSuchEntity",
                     "No certificate %s of %s is recorded or connected: give its file, or only the "
                     "name.",
                     asked.serial, asked.name);
    } else if (may_revoke(call, &known, &asked)) {
        Weir__RightsRow *row =
            is_one ? record_certificate(call, &asked) : change_named(call, CERTIFICATE, asked.name);
        if (row != NULL && !(is_one && row->revoked_ms != 0)) {
            row->revoked_ms = max_u64(row->revoked_ms, latest_ms) + 1;
        }
    }
}

void revoke_sessions(struct iam_call *call, Weir__RightsRow__Kind of)
{
    char name[REVOCATION_PERSON_BYTES];
    (void)of;
    revocation_person(parameter(call, "Person"), name);
    Weir__RightsRow *row = change_named(call, PERSON, name);
    if (row != NULL) {
        row->revoked_ms = max_u64(row->revoked_ms, call->by.now_ms) + 1;
    }
}
