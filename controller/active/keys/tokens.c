/* The key that seals tokens of temporary credentials: made once, when there is a cluster key. */
#include "base/random.h"
#include "base/trace.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "controller/state/secret/secret.h"

static void note_token_key(uint32_t id, struct bytes sealed, void *context)
{
    (void)id;
    (void)sealed;
    *(bool *)context = true;
}

static uint64_t begin(struct controller *c)
{
    bool there = false;
    db_token_key_each(c->db, note_token_key, &there);
    if (there || c->options.secrets == NULL || sealing_closed(c) > 0) {
        return 0;
    }
    uint8_t key[SECRET_KEY_BYTES], sealed[SECRET_SEALED_MAX];
    Weir__CmdTokenKey made = WEIR__CMD_TOKEN_KEY__INIT;
    random_fill(key, sizeof(key));
    enum status status = secret_seal(c->options.secrets, PURPOSE_TOKEN_KEY, "",
                                     bytes_of(key, sizeof(key)), sealed, &made.sealed.len);
    secret_wipe(key, sizeof(key));
    if (status != STATUS_OK) {
        trace(TRACE_ERROR, "keys", "cannot create the token encryption key: %s",
              status_text(status));
        return 0;
    }
    made.sealed.data = sealed;
    made.first = true;
    command_of_ours(c, &COMMAND(TOKEN_KEY, token_key, &made), 1);
    return 0;
}

const struct duty tokens_duty = {.begin = begin};
