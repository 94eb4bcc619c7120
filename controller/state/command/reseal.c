/* RESEAL: secrets are replaced by the same ones under another cluster key. */
#include "base/array.h"
#include "controller/state/command/internal.h"

static int compare(const Weir__CmdReseal__Secret *given, struct bytes tag)
{
    return given->tag.len == tag.size ? memcmp(given->tag.data, tag.data, tag.size) : -1;
}

static const uint8_t *replacement_of(const struct db_secret *secret, void *context)
{
    const Weir__CmdReseal *in = context;
    ARRAY_SEARCH(size_t, at, in->n_secrets, compare(in->secrets[at], secret->tag) < 0);
    bool is_given = at < in->n_secrets && compare(in->secrets[at], secret->tag) == 0 &&
                    in->secrets[at]->sealed.len == secret->sealed.size;
    return is_given ? in->secrets[at]->sealed.data : NULL;
}

void command_reseal(struct db *db, const Weir__Command *command, struct db_result *result)
{
    (void)result;
    db_secrets_each(db, replacement_of, command->reseal);
}
