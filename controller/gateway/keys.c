/* Access keys: made and switched by native clients, known to brokers by what is derived from them.
 * Secrets are in clear only here, while they are made, told once, or derived from. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/credentials.h"
#include "base/date.h"
#include "base/limits.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/keys/keys.h"
#include "controller/context/rights.h"
#include "controller/gateway/keys.h"
#include "controller/gateway/roles.h"
#include "controller/state/secret/secret.h"

enum { SIGNING_DATES_MAX = 4, DATE_BYTES = 9, DAYS_AROUND = 2 };

/* ---- native clients ---- */

/* As in IAM, the resource is the key's user. With `why` it is no probe. */
static bool may_list(struct controller *c, const struct session_call *call, const char *user,
                     char *why)
{
    AUTO(arena_release) struct arena arena = {0};
    char source[NET_SOURCE_BYTES];
    if (call->caller.role == RPC_ROLE_ADMIN) {
        return true;
    }
    struct access_caller caller = rights_caller_of(c, call, source);
    const struct access_resource owner = rights_user(c, user, &arena);
    caller.by.is_probe = why == NULL;
    return !arena.failed && access_decide(&caller, ACCESS_iam_ListAccessKeys, ACCESS_OWN, &owner,
                                          why) == ACCESS_ALLOWED;
}

static void free_answer(Weir__CmdKeyCreate **answer)
{
    weir__cmd_key_create__free_unpacked(*answer, NULL);
}

/* What the command left: for a key that was made, its secret still sealed. */
static void answer_key(struct controller *c, struct session_call *call, struct bytes body)
{
    AUTO(free_answer)
    Weir__CmdKeyCreate *made = weir__cmd_key_create__unpack(NULL, body.size, body.data);
    Weir__AccessKey key = WEIR__ACCESS_KEY__INIT, *keys[] = {&key};
    Weir__AccessKeys reply = WEIR__ACCESS_KEYS__INIT;
    uint8_t plain[SECRET_PLAIN_MAX];
    char secret[SECRET_PLAIN_MAX + 1];
    struct db_key row = {0};
    size_t size = 0;
    if (made == NULL) {
        session_reply_error(call, STATUS_INTERNAL, NULL,
                            "the result of the first request with this id is not a key's");
        return;
    }
    if (made->sealed.len > 0 &&
        secret_open(c->options.secrets, PURPOSE_ACCESS_KEY, made->id,
                    bytes_of(made->sealed.data, made->sealed.len), plain, &size) != STATUS_OK) {
        session_reply_error(call, STATUS_INTERNAL, NULL,
                            "the secret cannot be opened with the cluster key of controller-%u",
                            c->options.id);
        return;
    }
    memcpy(secret, plain, size);
    secret[size] = '\0';
    (void)db_key_get(c->db, made->id, &row); /* not there any more when it was deleted */
    key.id = made->id;
    key.name = made->name;
    key.enabled = row.enabled;
    key.created_ms = row.created_ms;
    key.secret = secret;
    reply.keys = keys;
    reply.n_keys = 1;
    reply_message(call, &reply.base);
    secret_wipe(plain, sizeof(plain));
    secret_wipe(secret, sizeof(secret));
}

static void create(struct controller *c, struct session_call *call, Weir__KeyControl *in)
{
    char id[SECRET_ACCESS_KEY_TEXT + 1], secret[SECRET_ACCESS_SECRET_TEXT + 1];
    uint8_t sealed[SECRET_SEALED_MAX];
    Weir__CmdKeyCreate made = WEIR__CMD_KEY_CREATE__INIT;
    secret_access_key(id, secret);
    enum status status =
        secret_seal(c->options.secrets, PURPOSE_ACCESS_KEY, id,
                    bytes_of(secret, SECRET_ACCESS_SECRET_TEXT), sealed, &made.sealed.len);
    secret_wipe(secret, sizeof(secret));
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "cannot create a key: %s", status_text(status));
        return;
    }
    made.sealed.data = sealed;
    made.id = id;
    made.name = in->name;
    made.needs_user = call->caller.role != RPC_ROLE_ADMIN; /* creating one is another action */
    Weir__Command command = COMMAND(KEY_CREATE, key_create, &made);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_key);
}

static void switch_key(struct controller *c, struct session_call *call, Weir__KeyControl *in)
{
    Weir__CmdKeyEnable enable = WEIR__CMD_KEY_ENABLE__INIT;
    Weir__CmdKeyDelete delete = WEIR__CMD_KEY_DELETE__INIT;
    Weir__Command command;
    if (in->action == WEIR__KEY_CONTROL__ACTION__DELETE) {
        delete.id = in->id;
        command = COMMAND(KEY_DELETE, key_delete, &delete);
    } else {
        enable.id = in->id;
        enable.enabled = in->action == WEIR__KEY_CONTROL__ACTION__ENABLE;
        command = COMMAND(KEY_ENABLE, key_enable, &enable);
    }
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_key);
}

struct listing {
    struct db_key *row;
    size_t count, capacity;
};

static void add_row(const struct db_key *key, void *context)
{
    struct listing *listing = context;
    if (listing->count < listing->capacity) {
        listing->row[listing->count++] = *key;
    }
}

static enum status load_keys(struct controller *c, struct listing *out)
{
    uint64_t count = db_key_count(c->db);
    struct listing listing = {.row = calloc(count + 1, sizeof(*listing.row)), .capacity = count};
    if (listing.row == NULL) {
        return STATUS_NO_MEMORY;
    }
    db_key_each(c->db, add_row, &listing);
    *out = listing;
    return STATUS_OK;
}

static void list(struct controller *c, struct session_call *call)
{
    struct listing listing = {0};
    enum status status = load_keys(c, &listing);
    AUTO(free_pointer) Weir__AccessKey *key = calloc(listing.count + 1, sizeof(*key));
    AUTO(free_pointer) Weir__AccessKey **keys = calloc(listing.count + 1, sizeof(*keys));
    if (status != STATUS_OK || key == NULL || keys == NULL) {
        reply_no_memory(call);
    } else {
        Weir__AccessKeys reply = WEIR__ACCESS_KEYS__INIT;
        for (size_t i = 0; i < listing.count; i++) {
            weir__access_key__init(&key[i]);
            key[i].id = listing.row[i].id;
            key[i].name = listing.row[i].name;
            key[i].enabled = listing.row[i].enabled;
            key[i].created_ms = listing.row[i].created_ms;
            if (may_list(c, call, key[i].name, NULL)) {
                keys[reply.n_keys++] = &key[i];
            }
        }
        reply.keys = keys;
        char why[RIGHTS_TEXT_BYTES] = "out of memory";
        if (reply.n_keys > 0 || may_list(c, call, "*", why)) {
            reply_message(call, &reply.base);
        } else {
            session_reply_error(call, STATUS_DENIED, NULL, "%s", why);
        }
    }
    free(listing.row);
}

void handle_key_control(struct controller *c, struct session_call *call, Weir__KeyControl *in)
{
    if (has_cluster_key(c, call)) {
        switch (in->action) {
        case WEIR__KEY_CONTROL__ACTION__CREATE:
            if (!sealing_refuses(c, call)) {
                create(c, call, in);
            }
            break;
        case WEIR__KEY_CONTROL__ACTION__LIST:
            list(c, call);
            break;
        case WEIR__KEY_CONTROL__ACTION__ENABLE:
        case WEIR__KEY_CONTROL__ACTION__DISABLE:
        case WEIR__KEY_CONTROL__ACTION__DELETE:
            switch_key(c, call, in);
            break;
        case WEIR__KEY_CONTROL__ACTION__NONE:
        case _WEIR__KEY_CONTROL__ACTION_IS_INT_SIZE:
        default:
            session_reply_error(call, STATUS_INVALID, NULL, "nothing that can be done with a key");
            break;
        }
    }
}

/* ---- when keys were used ---- */

/* Every loop of every broker reports a busy key, and one command a minute is enough. */
static bool is_use_news(const struct controller *c, const Weir__KeyUses__Use *use)
{
    enum { EVERY_MS = 60 * 1000 };
    return use->used_ms >= db_key_use(c->db, use->id).used_ms + EVERY_MS;
}

void keys_note_use(struct controller *c, const char *access_key, struct bytes token,
                   const char *service)
{
    struct session_token temporary;
    bool is_derived = token.size > 0 && session_token_parse(token, &temporary) == STATUS_OK;
    Weir__KeyUses__Use use = WEIR__KEY_USES__USE__INIT, *list[] = {&use};
    Weir__KeyUses uses = WEIR__KEY_USES__INIT;
    use.id = is_derived ? temporary.owner : (char *)(uintptr_t)access_key;
    use.service = (char *)(uintptr_t)service;
    use.used_ms = controller_clock_ms(c);
    uses.uses = list;
    uses.n_uses = 1;
    struct db_key row;
    if (c->active && is_use_news(c, &use) && db_key_get(c->db, use.id, &row)) {
        command_of_ours(c, &COMMAND(KEY_USES, key_uses, &uses), 1);
    }
}

static void on_uses_stored(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

void handle_key_uses(struct controller *c, struct session_call *call, Weir__KeyUses *in)
{
    Weir__KeyUses news = WEIR__KEY_USES__INIT;
    news.uses = in->uses;
    for (size_t i = 0; i < in->n_uses; i++) { /* moves them to the front */
        Weir__KeyUses__Use *use = in->uses[i];
        use->used_ms = min_u64(use->used_ms, controller_clock_ms(c));
        if (is_use_news(c, use)) {
            in->uses[i] = in->uses[news.n_uses];
            in->uses[news.n_uses++] = use;
        }
    }
    if (news.n_uses == 0) {
        reply_empty(call);
    } else {
        command_for_call(c, call, &COMMAND(KEY_USES, key_uses, &news), (uint32_t)news.n_uses,
                         on_uses_stored);
    }
}

/* ---- brokers ---- */

/* Upper bounds for the packed reply: of one access key and day, and of one access key. */
enum {
    PACKED_DAY_MAX = 16 + SIGNING_SERVICES * (SIGNING_KEY_BYTES + 6) + SIGNING_NAMES_BYTES,
    PACKED_KEY_MAX = 8 + DB_KEY_ID_BYTES + DB_KEY_NAME_BYTES + SIGNING_DATES_MAX * PACKED_DAY_MAX,
};
_Static_assert((COMMAND_ACCESS_KEYS_MAX + 1) * PACKED_KEY_MAX <= FRAME_BODY_MAX,
               "with so many services the signing keys do not fit into one reply");

/* One answer under construction. */
struct signing {
    struct controller *c;
    const Weir__GetSigningKeys *in;
    bool wanted[SIGNING_SERVICES]; /* besides in->service */
    Weir__SigningKeys reply;
    struct listing listing;
    struct signing_key {
        Weir__SigningKeys__Key key;
        Weir__SigningKeys__Day day[SIGNING_DATES_MAX], *days[SIGNING_DATES_MAX];
        Weir__SigningKeys__Other other[SIGNING_DATES_MAX][SIGNING_SERVICES];
        Weir__SigningKeys__Other *others[SIGNING_DATES_MAX][SIGNING_SERVICES];
        uint8_t bytes[SIGNING_DATES_MAX][SECRET_KEY_BYTES];
        uint8_t other_bytes[SIGNING_DATES_MAX][SIGNING_SERVICES][SECRET_KEY_BYTES];
    } * key;
    Weir__SigningKeys__Key **keys;
    struct signing_token {
        Weir__SigningKeys__Token token;
        uint8_t bytes[SECRET_PLAIN_MAX];
    } token[SECRET_RING_MAX];
    Weir__SigningKeys__Token *tokens[SECRET_RING_MAX];
    struct role_verifiers roles;
};

static void signing_release(struct signing *signing)
{
    if (signing->key != NULL) {
        secret_wipe(signing->key, signing->listing.count * sizeof(*signing->key));
    }
    secret_wipe(signing->token, sizeof(signing->token));
    secret_wipe(&signing->roles, sizeof(signing->roles));
    free(signing->key);
    free(signing->keys);
    free(signing->listing.row);
}

/* Whether a broker may have the keys of this day: a broker that was taken over must not collect
 * those of the years to come. */
static bool date_is_near(const struct controller *c, const char *date)
{
    for (int days = -DAYS_AROUND; days <= DAYS_AROUND; days++) {
        int64_t at_ms = (int64_t)controller_clock_ms(c) + (int64_t)days * DAY_S * 1000;
        char text[DATE_BYTES];
        date_write(text, sizeof(text), "%Y%m%d", (uint64_t)at_ms);
        if (at_ms >= 0 && strcmp(text, date) == 0) {
            return true;
        }
    }
    return false;
}

static const char *what_is_wrong(const struct controller *c, const Weir__GetSigningKeys *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    if (settings == NULL || strcmp(in->region, settings->region) != 0) {
        return "the region is not the cluster's";
    }
    if (strcmp(in->service, "kinesis") != 0) {
        return "unknown service";
    }
    if (in->n_dates < 1 || in->n_dates > SIGNING_DATES_MAX) {
        return "one to four dates are given at a time";
    }
    for (size_t i = 0; i < in->n_dates; i++) {
        if (!date_is_near(c, in->dates[i])) {
            return "a date is not near today's: compare the clocks";
        }
    }
    return NULL;
}

enum sigv4_key keys_signing_key(const struct controller *c, const char *id, const char *date,
                                const char *region, const char *service,
                                uint8_t out[SIGNING_KEY_BYTES],
                                char principal[SIGV4_PRINCIPAL_BYTES])
{
    struct db_key row;
    uint8_t secret[SECRET_PLAIN_MAX];
    size_t size = 0;
    if (strlen(id) >= sizeof(row.id) || !db_key_get(c->db, id, &row) || !row.enabled) {
        return SIGV4_KEY_UNKNOWN;
    }
    enum status status = secret_open(c->options.secrets, PURPOSE_ACCESS_KEY, row.id,
                                     bytes_of(row.sealed, row.sealed_bytes), secret, &size);
    if (status == STATUS_OK) {
        status = signing_key_derive(bytes_of(secret, size), date, region, service, out);
        secret_wipe(secret, sizeof(secret));
    }
    (void)snprintf(principal, SIGV4_PRINCIPAL_BYTES, "%s", row.name);
    return status == STATUS_OK ? SIGV4_KEY_FOUND : SIGV4_KEY_UNAVAILABLE;
}

/* A name that is not in our list gets no key: the broker is newer, and asks again later. */
static void want_services(struct signing *s, char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        enum signing_service service = signing_service_of(names[i]);
        if (service < SIGNING_SERVICES) {
            s->wanted[service] = true;
        }
    }
}

static enum status add_others(struct signing *s, struct signing_key *to, size_t day,
                              struct bytes secret)
{
    enum status status = STATUS_OK;
    to->day[day].others = to->others[day];
    for (size_t i = 0; i < SIGNING_SERVICES && status == STATUS_OK; i++) {
        if (!s->wanted[i]) {
            continue;
        }
        Weir__SigningKeys__Other *other = &to->other[day][i];
        weir__signing_keys__other__init(other);
        other->service = (char *)(uintptr_t)signing_services[i];
        other->key.data = to->other_bytes[day][i];
        other->key.len = SECRET_KEY_BYTES;
        to->others[day][to->day[day].n_others++] = other;
        status = signing_key_derive(secret, s->in->dates[day], s->in->region, other->service,
                                    to->other_bytes[day][i]);
    }
    return status;
}

static enum status add_days(struct signing *s, struct signing_key *to, struct bytes secret)
{
    enum status status = STATUS_OK;
    for (size_t d = 0; d < s->in->n_dates && status == STATUS_OK; d++) {
        status = signing_key_derive(secret, s->in->dates[d], s->in->region, s->in->service,
                                    to->bytes[d]);
        weir__signing_keys__day__init(&to->day[d]);
        to->day[d].date = s->in->dates[d];
        to->day[d].key = (ProtobufCBinaryData){.data = to->bytes[d], .len = SECRET_KEY_BYTES};
        to->days[d] = &to->day[d];
        status = status == STATUS_OK ? add_others(s, to, d, secret) : status;
    }
    to->key.days = to->days;
    to->key.n_days = s->in->n_dates;
    return status;
}

static enum status add_key(struct signing *s, struct db_key *row)
{
    uint8_t secret[SECRET_PLAIN_MAX];
    size_t size = 0;
    if (!row->enabled) {
        return STATUS_OK;
    }
    enum status status = secret_open(s->c->options.secrets, PURPOSE_ACCESS_KEY, row->id,
                                     bytes_of(row->sealed, row->sealed_bytes), secret, &size);
    if (status != STATUS_OK) {
        trace(TRACE_ERROR, "keys", "access key %s cannot be opened: %s", row->id,
              status == STATUS_NOT_FOUND ? "cluster-key-file lacks the key that sealed it"
                                         : status_text(status));
        return STATUS_OK; /* the others are good */
    }
    struct signing_key *to = &s->key[s->reply.n_keys];
    weir__signing_keys__key__init(&to->key);
    to->key.id = row->id;
    to->key.principal = row->name;
    status = add_days(s, to, bytes_of(secret, size));
    secret_wipe(secret, sizeof(secret));
    if (status == STATUS_OK) {
        s->keys[s->reply.n_keys++] = &to->key;
    }
    return status;
}

static void add_token(uint32_t id, struct bytes sealed, void *context)
{
    struct signing *s = context;
    if (s->reply.n_tokens == SECRET_RING_MAX) {
        return; /* older ones have sealed nothing that still lives */
    }
    struct signing_token *to = &s->token[s->reply.n_tokens];
    size_t size = 0;
    if (secret_open(s->c->options.secrets, PURPOSE_TOKEN_KEY, "", sealed, to->bytes, &size) !=
        STATUS_OK) {
        trace(TRACE_ERROR, "keys", "token key %u cannot be opened with cluster-key-file", id);
        return;
    }
    weir__signing_keys__token__init(&to->token);
    to->token.id = id;
    to->token.key = (ProtobufCBinaryData){.data = to->bytes, .len = size};
    s->tokens[s->reply.n_tokens++] = &to->token;
}

static enum status derive_all(struct signing *s)
{
    enum status status = load_keys(s->c, &s->listing);
    if (status != STATUS_OK) {
        return status;
    }
    s->key = calloc(s->listing.count + 1, sizeof(*s->key));
    s->keys = calloc(s->listing.count + 1, sizeof(*s->keys));
    if (s->key == NULL || s->keys == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < s->listing.count && status == STATUS_OK; i++) {
        status = add_key(s, &s->listing.row[i]);
    }
    db_token_key_each(s->c->db, add_token, s);
    s->reply.version = watch_settings(s->c->watch)->keys_version;
    s->reply.keys = s->keys;
    s->reply.tokens = s->tokens;
    return status == STATUS_OK ? role_verifiers_make(s->c, &s->roles, &s->reply) : status;
}

void handle_signing_keys(struct controller *c, struct session_call *call, Weir__GetSigningKeys *in)
{
    if (has_cluster_key(c, call)) {
        AUTO(signing_release) struct signing signing = {.c = c, .in = in};
        weir__signing_keys__init(&signing.reply);
        want_services(&signing, in->more_services, in->n_more_services);
        want_services(&signing, in->later_services, in->n_later_services);
        const char *wrong = what_is_wrong(c, in);
        enum status status = wrong != NULL ? STATUS_INVALID : derive_all(&signing);
        if (status == STATUS_OK) {
            reply_message(call, &signing.reply.base);
        } else {
            session_reply_error(call, status, NULL, "%s",
                                wrong != NULL ? wrong : status_text(status));
        }
    }
}
