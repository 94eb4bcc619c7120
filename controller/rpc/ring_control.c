/* RING_CONTROL: the key ring, for administrators. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/active/keys/keys.h"
#include "controller/rpc/internal.h"
#include "controller/state/keyring.h"
#include "controller/state/secret/secret.h"
#include "lib/access/arn.h"

/* Without what is sealed, with its ARN. */
struct answer {
    struct controller *c;
    Weir__RingKeys reply;
    size_t capacity;
    bool failed;
};

static void add_key(const Weir__RingKey *key, void *context)
{
    struct answer *answer = context;
    const Weir__ClusterSettings *settings = watch_settings(answer->c->watch);
    Weir__RingKey shorter = *key;
    shorter.n_grants = 0;
    size_t size = weir__ring_key__get_packed_size(&shorter);
    uint8_t *packed = malloc(size + 1);
    Weir__RingKey *copy = NULL;
    if (packed != NULL) {
        (void)weir__ring_key__pack(&shorter, packed);
        copy = weir__ring_key__unpack(NULL, size, packed);
        free(packed);
    }
    char arn[ARN_BYTES];
    const char *region = ring_key_traits(key)->region;
    const struct arn_scope scope = {region[0] != '\0'  ? region
                                    : settings == NULL ? ""
                                                       : settings->region,
                                    settings == NULL ? "" : settings->account_id};
    char *text = strdup(arn_format(scope, ARN_KEY, key->id, arn));
    Weir__RingKey **grown =
        realloc(answer->reply.keys, (answer->reply.n_keys + 1) * sizeof(Weir__RingKey *));
    if (grown != NULL) {
        answer->reply.keys = grown;
    }
    if (copy == NULL || text == NULL || grown == NULL) {
        weir__ring_key__free_unpacked(copy, NULL);
        free(text);
        answer->failed = true;
        return;
    }
    for (size_t i = 0; i < copy->n_versions; i++) {
        secret_wipe(copy->versions[i]->sealed.data, copy->versions[i]->sealed.len);
        free(copy->versions[i]->sealed.data);
        copy->versions[i]->sealed = (ProtobufCBinaryData){0};
    }
    if (copy->traits != NULL) {
        copy->traits->key_pair.len = 0;
    }
    if (copy->arn != protobuf_c_empty_string) {
        free(copy->arn);
    }
    copy->arn = text;
    grown[answer->reply.n_keys++] = copy;
}

static void send_ring_keys(struct answer *answer, struct session_call *call)
{
    if (answer->failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &answer->reply.base);
    }
    for (size_t i = 0; i < answer->reply.n_keys; i++) {
        weir__ring_key__free_unpacked(answer->reply.keys[i], NULL);
    }
    free(answer->reply.keys);
}

static void list(struct controller *c, struct session_call *call)
{
    struct answer answer = {.c = c};
    weir__ring_keys__init(&answer.reply);
    db_ring_each(c->db, add_key, &answer);
    send_ring_keys(&answer, call);
}

static void send_key(struct controller *c, struct session_call *call, const Weir__RingKey *key,
                     bool with_uses)
{
    AUTO(arena_release) struct arena arena = {0};
    struct answer answer = {.c = c};
    weir__ring_keys__init(&answer.reply);
    add_key(key, &answer);
    if (with_uses) {
        ring_uses(c, key->id, &arena, &answer.reply);
    }
    send_ring_keys(&answer, call);
}

static void refuse_unknown(struct session_call *call, const char *name)
{
    session_reply_error(call, STATUS_KEY_NOT_FOUND, NULL, "the key ring has no key %.100s", name);
}

static void describe(struct controller *c, struct session_call *call, const char *name)
{
    AUTO(ring_key_free) Weir__RingKey *key = ring_find(c->db, name);
    if (key == NULL) {
        refuse_unknown(call, name);
        return;
    }
    send_key(c, call, key, true);
}

static void answer_key(struct controller *c, struct session_call *call, struct bytes body)
{
    Weir__RingKeys *made = weir__ring_keys__unpack(NULL, body.size, body.data);
    if (made == NULL || made->n_keys != 1) {
        session_reply_error(call, STATUS_INTERNAL, NULL,
                            "the result of the first request with this id is not a ring key's");
    } else {
        send_key(c, call, made->keys[0], ring_key_usable(made->keys[0]) != STATUS_OK);
        ring_note_uses(c, made->keys[0]);
    }
    weir__ring_keys__free_unpacked(made, NULL);
    ring_look(c); /* a rotated key has streams */
}

static void change(struct controller *c, struct session_call *call, Weir__RingControl *in)
{
    char id[DB_RING_ID_BYTES];
    uint8_t sealed[SECRET_SEALED_MAX];
    Weir__CmdRing ring = WEIR__CMD_RING__INIT;
    ring.action = in->action;
    ring.key = in->key;
    ring.alias = in->alias;
    ring.description = in->description;
    Weir__CmdRing__Change reset = WEIR__CMD_RING__CHANGE__INIT;
    if (in->action == WEIR__RING_CONTROL__ACTION__RESET_POLICY) {
        reset.sets_policy = true;
        ring.action = WEIR__RING_CONTROL__ACTION__NONE;
        ring.change = &reset;
    }
    enum status status = ring_prepare(c, &ring, in->days, id, sealed);
    if (status == STATUS_KEY_NOT_FOUND) {
        refuse_unknown(call, in->key);
    } else if (status == STATUS_INVALID) {
        session_reply_error(call, status, NULL, "a key is destroyed after %d to %d days, not %u",
                            RING_DAYS_MIN, RING_DAYS_MAX, in->days);
    } else if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "cannot create a key: %s", status_text(status));
    } else {
        Weir__Command command = COMMAND(RING, ring, &ring);
        command.request = in->request;
        command_for_call(c, call, &command, 1, answer_key);
    }
}

void handle_ring_control(struct controller *c, struct session_call *call, Weir__RingControl *in)
{
    if (!has_cluster_key(c, call)) {
        return;
    }
    if (in->action == WEIR__RING_CONTROL__ACTION__LIST) {
        list(c, call);
    } else if (in->action == WEIR__RING_CONTROL__ACTION__DESCRIBE) {
        describe(c, call, in->key);
    } else if ((in->action != WEIR__RING_CONTROL__ACTION__CREATE &&
                in->action != WEIR__RING_CONTROL__ACTION__ROTATE) ||
               !sealing_refuses(c, call)) {
        change(c, call, in); /* an action of a newer caller's is INVALID */
    }
}
