#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/crc32c.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/journal.h"
#include "lib/iam/rights/private.h"
#include "lib/iam/rights/resource.h"
#include "lib/iam/rights/revocation.h"

/* ---- documents of resources and sessions ---- */

enum {
    DAY_MS = 24 * 60 * 60 * 1000,
    DOCUMENTS = 256, /* of each use */
    ALL_DOCUMENTS = DOCUMENT_USES * DOCUMENTS
};

struct document {
    char *text;
    struct iam_policy *policy;
};

static void document_release(struct document *document)
{
    iam_policy_free(document->policy);
    free(document->text);
    *document = (struct document){0};
}

void rights_documents_free(struct rights *rights)
{
    for (size_t i = 0; rights->documents != NULL && i < ALL_DOCUMENTS; i++) {
        document_release(&rights->documents[i]);
    }
    free(rights->documents);
}

/* Each use has places of its own: what one request needs must not take another's place. */
const struct iam_policy *rights_document(struct rights *rights, const char *text,
                                         enum document_use use)
{
    static const enum iam_kind kinds[] = {
        [DOCUMENT_OF_STREAM] = IAM_RESOURCE, [DOCUMENT_OF_CONSUMER] = IAM_RESOURCE,
        [DOCUMENT_STORED] = IAM_STORED,      [DOCUMENT_STORED + 1] = IAM_STORED,
        [DOCUMENT_OF_SESSION] = IAM_SESSION, [DOCUMENT_OF_ROLE] = IAM_TRUST};
    size_t size = strlen(text);
    if (rights->documents == NULL) {
        rights->documents = calloc(ALL_DOCUMENTS, sizeof(*rights->documents));
        if (rights->documents == NULL) {
            return NULL;
        }
    }
    struct document *document =
        &rights->documents[(size_t)use * DOCUMENTS + crc32c(0, text, size) % DOCUMENTS];
    if (document->text != NULL && strcmp(document->text, text) == 0) {
        return document->policy;
    }
    struct error error;
    document_release(document);
    document->text = strdup(text);
    if (document->text == NULL ||
        rights_compile(rights, text, kinds[use], &document->policy, &error) != STATUS_OK) {
        document->policy = NULL;
    }
    return document->policy;
}

/* ---- decisions that last ---- */

static struct remembered *place_of(const struct rights *rights, const struct holder *holder,
                                   const struct rights_request *request)
{
    uint32_t hash = crc32c(0, &holder, sizeof(holder));
    hash = crc32c(hash, request->action, strlen(request->action));
    hash = crc32c(hash, request->resource, strlen(request->resource));
    return &rights->remembered[hash % REMEMBERED];
}

/* What says what may pass the door by which somebody came; NULL: everything may. */
static const struct holder *door_of(const struct rights *rights,
                                    const struct rights_request *request)
{
    return request->door == NULL
               ? NULL
               : rights_holder(rights, WEIR__RIGHTS_ROW__KIND__DOOR, request->door->id);
}

/* What else makes a use a new one for the watcher. */
static uint32_t hash_of_origin(const struct rights_request *request)
{
    const char *const parts[] = {request->door == NULL ? NULL : request->door->id, request->source,
                                 request->access_key != NULL ? request->access_key
                                                             : request->certificate};
    uint32_t hash = 0;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        hash = parts[i] == NULL ? hash : crc32c(hash, parts[i], strlen(parts[i]) + 1);
    }
    return hash;
}

/* Policies of resources and sessions are not among what `changes` counts; doors are not among what
 * is looked up. */
static bool may_remember(const struct rights *rights, const struct rights_request *request)
{
    return door_of(rights, request) == NULL && request->caller.policy == NULL &&
           request->caller.kind != RIGHTS_SESSION && request->trust == NULL &&
           request->simulated == NULL && request->other_arn == NULL &&
           strlen(request->caller.name) < REMEMBERED_NAME_BYTES &&
           strlen(request->resource) < REMEMBERED_BYTES &&
           strlen(request->action) < REMEMBERED_ACTION_BYTES &&
           (request->policies[0] == NULL || request->policies[0][0] == '\0') &&
           (request->policies[1] == NULL || request->policies[1][0] == '\0');
}

static bool is_it(const struct remembered *r, const struct rights *rights,
                  const struct holder *holder, const struct rights_request *request)
{
    return r->holder == holder && r->kind == request->caller.kind &&
           r->changes == rights->changes && strcmp(r->action, request->action) == 0 &&
           strcmp(r->resource, request->resource) == 0 &&
           strcmp(r->name, request->caller.name) == 0;
}

static void remember(struct remembered *r, const struct rights *rights, const struct holder *holder,
                     const struct rights_request *request, const struct iam_decision *decision)
{
    r->holder = holder;
    r->kind = request->caller.kind;
    r->changes = rights->changes;
    memcpy(r->action, request->action, strlen(request->action) + 1);
    r->decision = *decision;
    r->day = request->is_probe ? 0 : request->now_ms / DAY_MS;
    r->origin = hash_of_origin(request);
    r->is_change = rights_is_change(request->action);
    memcpy(r->resource, request->resource, strlen(request->resource) + 1);
    memcpy(r->name, request->caller.name, strlen(request->caller.name) + 1);
}

/* ---- callers ---- */

static bool is_earlier_certificate(const struct rights *rights, const char *name,
                                   uint64_t issued_ms)
{
    const Weir__RightsRow *group =
        rights_find(rights, WEIR__RIGHTS_ROW__KIND__GROUP, RIGHTS_EARLIER_CERTIFICATES);
    if (group == NULL || issued_ms < group->certificates_before_ms) {
        return group != NULL;
    }
    size_t count = group->n_certificate_names;
    ARRAY_SEARCH(size_t, at, count, strcmp(group->certificate_names[at], name) < 0);
    return at < count && strcmp(group->certificate_names[at], name) == 0;
}

struct rights_caller rights_certificate(const struct rights *rights, const char *name,
                                        uint64_t issued_ms)
{
    const Weir__RightsRow *user = rights_find(rights, WEIR__RIGHTS_ROW__KIND__USER, name);
    if (user != NULL && user->certificates) {
        return (struct rights_caller){.kind = RIGHTS_USER, .name = name};
    }
    return (struct rights_caller){.kind = RIGHTS_CERTIFICATE,
                                  .is_earlier = is_earlier_certificate(rights, name, issued_ms),
                                  .name = name};
}

static struct holder *holder_of(const struct rights *rights, const struct rights_caller *caller)
{
    switch (caller->kind) {
    case RIGHTS_USER:
        return rights_holder(rights, WEIR__RIGHTS_ROW__KIND__USER, caller->name);
    case RIGHTS_CERTIFICATE:
        return rights_holder(rights, WEIR__RIGHTS_ROW__KIND__GROUP,
                             caller->is_earlier ? RIGHTS_EARLIER_CERTIFICATES
                                                : RIGHTS_CERTIFICATES);
    case RIGHTS_SESSION:
        return rights_holder(rights, WEIR__RIGHTS_ROW__KIND__ROLE, caller->name);
    case RIGHTS_WEB_IDENTITY:
    case RIGHTS_ROOT:
        break;
    }
    return NULL;
}

void rights_caller_arn(const struct rights_caller *caller, const char *account,
                       char out[RIGHTS_ARN_BYTES])
{
    if (caller->kind == RIGHTS_WEB_IDENTITY) {
        (void)snprintf(out, RIGHTS_ARN_BYTES, PROVIDER_ARN_FORMAT, account, caller->provider);
        return;
    }
    const char *kind = caller->kind == RIGHTS_ROOT          ? "root"
                       : caller->kind == RIGHTS_USER        ? "user/"
                       : caller->kind == RIGHTS_CERTIFICATE ? "certificate/"
                                                            : "assumed-role/";
    bool is_session = caller->kind == RIGHTS_SESSION;
    (void)snprintf(out, RIGHTS_ARN_BYTES, "arn:aws:%s::%s:%s%.64s%s%.64s",
                   is_session ? "sts" : "iam", account, kind,
                   caller->kind == RIGHTS_ROOT ? "" : caller->name, is_session ? "/" : "",
                   is_session ? caller->session : "");
}

/* ---- the decision ---- */

struct asking {
    struct rights *rights;
    const struct rights_request *request;
    struct holder *holder;
    bool is_on_key;
    const Weir__RightsRow *key; /* NULL if it does not exist */
    struct iam_list grants;     /* of that key */
    struct iam_policies policies;
    const struct iam_policy *of_resource[4], *of_session[1 + RIGHTS_SESSION_POLICIES_MAX];
    char arn[RIGHTS_ARN_BYTES], with_path[768];
    struct iam_caller caller;
};

static bool add(const struct iam_policy **policies, struct iam_list *list,
                const struct iam_policy *policy)
{
    if (policy != NULL) {
        policies[list->count++] = policy;
        list->policies = policies;
    }
    return policy != NULL;
}

/* What narrows the caller's session. */
static bool gather_session(struct asking *a, struct iam_list *list)
{
    const struct rights_caller *caller = &a->request->caller;
    bool is_good = caller->policy_count <= RIGHTS_SESSION_POLICIES_MAX;
    if (caller->policy != NULL) {
        is_good = is_good && add(a->of_session, list,
                                 rights_document(a->rights, caller->policy, DOCUMENT_OF_SESSION));
    }
    for (size_t i = 0; i < caller->policy_count && is_good; i++) {
        is_good = add(a->of_session, list, rights_policy(a->rights, caller->policies[i]));
    }
    return is_good;
}

/* All keys arrive anew when one changes, so a key is compiled at its first use: its grants, then
 * its policy. */
static bool compile_key(const struct rights *rights, struct holder *key)
{
    const Weir__RightsRow *row = key->row;
    struct error error;
    for (size_t i = key->own_count; i < row->n_documents + (row->trust[0] != '\0'); i++) {
        const char *text = i < row->n_documents ? row->documents[i]->text : row->trust;
        if (rights_compile(rights, text, IAM_KEY_POLICY, &key->own[i], &error) != STATUS_OK) {
            return false;
        }
        key->own_count++;
    }
    return true;
}

/* A key's policy does not bind an administrator's certificate. */
static bool gather_key(struct asking *a, struct iam_list *list)
{
    static const char service[] = "arn:aws:kms:", kind[] = ":key/";
    const char *arn = a->request->resource;
    const char *at = strncmp(arn, service, strlen(service)) == 0 ? strstr(arn, kind) : NULL;
    struct holder *key =
        at == NULL ? NULL
                   : rights_holder(a->rights, WEIR__RIGHTS_ROW__KIND__KEY, at + strlen(kind));
    a->is_on_key = at != NULL;
    a->key = key == NULL ? NULL : key->row;
    if (key == NULL || a->request->caller.kind == RIGHTS_ROOT) {
        return true;
    }
    if (!compile_key(a->rights, key)) {
        return false;
    }
    a->grants =
        (struct iam_list){(const struct iam_policy *const *)key->own, key->row->n_documents};
    return key->row->trust[0] == '\0' || add(a->of_resource, list, key->own[a->grants.count]);
}

/* False: one of them cannot be read. */
static bool gather(struct asking *a)
{
    const struct rights_request *request = a->request;
    struct iam_list *of = a->policies.of;
    const struct holder *door = door_of(a->rights, request);
    if (door != NULL && door->is_broken) {
        return false;
    }
    if (door != NULL) {
        of[IAM_OF_ENDPOINT] =
            (struct iam_list){(const struct iam_policy *const *)door->own, door->own_count};
    }
    if (request->trust != NULL &&
        !add(a->of_resource, &of[IAM_OF_RESOURCE],
             rights_document(a->rights, request->trust, DOCUMENT_OF_ROLE))) {
        return false;
    }
    if (a->holder != NULL) {
        if (!holder_gather(a->rights, a->holder)) {
            return false;
        }
        of[IAM_OF_IDENTITY] = (struct iam_list){a->holder->all, a->holder->all_count};
        of[IAM_OF_BOUNDARY] = (struct iam_list){&a->holder->boundary, a->holder->boundary != NULL};
    }
    /* A policy that cannot be read can still be replaced. */
    bool must_read = request->scope == IAM_ALL_STATEMENTS || request->scope == IAM_DENIALS;
    for (unsigned i = 0; i < 2; i++) {
        const char *text = request->policies[i];
        if (text != NULL && text[0] != '\0') {
            unsigned use = (request->are_stored[i] ? DOCUMENT_STORED : DOCUMENT_OF_STREAM) + i;
            if (!add(a->of_resource, &of[IAM_OF_RESOURCE],
                     rights_document(a->rights, text, (enum document_use)use)) &&
                must_read) {
                return false;
            }
        }
    }
    return gather_key(a, &of[IAM_OF_RESOURCE]) && gather_session(a, &of[IAM_OF_SESSION]);
}

/* Users and roles have a path within their ARN, "/" or "/team/"; sessions have none. */
static struct bytes arn_with_path(struct asking *a, const char *kind)
{
    (void)snprintf(
        a->with_path, sizeof(a->with_path), "arn:aws:iam::%s:%s%s%.64s", a->request->account, kind,
        a->holder->row->path[0] == '\0' ? "/" : a->holder->row->path, a->request->caller.name);
    return bytes_of_string(a->with_path);
}

static void name_caller(struct asking *a)
{
    const struct rights_caller *caller = &a->request->caller;
    rights_caller_arn(caller, a->request->account, a->arn);
    a->caller = (struct iam_caller){.kind = caller->kind == RIGHTS_ROOT      ? IAM_ROOT
                                            : caller->kind == RIGHTS_SESSION ? IAM_ASSUMED
                                                                             : IAM_USER,
                                    .account = bytes_of_string(a->request->account),
                                    .arn = bytes_of_string(a->arn)};
    if (caller->kind == RIGHTS_USER) {
        a->caller.name = bytes_of_string(caller->name);
        a->caller.arn = a->holder == NULL ? a->caller.arn : arn_with_path(a, "user");
    } else if (caller->kind == RIGHTS_SESSION) {
        a->caller.role = a->holder == NULL ? (struct bytes){0} : arn_with_path(a, "role");
    } else if (caller->kind == RIGHTS_WEB_IDENTITY) {
        (void)snprintf(a->with_path, sizeof(a->with_path), PROVIDER_ARN_FORMAT, a->request->account,
                       caller->provider);
        a->caller.kind = IAM_FEDERATED;
        a->caller.name = bytes_of_string(a->with_path);
    }
}

static struct iam_decision denied(enum iam_why why)
{
    return (struct iam_decision){.why = why, .source = IAM_OF_IDENTITY};
}

/* A grant allows what no policy denies, even if the key's policy does not admit the caller. */
static struct iam_decision try_grants(const struct asking *a, const struct iam_question *question,
                                      struct iam_decision decision)
{
    for (size_t i = 0; i < a->grants.count && decision.why == IAM_MISSING; i++) {
        if (iam_admits(a->grants.policies[i], question)) {
            struct iam_policies policies = a->policies;
            policies.of[IAM_OF_RESOURCE] = (struct iam_list){&a->grants.policies[i], 1};
            decision = iam_decide(&policies, question);
        }
        decision.is_lasting = false;
    }
    return decision;
}

static struct iam_decision judge(struct asking *a)
{
    if (rights_request_is_reserved(a->request)) {
        return denied(IAM_EXPLICIT);
    }
    const struct rights_request *request = a->request;
    struct facts facts;
    if (!gather(a)) {
        return denied(IAM_UNJUDGED);
    }
    for (size_t i = 0; request->simulated != NULL && i < IAM_SOURCES; i++) {
        if (request->simulated->of[i].count > 0) {
            a->policies.of[i] = request->simulated->of[i];
        }
    }
    name_caller(a);
    facts_make(&facts, request, a->holder == NULL ? NULL : a->holder->row, a->key);
    const struct iam_question question = {
        .caller = &a->caller,
        .action = bytes_of_string(request->action),
        .resource = bytes_of_string(request->resource),
        .other_arn = bytes_of_string(request->other_arn == NULL ? "" : request->other_arn),
        .other_mark = bytes_of_string(request->other_mark == NULL ? "" : request->other_mark),
        .facts = facts.fact,
        .fact_count = facts.count,
        .scope = request->scope,
        .is_partial = request->is_partial,
        .is_simulated = request->simulated != NULL};
    if (facts.are_too_many) {
        return denied(IAM_UNJUDGED);
    }
    struct iam_decision decision = iam_decide(&a->policies, &question);
    /* Whoever may assume all roles, or use all keys, may do so with those that admit them. */
    const struct iam_list *own = &a->policies.of[IAM_OF_RESOURCE];
    bool must_admit = a->is_on_key
                          ? own->count > 0 && (decision.is_allowed || decision.why == IAM_MISSING)
                          : request->trust != NULL && decision.is_allowed;
    if (must_admit && decision.source != IAM_OF_RESOURCE &&
        !iam_admits(own->policies[0], &question)) {
        decision = (struct iam_decision){.why = IAM_MISSING, .source = IAM_OF_RESOURCE};
    }
    return try_grants(a, &question, decision);
}

/* *out_is_known: whoever watches has heard of the same today. */
static struct iam_decision decide(struct rights *rights, const struct rights_request *request,
                                  bool *out_is_known)
{
    struct asking a = {.rights = rights, .request = request};
    const struct rights_caller *caller = &request->caller;
    const struct iam_policy *full;
    if (caller->kind == RIGHTS_WEB_IDENTITY) {
        return request->trust == NULL || rights->version == RIGHTS_UNKNOWN ? denied(IAM_MISSING)
                                                                           : judge(&a);
    }
    if (rights->version == 0) {
        full = rights->builtin[rights_builtin_named("WeirFullAccess") - rights_builtins];
        a.policies.of[IAM_OF_IDENTITY] = (struct iam_list){&full, 1};
    } else if (caller->kind != RIGHTS_ROOT) {
        if (rights->version == RIGHTS_UNKNOWN) {
            return denied(IAM_UNJUDGED);
        }
        a.holder = holder_of(rights, caller);
        if (a.holder == NULL) {
            return denied(IAM_MISSING);
        }
        if ((caller->issued_ms != 0 && caller->issued_ms < a.holder->row->revoked_ms) ||
            (caller->kind == RIGHTS_SESSION && caller->issued_ms != 0 &&
             revocation_ends_session(rights, caller))) {
            return denied(IAM_EXPLICIT);
        }
    }
    if (!may_remember(rights, request)) {
        return judge(&a);
    }
    struct remembered *place = place_of(rights, a.holder, request);
    if (is_it(place, rights, a.holder, request)) {
        uint64_t day = request->now_ms / DAY_MS;
        uint32_t origin = hash_of_origin(request);
        *out_is_known = place->decision.is_allowed && !place->is_change && place->day == day &&
                        place->origin == origin;
        place->day = request->is_probe ? place->day : day;
        place->origin = request->is_probe ? place->origin : origin;
        return place->decision;
    }
    struct iam_decision decision = judge(&a);
    if (decision.is_lasting) {
        remember(place, rights, a.holder, request, &decision);
    }
    return decision;
}

struct iam_decision rights_decide(struct rights *rights, const struct rights_request *request)
{
    bool is_known = false;
    struct iam_decision decision = decide(rights, request, &is_known);
    if (!is_known && !request->is_probe && decision.why != IAM_INCOMPLETE && rights->note != NULL) {
        rights->note(rights->context, request, &decision);
    }
    return decision;
}

void rights_note_allowed(struct rights *rights, const struct rights_request *request)
{
    const struct iam_decision decision = {
        .is_allowed = true, .why = IAM_ALLOWED, .source = IAM_OF_IDENTITY};
    if (rights->note != NULL) {
        rights->note(rights->context, request, &decision);
    }
}

void rights_note_unverified(struct rights *rights, struct rights_request request,
                            const char *service, struct bytes access_key, const char *code,
                            struct bytes text)
{
    enum { ID_CHARACTERS = 20 };
    char id[ID_CHARACTERS + 1] = "", action[64];
    if (access_key.size == ID_CHARACTERS) {
        memcpy(id, access_key.data, ID_CHARACTERS);
    }
    /* Other text may be a secret in the wrong place, and the error may repeat it. */
    bool is_id = strspn(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789") == ID_CHARACTERS;
    (void)snprintf(action, sizeof(action), "%.32s:Authenticate", service);
    request.caller = (struct rights_caller){.kind = RIGHTS_USER, .name = ""};
    request.access_key = is_id ? id : NULL;
    request.token = (struct bytes){0};
    request.action = action;
    request.resource = "*";
    request.error_code = code;
    request.error_text = is_id ? text : bytes_of_string("The request names no access key.");
    rights_note_refused(rights, &request);
}

void rights_note_refused(struct rights *rights, const struct rights_request *request)
{
    const struct iam_decision decision = denied(IAM_MISSING);
    if (rights->note != NULL) {
        rights->note(rights->context, request, &decision);
    }
}

void rights_watch(struct rights *rights,
                  void (*note)(void *context, const struct rights_request *request,
                               const struct iam_decision *decision),
                  void *context)
{
    rights->note = note;
    rights->context = context;
}
