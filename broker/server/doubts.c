#include "broker/server/doubts.h"

#include "base/tick.h"
#include "base/trace.h"
#include "broker/cluster/controllers/controllers.h"
#include "broker/cluster/peers/presence.h"

enum { LOOK_EVERY_MS = 100 };

static uint64_t now(const struct doubts *d)
{
    return net_now_ms(d->loop);
}

static struct doubt_versions own_versions(const struct doubts *d)
{
    uint64_t version = rights_version(d->rights);
    return (struct doubt_versions){.rights = version == RIGHTS_UNKNOWN ? 0 : version,
                                   .keys = keys_version(d->keys)};
}

void doubts_tell(const struct doubts *d, uint64_t *rights, uint64_t *keys)
{
    const struct doubt_versions own = own_versions(d);
    *rights = own.rights;
    *keys = own.keys;
}

void doubts_hear(struct doubts *d, uint64_t rights, uint64_t keys)
{
    const struct doubt_versions told = {.rights = rights, .keys = keys}, own = own_versions(d);
    doubt_hear(&d->doubt, now(d), &told, &own);
}

static enum doubt_why why(const struct doubts *d)
{
    const struct doubt_versions own = own_versions(d);
    return doubt_why(&d->doubt, now(d), &own, d->life_ms);
}

bool doubts_none(const struct doubts *d)
{
    return rights_version(d->rights) != RIGHTS_UNKNOWN && why(d) == DOUBT_NONE;
}

bool doubts_is_behind(const struct doubts *d)
{
    return why(d) == DOUBT_BEHIND;
}

/* Of those that live, as far as we know. */
static bool hears_most_brokers(const struct doubts *d)
{
    uint32_t living = 0, heard = 0;
    for (uint32_t i = 0; i < route_broker_count(d->route); i++) {
        const struct route_broker *broker = route_broker_at(d->route, i);
        bool is_own = broker->id == d->broker;
        living += is_own || broker->alive;
        heard += is_own || (broker->alive && presence_is_heard(d->presence, broker->id, now(d)));
    }
    return living != 0 && 2 * heard > living;
}

static void log_change(struct doubts *d, enum doubt_why doubt)
{
    static const char *const text[] = {
        [DOUBT_BEHIND] =
            "other brokers have newer permissions or keys, which this broker cannot fetch",
        [DOUBT_ALONE] = "no controller and no majority of brokers is reachable",
        [DOUBT_OLD] = "no controller has been reachable for rights-life",
    };
    if (doubt != DOUBT_NONE) {
        trace(TRACE_WARNING, "rights", "%s: rejecting user requests until this is resolved",
              text[doubt]);
    } else {
        trace(TRACE_INFO, "rights", "this broker knows again who may do what");
    }
    d->logged = doubt;
}

static void look(struct net_timer *timer)
{
    struct doubts *d = CONTAINER_OF(timer, struct doubts, timer);
    if (rights_version(d->rights) == RIGHTS_UNKNOWN) {
        doubt_begin(&d->doubt, now(d)); /* it has just started, and serves nobody yet */
    }
    uint64_t heard_ms = d->controllers == NULL ? 0 : controllers_heard_ms(d->controllers);
    const Weir__ClusterSettings *settings = route_settings(d->route);
    if (route_version(d->route) != 0) {
        doubts_hear(d, settings->rights_version, settings->keys_version);
    }
    doubt_meet(&d->doubt, now(d), heard_ms != 0 && now(d) < heard_ms + CONTROLLER_HEARD_MS,
               hears_most_brokers(d));
    enum doubt_why doubt = why(d);
    if (doubt != d->logged) {
        log_change(d, doubt);
        d->changed(d->context);
    }
    status_ignore(net_timer_start(d->loop, timer, tick_next_ms(now(d), LOOK_EVERY_MS), look),
                  "a timer that has just fired has its room");
}

enum status doubts_begin(struct doubts *d)
{
    doubt_begin(&d->doubt, now(d));
    return net_timer_start(d->loop, &d->timer, now(d) + LOOK_EVERY_MS, look);
}
