#include "lib/aws/role_token.h"
#include "lib/iam/rights/private.h"
#include "proto/schema/in_arena.h"

bool rights_signer(const char *principal, struct bytes token, struct arena *arena,
                   struct rights_caller *out)
{
    struct bytes message;
    *out = (struct rights_caller){.kind = RIGHTS_USER, .name = principal};
    if (!role_token_is(token)) {
        return true;
    }
    if (role_token_read(token, arena, &message) != STATUS_OK) {
        return false;
    }
    const Weir__RoleSession *session =
        weir__role_session__unpack(IN_ARENA(arena), message.size, message.data);
    if (session != NULL) {
        *out = (struct rights_caller){
            .kind = RIGHTS_SESSION,
            .name = session->role,
            .session = session->name,
            .issued_ms = session->issued_ms,
            .policy = session->policy[0] == '\0' ? NULL : session->policy,
            .policies = session->policies,
            .policy_count = session->n_policies,
            .tags = session->tags,
            .tag_count = session->n_tags,
            .source_identity = session->source,
        };
    }
    return session != NULL;
}
