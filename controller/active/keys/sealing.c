/* Whether this controller may seal secrets: what one with another cluster-key-file sealed, the
 * others could never open. It lets another one be active, once, since brokers get no keys from it. */
#include "base/trace.h"
#include "controller/active/duty.h"
#include "controller/active/keys/keys.h"
#include "controller/state/keyring.h"
#include "controller/state/secret/secret.h"

enum { EVERY_MS = 200 };

struct sealing {
    uint32_t closed; /* secrets of the state that our cluster key does not open */
    bool has_yielded;
};

static struct sealing *own(const struct controller *c)
{
    return duty_state(c, DUTY_SEALING);
}

static void try_one(struct controller *c, const char *purpose, const char *name,
                    struct bytes sealed)
{
    uint8_t plain[SECRET_PLAIN_MAX];
    size_t size = 0;
    bool opens = c->options.secrets != NULL &&
                 secret_open(c->options.secrets, purpose, name, sealed, plain, &size) == STATUS_OK;
    secret_wipe(plain, sizeof(plain));
    own(c)->closed += opens ? 0 : 1;
}

static void try_access_key(const struct db_key *key, void *context)
{
    try_one(context, PURPOSE_ACCESS_KEY, key->id, bytes_of(key->sealed, key->sealed_bytes));
}

static void try_token_key(uint32_t id, struct bytes sealed, void *context)
{
    (void)id;
    try_one(context, PURPOSE_TOKEN_KEY, "", sealed);
}

static void try_ring_key(const Weir__RingKey *key, void *context)
{
    for (size_t i = 0; i < key->n_versions; i++) {
        const ProtobufCBinaryData *sealed = &key->versions[i]->sealed;
        try_one(context, PURPOSE_RING_KEY, key->id, bytes_of(sealed->data, sealed->len));
    }
}

static uint64_t tick(struct controller *c)
{
    if (!controller_yield(c)) {
        return controller_now(c) + EVERY_MS; /* nobody is ready to follow yet */
    }
    own(c)->has_yielded = true;
    return 0;
}

static uint64_t begin(struct controller *c)
{
    struct sealing *sealing = own(c);
    sealing->closed = 0;
    db_key_each(c->db, try_access_key, c);
    db_token_key_each(c->db, try_token_key, c);
    db_ring_each(c->db, try_ring_key, c);
    if (sealing->closed == 0) {
        return 0;
    }
    trace(TRACE_ERROR, "keys",
          "%u secrets of the cluster cannot be opened: cluster-key-file lacks the key that sealed "
          "them. Give this controller the others' file; until then it seals nothing new",
          sealing->closed);
    return sealing->has_yielded || controller_members(c)->count < 2 ? 0
                                                                    : controller_now(c) + EVERY_MS;
}

uint32_t sealing_closed(const struct controller *c)
{
    return own(c)->closed;
}

bool sealing_refuses(const struct controller *c, struct session_call *call)
{
    uint32_t closed = own(c)->closed;
    if (closed > 0) {
        session_reply_error(call, STATUS_KEY_DENIED, NULL,
                            "controller-%u cannot open %u secrets of the cluster and seals nothing "
                            "new: its cluster-key-file lacks the key that sealed them; the file "
                            "has to be the same on all controllers",
                            c->options.id, closed);
    }
    return closed > 0;
}

const struct duty sealing_duty = {.state_bytes = sizeof(struct sealing),
                                  .begin = begin,
                                  .tick = tick};
