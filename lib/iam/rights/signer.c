#include "base/credentials.h"
#include "lib/aws/role_token.h"
#include "lib/iam/rights/private.h"
#include "proto/schema/in_arena.h"

/* The token of a user's temporary credentials does not say when it was issued. This is the earliest
 * time that is possible, so that a Deny of older sessions misses none. */
static uint64_t earliest_issue_ms(struct bytes text)
{
    struct session_token token;
    bool is_good =
        session_token_parse(text, &token) == STATUS_OK && token.expires_s > TEMPORARY_SECONDS_MAX;
    return is_good ? (token.expires_s - TEMPORARY_SECONDS_MAX) * 1000 : 1;
}

bool rights_signer(const char *principal, struct bytes token, struct arena *arena,
                   struct rights_caller *out)
{
    struct bytes message;
    *out = (struct rights_caller){.kind = RIGHTS_USER, .name = principal};
    if (!role_token_is(token)) {
        out->issued_ms = token.size > 0 ? earliest_issue_ms(token) : 0;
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
            .transitive = session->transitive,
            .transitive_count = session->n_transitive,
            .provider = session->provider,
            .subject = session->subject,
            .person = session->person,
            .person_count = session->n_person,
            .signed_in_ms = session->signed_in_ms != 0 ? session->signed_in_ms : session->issued_ms,
        };
    }
    return session != NULL;
}

struct rights_caller rights_connected(struct rights *rights, const char *principal,
                                      struct bytes token)
{
    const struct rights_caller nobody = {.kind = RIGHTS_USER, .name = ""};
    struct last_signer *last = &rights->signer;
    struct rights_caller caller;
    if (!role_token_is(token)) {
        return rights_signer(principal, token, NULL, &caller) ? caller : nobody;
    }
    if (!bytes_equal(last->token, token)) {
        arena_release(&last->arena);
        last->token = rights_signer(principal, token, &last->arena, &last->caller)
                          ? arena_copy(&last->arena, token)
                          : (struct bytes){0};
    }
    return last->token.size > 0 ? last->caller : nobody;
}
