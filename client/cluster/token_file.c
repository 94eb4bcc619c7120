#include "client/cluster/token_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/backoff.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/text_file.h"
#include "base/url.h"
#include "client/cluster/internal.h"
#include "proto/net/act_as.h"
#include "proto/schema/rights.pb-c.h"

enum {
    LIFE_MS = 60 * 60 * 1000, /* which every role allows */
    LOOK_MS = 5000,           /* at the wall clock, which also runs while the machine sleeps */
    ATTEMPT_MS = 3000,
    RETRY_MAX_MS = 1000,
    REFUSED_MIN_MS = 1000,
    REFUSED_MAX_MS = 30 * 1000,
    ANSWER_DEPTH = 4,
};

struct token_file {
    struct cluster *cluster;
    char *path, *role_arn, *session_name;

    struct net_timer timer;  /* of the next look, or of the attempt's end */
    struct session *session; /* of the attempt */
    struct session_request request;
    struct error outcome; /* of the attempt */
    size_t peer;
    struct endpoint active; /* as the last controller has named it; port 0: none */
    uint32_t failures;      /* in a row */

    bool has_credentials, is_rejected;
    uint64_t got_ms, got_unix_ms;
    struct error refusal;
};

enum status token_file_write_form(const char *role_arn, const char *session_name, const char *token,
                                  uint32_t duration_s, struct buf *out)
{
    char seconds[16];
    (void)snprintf(seconds, sizeof(seconds), "%.0u", duration_s);
    const char *const fields[][2] = {{"RoleArn=", role_arn},
                                     {"&RoleSessionName=", session_name},
                                     {"&DurationSeconds=", seconds},
                                     {"&WebIdentityToken=", token}};
    enum status status = STATUS_OK;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]) && status == STATUS_OK; i++) {
        status = buf_append(out, fields[i][0], strlen(fields[i][0]));
        if (status == STATUS_OK && fields[i][1] != NULL) {
            status = url_encode(bytes_of_string(fields[i][1]), false, out);
        }
    }
    return status;
}

/* UINT64_MAX: there are no credentials. */
static uint64_t age_ms(const struct token_file *w)
{
    uint64_t unix_ms = clock_unix_ms();
    return !w->has_credentials ? UINT64_MAX
                               : max_u64(net_now_ms(w->cluster->loop) - w->got_ms,
                                         unix_ms > w->got_unix_ms ? unix_ms - w->got_unix_ms : 0);
}

bool token_file_is_awaited(const struct cluster *cluster)
{
    return cluster->token_file != NULL && age_ms(cluster->token_file) >= LIFE_MS;
}

const char *token_file_refusal(const struct cluster *cluster)
{
    return token_file_is_awaited(cluster) && cluster->token_file->refusal.status != STATUS_OK
               ? cluster->token_file->refusal.text
               : NULL;
}

void token_file_note_rejection(struct cluster *cluster)
{
    if (cluster->token_file != NULL) {
        cluster->token_file->is_rejected = true;
    }
}

/* ---- one attempt: a session with one call. Its outcome is DENIED if waiting will not help. ---- */

static const char *member_text(struct arena *arena, const struct node *of, const char *name)
{
    const struct node *member = node_get(of, name);
    const uint8_t *text = member == NULL ? NULL : arena_copy(arena, member->text).data;
    return text == NULL ? "" : (const char *)text;
}

static enum status take_answer(struct token_file *w, const Weir__RightsAnswer *answer)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct node *root = NULL;
    if (answer == NULL || node_parse(&arena, bytes_of(answer->body.data, answer->body.len),
                                     ANSWER_DEPTH, &root, &w->outcome) != STATUS_OK) {
        return error_set(&w->outcome, STATUS_CORRUPT, "the controller's answer is malformed");
    }
    const char *code = member_text(&arena, root, "Code");
    if (answer->status != 200) {
        bool may_pass = answer->status >= 500 || strcmp(code, "IDPCommunicationError") == 0;
        return error_set(&w->outcome, may_pass ? STATUS_IO : STATUS_DENIED, "%s: %s", code,
                         member_text(&arena, root, "Message"));
    }
    const struct node *given = node_get(root, "Credentials");
    const struct net_credentials credentials = {member_text(&arena, given, "AccessKeyId"),
                                                member_text(&arena, given, "SecretAccessKey"),
                                                member_text(&arena, given, "SessionToken"), ""};
    w->outcome.status = STATUS_OK;
    return arena.failed ? error_set(&w->outcome, STATUS_NO_MEMORY, "out of memory")
                        : net_tls_renew(w->cluster->tls, &credentials, &w->outcome);
}

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct token_file *w = CONTAINER_OF(request, struct token_file, request);
    if (reply->status == STATUS_OK) {
        Weir__RightsAnswer *answer =
            weir__rights_answer__unpack(NULL, reply->body.size, reply->body.data);
        status_ignore(take_answer(w, answer), "it is the outcome");
        weir__rights_answer__free_unpacked(answer, NULL);
    } else {
        struct endpoint named[BOOTSTRAP_MAX];
        struct error unused;
        size_t count;
        if (reply->status == STATUS_NOT_ACTIVE &&
            bootstrap_parse(reply->hint, named, &count, &unused) == STATUS_OK) {
            w->active = named[0];
        }
        w->outcome = reply->error;
    }
    session_close(w->session, STATUS_CLOSING, "the token has been answered");
}

static void on_opened(struct session *session)
{
    struct token_file *w = session_data(session);
    AUTO(text_file_free) char *token = text_file_read(w->path, &w->outcome);
    AUTO(buf_release) struct buf form = {0};
    Weir__WebIdentity body = WEIR__WEB_IDENTITY__INIT;
    if (token == NULL) {
        w->outcome.status = STATUS_DENIED;
    } else if (strlen(token) > SESSION_GUEST_FRAME_MAX / 2) {
        (void)error_set(&w->outcome, STATUS_DENIED, "%s is too long for a token", w->path);
    } else if (token_file_write_form(w->role_arn, w->session_name, token, 0, &form) == STATUS_OK) {
        body.form = (ProtobufCBinaryData){.data = form.data, .len = form.size};
        if (session_call(session, RPC_WEB_IDENTITY, (struct session_payload){.body = &body.base}, 0,
                         &w->request, on_reply) == STATUS_OK) {
            return;
        }
    }
    session_close(session, STATUS_UNAVAILABLE, "the token cannot be sent");
}

static void look(struct net_timer *timer);

static void look_in(struct token_file *w, uint64_t ms)
{
    struct net_loop *loop = w->cluster->loop;
    status_ignore(net_timer_start(loop, &w->timer, net_now_ms(loop) + ms, look),
                  "out of memory: calls then end by their deadlines");
}

static void note_failure(struct token_file *w)
{
    struct cluster *cluster = w->cluster;
    enum status status = w->outcome.status;
    bool is_refusal = status == STATUS_DENIED || status == STATUS_UNSUPPORTED;
    bool is_routine = status == STATUS_NOT_ACTIVE || status == STATUS_BUSY;
    struct error why;
    (void)error_set(&why, STATUS_DENIED, "no role for the web identity token: %s", w->outcome.text);
    client_log(is_refusal || (w->failures == 0 && !is_routine) ? TRACE_WARNING : TRACE_DEBUG,
               "credentials", "%s", why.text);
    if (token_file_is_awaited(cluster) && (!is_routine || cluster->trouble.text[0] == '\0')) {
        cluster->trouble = why;
    }
    if (is_refusal) {
        w->refusal = why;
    }
    w->peer = controller_next(cluster, w->peer);
    look_in(w, backoff_jittered_ms(&cluster->rng, is_refusal ? REFUSED_MIN_MS : CALL_BACKOFF_MIN_MS,
                                   is_refusal ? REFUSED_MAX_MS : RETRY_MAX_MS,
                                   w->failures++ / (2 * (uint32_t)cluster->peer_count)));
}

static void on_closed(struct session *session, const struct error *why)
{
    struct token_file *w = session_data(session);
    struct cluster *cluster = w->cluster;
    w->session = NULL;
    if (cluster->closing) {
        return;
    }
    if (w->outcome.status == STATUS_OK) {
        w->has_credentials = true;
        w->is_rejected = false;
        w->got_ms = net_now_ms(cluster->loop);
        w->got_unix_ms = clock_unix_ms();
        w->failures = 0;
        w->refusal.status = STATUS_OK;
        client_log(TRACE_INFO, "credentials", "assumed the role %s", w->role_arn);
        look_in(w, LOOK_MS);
    } else {
        w->outcome = w->outcome.status == STATUS_MORE ? *why : w->outcome;
        note_failure(w);
    }
    controllers_on_credentials(cluster);
}

static void look(struct net_timer *timer)
{
    static const struct session_handlers handlers = {.opened = on_opened, .closed = on_closed};
    struct token_file *w = CONTAINER_OF(timer, struct token_file, timer);
    struct cluster *cluster = w->cluster;
    if (w->session != NULL) {
        session_close(w->session, STATUS_TIMEOUT, "a controller does not answer");
        return;
    }
    if (age_ms(w) < LIFE_MS / 2 && !w->is_rejected) {
        look_in(w, LOOK_MS);
        return;
    }
    const struct session_options options = {.loop = cluster->loop,
                                            .tls = cluster->tls,
                                            .handlers = &handlers,
                                            .data = w,
                                            .is_guest = true};
    const struct endpoint to = w->active.port != 0 ? w->active : cluster->peers[w->peer]->endpoint;
    w->active.port = 0;
    w->outcome.status = STATUS_MORE;
    w->session = session_dial(&options, to.host, to.port, RPC_ROLE_CONTROLLER, 0);
    look_in(w, ATTEMPT_MS);
}

/* ---- opening and closing ---- */

bool token_file_open(struct cluster *cluster, const struct token_file_options *options)
{
    char name[32];
    struct token_file *w = calloc(1, sizeof(*w));
    if (w == NULL) {
        return false;
    }
    (void)snprintf(name, sizeof(name), "weir-%" PRIu64, clock_unix_ms() / 1000);
    cluster->token_file = w;
    w->cluster = cluster;
    w->path = strdup(options->path);
    w->role_arn = strdup(options->role_arn);
    w->session_name = strdup(options->session_name != NULL ? options->session_name : name);
    w->peer = rng_below(&cluster->rng, cluster->peer_count);
    return w->path != NULL && w->role_arn != NULL && w->session_name != NULL;
}

void token_file_start(struct cluster *cluster)
{
    if (cluster->token_file != NULL) {
        look_in(cluster->token_file, 0);
    }
}

void token_file_close(struct cluster *cluster)
{
    struct token_file *w = cluster->token_file;
    if (w != NULL) {
        net_timer_stop(cluster->loop, &w->timer);
        if (w->session != NULL) {
            session_close(w->session, STATUS_CLOSING, "the client is closing");
        }
    }
}

void token_file_free(struct cluster *cluster)
{
    struct token_file *w = cluster->token_file;
    if (w != NULL) {
        free(w->path);
        free(w->role_arn);
        free(w->session_name);
        free(w);
    }
}
