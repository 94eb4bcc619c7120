/* A new cluster's settings; also those of a cluster that an older version made without them. */
#include <stdio.h>

#include "base/formats.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"

enum { TEXT_BYTES = 64 };

void settings_propose_version(struct controller *c, uint32_t version)
{
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    reached.version = version;
    command_of_ours(c, &COMMAND(VERSION_REACHED, version_reached, &reached), 1);
}

/* Right behind the first command of a new cluster, which has no release to go back to: proposes the
 * newest version of commands, or that of a controller which is known to be older. */
static void propose_first_version(struct controller *c)
{
    const struct gate *gate = controller_members(c);
    uint32_t version = FORMAT_COMMAND;
    for (uint32_t i = 0; i < gate->count; i++) {
        if (gate->member[i].version != 0 && gate->member[i].version < version) {
            version = gate->member[i].version;
        }
    }
    settings_propose_version(c, version);
}

static uint64_t begin(struct controller *c)
{
    if (db_meta(c->db)->has_cluster && watch_settings(c->watch)->region[0] != '\0') {
        return 0;
    }
    const char *const given[] = {c->options.account_id, c->options.region};
    char account[TEXT_BYTES], region[TEXT_BYTES];
    (void)snprintf(account, sizeof(account), "%s", given[0] == NULL ? "" : given[0]);
    (void)snprintf(region, sizeof(region), "%s", given[1] == NULL ? "" : given[1]);
    Weir__CmdBootstrap first = WEIR__CMD_BOOTSTRAP__INIT;
    first.cluster = (ProtobufCBinaryData){.data = c->cluster, .len = CLUSTER_ID_BYTES};
    first.account_id = account;
    first.region = region;
    command_of_ours(c, &COMMAND(BOOTSTRAP, bootstrap, &first), 1);
    if (!db_meta(c->db)->has_cluster) {
        propose_first_version(c);
    }
    return 0;
}

const struct duty settings_duty = {.begin = begin};
