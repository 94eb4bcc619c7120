/* The hash of message groups. */
#include "base/sha256.h"
#include "broker/queue/queue.h"

/* Groups with equal hashes block each other, so a sender must not be able to choose one. */
uint64_t queue_group_hash(struct bytes group)
{
    if (group.size == 0) {
        return 0;
    }
    uint8_t digest[SHA256_BYTES];
    sha256_of(group, digest);
    uint64_t hash = get_u64(digest);
    return hash != 0 ? hash : 1;
}
