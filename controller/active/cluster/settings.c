/* A new cluster's settings; also those of a cluster that an older version made without them. */
#include <stdio.h>

#include "controller/active/duty.h"

enum { TEXT_BYTES = 64 };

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
        versions_begin_cluster(c);
    }
    return 0;
}

const struct duty settings_duty = {.begin = begin};
