#include "controller/rpc/judgment.h"

bool judge_reject(const struct judgment *j, enum status status, const char *text)
{
    if (j->task == JUDGE_DECIDES) {
        session_reply_error(j->call, status, NULL, "%s", text);
    }
    return false;
}

bool judge_no_more(struct judgment *j, enum access_role role)
{
    j->pending &= ~(1u << role);
    return true;
}

bool judge_resource(struct judgment *j, enum access_role role, struct access_resource resource)
{
    char why[RIGHTS_TEXT_BYTES];
    if (j->task == JUDGE_NOTES && !j->arena->failed) {
        access_note(&j->caller, access_action(j->rule), &resource);
        j->task = JUDGE_HAS_NOTED;
    }
    if (j->task != JUDGE_DECIDES) {
        return false;
    }
    if (j->arena->failed) {
        return judge_reject(j, STATUS_NO_MEMORY, "out of memory");
    }
    enum status status = access_status(access_decide(&j->caller, j->rule, role, &resource, why));
    return status == STATUS_OK ? judge_no_more(j, role) : judge_reject(j, status, why);
}

bool judge_rule(struct judgment *j, enum access_rule rule, struct access_resource own)
{
    j->rule = access_queue_rule(rule, &own);
    j->pending |= access_roles(j->rule);
    return judge_resource(j, ACCESS_OWN, own);
}

bool judge_also(struct judgment *j, enum access_rule rule, struct access_resource own,
                const char *hint)
{
    if (j->task != JUDGE_DECIDES ||
        access_decide(&j->caller, rule, ACCESS_OWN, &own, NULL) == ACCESS_ALLOWED) {
        return true;
    }
    session_reply_error(j->call, STATUS_DENIED, NULL, "this needs %s. %s", access_action(rule),
                        hint);
    return false;
}

bool judge_tags(struct judgment *j, struct tag_change change, struct access_resource own)
{
    struct rights_request *by = &j->caller.by;
    struct bytes *keys = arena_take(j->arena, (change.removed_count + 1) * sizeof(*keys));
    for (size_t i = 0; keys != NULL && i < change.removed_count; i++) {
        keys[i] = bytes_of_string(change.removed[i]);
    }
    by->request_tags = change.set;
    by->request_tag_count = change.set_count;
    if ((change.set_count > 0 || change.removed_count == 0) && !judge_rule(j, change.tag, own)) {
        return false;
    }
    by->request_tag_count = 0;
    by->tag_keys = keys;
    by->tag_key_count = change.removed_count;
    return change.removed_count == 0 || judge_rule(j, change.untag, own);
}
