#include "apps/status/upgrade.h"

#include "apps/status/rules.h"
#include "client/admin/admin.h"

enum weir_status upgrade_status_get(struct weir_client *client, uint32_t timeout_ms,
                                    struct arena *arena, Weir__UpgradeStatus **out,
                                    struct weir_error *error)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_UPGRADE_STATUS, &request.base, &weir__upgrade_status__descriptor,
                              arena, NULL};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    *out = status == WEIR_OK ? read.reply : NULL;
    return status;
}

void judge_upgrade(struct judge *judge, const Weir__UpgradeStatus *status)
{
    if (status->stage != UPGRADE_STAGE(ASKS)) {
        return;
    }
    const struct about *about =
        ABOUT(CODE(upgrade_unfinished), "cluster", "", "weirctl upgrade check");
    if (status->n_remaining > 0) {
        judge_add(judge, about, WARNING, "upgrade the rest, and then run weirctl upgrade finish",
                  "the upgrade is not finished, so new features and corrections wait: %s",
                  status->remaining[0]);
    } else if (status->break_count > 0) {
        judge_add(judge, about, WARNING,
                  "read the list in weirctl upgrade check, and then run weirctl upgrade finish",
                  "the upgrade is not finished, so new features and corrections wait: its breaks "
                  "affect %u resource%s",
                  status->break_count, status->break_count == 1 ? "" : "s");
    } else {
        judge_add(judge, about, WARNING, "when you trust this release, run weirctl upgrade finish",
                  "the upgrade is not finished, so new features and corrections wait: a controller "
                  "has hold-upgrade");
    }
}
