/* Reconciling with controllers that the test plays: they know one target, and nothing changes. */
#include "apps/delivery/running/running.h"
#include "apps/delivery/server/server.h"
#include "tests/support/test.h"

enum { POLLS = 4, REVISION = 7 };

static struct worker worker;
static const char *failing_kind; /* the first call about it gets no answer */
static enum weir_define failing_call;
static unsigned calls;

static const char body[] = "{\"type\":\"folder\",\"path\":\"/srv/lake\"}";
static const struct weir_definition target = {.kind = TARGET_KIND,
                                              .name = "lake",
                                              .id = 1,
                                              .body = body,
                                              .body_size = sizeof(body) - 1};
static struct weir_definitions none = {.revision = REVISION};
static struct weir_definitions targets = {.revision = REVISION, .definitions = &target, .count = 1};

void __wrap_weir_definitions_free(struct weir_definitions *list);
void __wrap_weir_definitions_free(struct weir_definitions *list)
{
    (void)list;
}

enum weir_status __wrap_weir_define(struct weir_client *client,
                                    const struct weir_define_options *options, uint32_t timeout_ms,
                                    struct weir_definitions **out, struct weir_error *error);
enum weir_status __wrap_weir_define(struct weir_client *client,
                                    const struct weir_define_options *options, uint32_t timeout_ms,
                                    struct weir_definitions **out, struct weir_error *error)
{
    const char *kind = options->definition.kind;
    (void)client;
    (void)timeout_ms;
    if (strcmp(kind, failing_kind) == 0 && options->what == failing_call && calls++ == 0) {
        *error = (struct weir_error){.status = WEIR_UNAVAILABLE, .text = "an election"};
        return WEIR_UNAVAILABLE;
    }
    *out = strcmp(kind, TARGET_KIND) == 0 ? &targets : &none;
    return WEIR_OK;
}

enum weir_status __wrap_admin_has_version_9_cached(struct weir_client *client, uint32_t timeout_ms,
                                                   bool *out);
enum weir_status __wrap_admin_has_version_9_cached(struct weir_client *client, uint32_t timeout_ms,
                                                   bool *out)
{
    (void)client;
    (void)timeout_ms;
    *out = true;
    return WEIR_OK;
}

static void is_asked_once_more(enum weir_define call, const char *kind)
{
    struct worker_process process = {0};
    deliveries_init(&worker, &process, 0);
    failing_call = call;
    failing_kind = kind;
    calls = 0;
    for (int i = 0; i < POLLS; i++) {
        deliveries_reconcile(&worker);
    }
    assert_int_equal(calls, 2);
    struct place *place = place_find(&worker, false, "lake");
    assert_non_null(place);
    place_drop(place);
    deliveries_stop(&worker);
    targets_release(&worker);
}

TEST(what_got_no_answer_is_asked_again_although_nothing_has_changed)
{
    is_asked_once_more(WEIR_DEFINE_GET, TARGET_KIND);
    is_asked_once_more(WEIR_DEFINE_LIST, TARGET_KIND);
    is_asked_once_more(WEIR_DEFINE_LIST, SPEC_REDRIVE_KIND);
    is_asked_once_more(WEIR_DEFINE_LIST, SPEC_RELEASE_KIND);
}
