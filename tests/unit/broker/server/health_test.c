#include "broker/server/health.h"

#include <stdio.h>
#include <string.h>

#include "base/trace.h"
#include "broker/cluster/controllers/controllers.h"
#include "broker/stream/shard/shard.h"
#include "tests/support/test.h"

enum { NOW_MS = 50000, HOUR_MS = 3600 * 1000 };

uint64_t __wrap_net_now_ms(const struct net_loop *loop);
uint64_t __wrap_net_now_ms(const struct net_loop *loop)
{
    (void)loop;
    return NOW_MS;
}

int64_t __wrap_net_tls_end_s(const struct net_tls *tls, const char **out_file);
int64_t __wrap_net_tls_end_s(const struct net_tls *tls, const char **out_file)
{
    (void)tls, (void)out_file;
    return 0;
}

size_t __wrap_peers_figures(const struct peers *peers, struct slow_figures *out, size_t capacity);
size_t __wrap_peers_figures(const struct peers *peers, struct slow_figures *out, size_t capacity)
{
    (void)peers, (void)out, (void)capacity;
    return 0;
}

void __wrap_peers_set_figures(struct peers *peers, const struct slow_figures *figures);
void __wrap_peers_set_figures(struct peers *peers, const struct slow_figures *figures)
{
    (void)peers, (void)figures;
}

uint64_t __wrap_peers_take_stall_us(struct peers *peers);
uint64_t __wrap_peers_take_stall_us(struct peers *peers)
{
    (void)peers;
    return 0;
}

void __wrap_store_status(const struct store *store, struct store_status *out);
void __wrap_store_status(const struct store *store, struct store_status *out)
{
    (void)store;
    *out = (struct store_status){0};
}

static char logged[512];

static void keep(enum trace_level level, const char *part, const char *text)
{
    (void)level, (void)part;
    (void)snprintf(logged, sizeof(logged), "%s", text);
}

/* The clock was an hour ahead when it was compared. */
static const char *log_with_clock_ahead(uint64_t ahead_ms)
{
    static struct orders orders;
    struct cluster_clock clock;
    struct health health = {.orders = &orders, .clock = &clock, .is_first = true};
    uint64_t cluster_ms = net_wall_ms() - ahead_ms;
    cluster_clock_init(&clock);
    cluster_clock_heard(&clock, 0, 1, NOW_MS, NOW_MS, cluster_ms, cluster_ms + HOUR_MS);
    trace_set_sink(keep);
    health_open(&health, 0);
    health_look(&health);
    return logged;
}

TEST(a_clock_that_was_set_meanwhile_is_not_said_to_be_off)
{
    assert_non_null(strstr(log_with_clock_ahead(HOUR_MS), "is off by"));
    assert_non_null(strstr(log_with_clock_ahead(0), "agrees with the controllers' again"));
}
