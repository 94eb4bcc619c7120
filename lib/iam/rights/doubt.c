#include "lib/iam/rights/doubt.h"

#include "base/minmax.h"

void doubt_begin(struct doubt *doubt, uint64_t now_ms)
{
    *doubt = (struct doubt){.company_ms = now_ms, .controller_ms = now_ms};
}

static bool is_newer(const struct doubt_versions *a, const struct doubt_versions *b)
{
    return a->rights > b->rights || a->keys > b->keys;
}

void doubt_hear(struct doubt *doubt, uint64_t now_ms, const struct doubt_versions *told,
                const struct doubt_versions *own)
{
    if (now_ms >= doubt->told_ms + DOUBT_TOLD_MS || !is_newer(&doubt->newest, own)) {
        doubt->newest = *own;
        doubt->behind_ms = 0;
    }
    if (is_newer(told, own)) {
        doubt->newest.rights = max_u64(doubt->newest.rights, told->rights);
        doubt->newest.keys = max_u64(doubt->newest.keys, told->keys);
        doubt->behind_ms = doubt->behind_ms == 0 ? now_ms : doubt->behind_ms;
        doubt->told_ms = now_ms;
    }
}

void doubt_meet(struct doubt *doubt, uint64_t now_ms, bool hears_controller,
                bool hears_most_brokers)
{
    doubt->controller_ms = hears_controller ? now_ms : doubt->controller_ms;
    doubt->company_ms = hears_controller || hears_most_brokers ? now_ms : doubt->company_ms;
}

enum doubt_why doubt_why(const struct doubt *doubt, uint64_t now_ms,
                         const struct doubt_versions *own, uint64_t life_ms)
{
    if (doubt->behind_ms != 0 && is_newer(&doubt->newest, own) &&
        now_ms >= doubt->behind_ms + DOUBT_BEHIND_MS && now_ms < doubt->told_ms + DOUBT_TOLD_MS) {
        return DOUBT_BEHIND;
    }
    if (now_ms >= doubt->company_ms + DOUBT_ALONE_MS) {
        return DOUBT_ALONE;
    }
    return now_ms >= doubt->controller_ms + life_ms ? DOUBT_OLD : DOUBT_NONE;
}
