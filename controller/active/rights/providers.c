/* The keys of OpenID Connect providers are fetched every minute, and when a token has an unknown one.
 * They are stored in the provider's row, so that the next active controller has them during an outage. */
#include <stdlib.h>

#include "controller/active/duty.h"
#include "controller/active/rights/rights.h"
#include "controller/active/rights/user_info.h"
#include "controller/context/flows.h"
#include "lib/iam/rights/rights.h"
#include "lib/oidc/fetch.h"

#define PROVIDER WEIR__RIGHTS_ROW__KIND__PROVIDER

enum {
    LOOK_MS = 1000,
    FETCHING_LOOK_MS = 20,
    REFRESH_MS = 60 * 1000,
    RETRY_MS = 5000,
    DOUBT_PAUSE_MS = 2000, /* anybody can send tokens, and they must not flood the provider */
    DOUBT_WAIT_MS = 3000,  /* how long a token waits for a fetch */
};

/* Times are on controller_now(). */
struct known {
    struct list node;
    uint64_t updated_ms; /* of its row: it is forgotten when the provider's settings change */
    struct oidc_fetch *running, *last_good;
    uint64_t started_ms, ended_ms;
    bool is_doubted; /* a token has asked for the running fetch, or else for the last */
    struct error error;
    char name[];
};

struct providers {
    struct list known;
    struct user_infos user_infos;
    uint64_t store_ms; /* no keys are stored before */
};

static struct providers *own(const struct controller *c)
{
    return duty_state(c, DUTY_PROVIDERS);
}

static void forget(struct known *known)
{
    list_remove(&known->node);
    oidc_fetch_free(known->running);
    oidc_fetch_free(known->last_good);
    free(known);
}

static struct known *find(const struct controller *c, const Weir__RightsRow *row)
{
    LIST_FOR_EACH (node, &own(c)->known) {
        struct known *known = CONTAINER_OF(node, struct known, node);
        if (known->updated_ms == row->updated_ms && strcmp(known->name, row->name) == 0) {
            return known;
        }
    }
    return NULL;
}

/* NULL: its keys are given, or memory has run out. */
static struct known *find_or_add(struct controller *c, const Weir__RightsRow *row)
{
    struct known *known = find(c, row);
    size_t size = strlen(row->name) + 1;
    if (known == NULL && !row->provider->are_keys_given &&
        (known = calloc(1, sizeof(*known) + size)) != NULL) {
        known->updated_ms = row->updated_ms;
        memcpy(known->name, row->name, size);
        list_push(&own(c)->known, &known->node);
    }
    return known;
}

/* ---- fetching ---- */

static void start(struct controller *c, struct known *known, const Weir__OidcProvider *provider)
{
    known->running = oidc_fetch_start(&(struct oidc_source){
        known->name, provider->ca, provider->thumbprints, provider->n_thumbprints, NULL});
    known->started_ms = controller_now(c);
    known->is_doubted = false;
    if (known->running == NULL) {
        known->ended_ms = known->started_ms;
        (void)error_set(&known->error, STATUS_NO_MEMORY, "no thread can be started");
    }
}

static void finish(struct controller *c, struct known *known)
{
    if (oidc_fetch_result(known->running, &known->error) != NULL) {
        oidc_fetch_free(known->last_good);
        known->last_good = known->running;
        known->error.status = STATUS_OK;
    } else {
        oidc_fetch_free(known->running);
    }
    known->running = NULL;
    known->ended_ms = controller_now(c);
}

const char *providers_keys(const struct controller *c, const Weir__RightsRow *provider)
{
    const struct known *known = find(c, provider);
    struct error unused;
    return known != NULL && known->last_good != NULL ? oidc_fetch_result(known->last_good, &unused)
                                                     : provider->provider->keys;
}

enum provider_doubt providers_doubt(struct controller *c, const Weir__RightsRow *provider)
{
    struct known *known = find_or_add(c, provider);
    uint64_t now_ms = controller_now(c);
    if (known == NULL) {
        return provider->provider->are_keys_given ? PROVIDER_IS_CURRENT : PROVIDER_IS_UNREACHED;
    }
    if (known->running == NULL &&
        (!known->is_doubted || now_ms >= known->ended_ms + DOUBT_PAUSE_MS)) {
        start(c, known, provider->provider);
        duty_at(c, DUTY_PROVIDERS, now_ms + FETCHING_LOOK_MS);
    }
    known->is_doubted = true;
    if (known->running != NULL) {
        return now_ms < known->started_ms + DOUBT_WAIT_MS ? PROVIDER_IS_ASKED
                                                          : PROVIDER_IS_UNREACHED;
    }
    return known->error.status == STATUS_OK ? PROVIDER_IS_CURRENT : PROVIDER_IS_UNREACHED;
}

bool providers_user_info(struct controller *c, const Weir__RightsRow *row, const char *access_token,
                         const char **out)
{
    const Weir__OidcProvider *provider = row->provider;
    const struct oidc_source source = {row->name, provider->ca, provider->thumbprints,
                                       provider->n_thumbprints, access_token};
    return user_infos_get(&own(c)->user_infos, &source, controller_now(c), out);
}

/* If another change of the rights comes first, the next look proposes it again. */
static void store_keys(struct controller *c, const Weir__RightsRow *old)
{
    Weir__OidcProvider provider = *old->provider;
    Weir__RightsRow row = *old, *rows[] = {&row};
    Weir__CmdRights change = WEIR__CMD_RIGHTS__INIT;
    provider.keys = (char *)(uintptr_t)providers_keys(c, old);
    if (controller_now(c) >= own(c)->store_ms && strcmp(provider.keys, old->provider->keys) != 0) {
        row.provider = &provider;
        change.version = rights_version(rights_now(c));
        change.rows = rows;
        change.n_rows = 1;
        own(c)->store_ms = controller_now(c) + LOOK_MS;
        command_of_ours(c, &COMMAND(RIGHTS, rights, &change), 1);
    }
}

/* ---- the duty ---- */

static void forget_changed(struct controller *c, const struct rights *rights)
{
    LIST_FOR_EACH_SAFE (node, &own(c)->known) {
        struct known *known = CONTAINER_OF(node, struct known, node);
        const Weir__RightsRow *row = rights_find(rights, PROVIDER, known->name);
        if (row == NULL || row->updated_ms != known->updated_ms) {
            forget(known);
        }
    }
}

static uint64_t tick(struct controller *c)
{
    const struct rights *rights = rights_now(c);
    const Weir__RightsRow *row;
    uint64_t now_ms = controller_now(c), pause_ms = LOOK_MS;
    forget_changed(c, rights);
    user_infos_expire(&own(c)->user_infos, now_ms);
    for (size_t i = 0; (row = rights_at(rights, PROVIDER, i)) != NULL; i++) {
        struct known *known = find_or_add(c, row);
        if (known == NULL) {
            continue;
        }
        uint64_t due_ms =
            known->ended_ms + (known->error.status == STATUS_OK ? REFRESH_MS : RETRY_MS);
        if (known->running != NULL && oidc_fetch_is_over(known->running)) {
            finish(c, known);
        } else if (known->running == NULL && (known->ended_ms == 0 || now_ms >= due_ms)) {
            start(c, known, row->provider);
        }
        pause_ms = known->running != NULL ? FETCHING_LOOK_MS : pause_ms;
        store_keys(c, row);
    }
    return now_ms + pause_ms;
}

void flows_sample_providers(struct controller *c)
{
    LIST_FOR_EACH (node, &own(c)->known) {
        const struct known *known = CONTAINER_OF(node, struct known, node);
        if (known->error.status != STATUS_OK) {
            flows_add_failure(c, FLOW_ROLE_PROVIDER, known->name, 0, known->error.text);
        }
    }
}

static bool make(struct controller *c)
{
    list_init(&own(c)->known);
    return true;
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + LOOK_MS;
}

static void end(struct controller *c)
{
    user_infos_expire(&own(c)->user_infos, UINT64_MAX);
    LIST_FOR_EACH_SAFE (node, &own(c)->known) {
        forget(CONTAINER_OF(node, struct known, node));
    }
}

const struct duty providers_duty = {
    .state_bytes = sizeof(struct providers),
    .make = make,
    .begin = begin,
    .tick = tick,
    .end = end,
};
