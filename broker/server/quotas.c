/* Keeps a loop's quotas up to date: with the metadata, and by TEAM_LOADS. */
#include "base/cleanup.h"
#include "broker/server/server_internal.h"
#include "proto/schema/in_arena.h"

enum { REPORT_TIMEOUT_MS = 3000 };

void loop_update_quotas(struct server_loop *l)
{
    uint32_t alive = 0;
    for (uint32_t i = 0; i < route_broker_count(l->view.route); i++) {
        alive += route_broker_at(l->view.route, i)->alive;
    }
    quotas_on_settings(l->quotas, route_settings(l->view.route), alive * l->server->loop_count);
}

static void on_shares(struct session_request *request, const struct session_reply *reply)
{
    struct server_loop *l = CONTAINER_OF(request, struct server_loop, team_loads);
    AUTO(arena_release) struct arena arena = {0};
    const Weir__TeamShares *shares =
        reply->status == STATUS_OK
            ? weir__team_shares__unpack(IN_ARENA(&arena), reply->body.size, reply->body.data)
            : NULL;
    l->awaits_shares = false;
    if (shares != NULL && !l->closing) {
        quotas_on_shares(l->quotas, net_now_ms(l->net), shares);
    }
}

void loop_report_teams(struct server_loop *l)
{
    AUTO(arena_release) struct arena arena = {0};
    struct session *controller = uplink_controller(l);
    Weir__TeamLoads loads;
    if (controller == NULL || l->awaits_shares ||
        !quotas_report(l->quotas, net_now_ms(l->net), &arena, &loads)) {
        return;
    }
    loads.loop = l->index;
    l->awaits_shares =
        session_call(controller, RPC_TEAM_LOADS, (struct session_payload){.body = &loads.base},
                     REPORT_TIMEOUT_MS, &l->team_loads, on_shares) == STATUS_OK;
}
