/* Who is on the other side: its certificate, then its HELLO. The dialler calls, the listener
 * verifies and answers with its own; each refuses with a reason that the other can read. */
#include <stdio.h>
#include <string.h>

#include <netinet/tcp.h>

#include "base/check.h"
#include "proto/net/session.h"
#include "proto/schema/command_version.h"
#include "proto/schema/common.pb-c.h"

/* A dialler without a certificate takes the cluster of the server's. */
static const uint8_t *own_cluster(const struct session *session)
{
    const struct rpc_identity *own = net_tls_identity(session->options.tls);
    return own->name[0] == '\0' ? session->peer.cluster : own->cluster;
}

static bool same_cluster(const struct session *session, const uint8_t *cluster)
{
    return memcmp(own_cluster(session), cluster, CLUSTER_ID_BYTES) == 0;
}

/* The certificate of the other side, whose chain OpenSSL has verified. */
static enum status check_certificate(struct session *session, struct error *error)
{
    TLS_GUARD;
    X509 *certificate = SSL_get1_peer_certificate(session->conn.ssl);
    if (certificate == NULL) {
        return error_set(error, STATUS_DENIED, "it showed no certificate");
    }
    struct rpc_identity peer;
    struct error why;
    enum status status = tls_identity_of(certificate, &peer, &why);
    if (status == STATUS_OK) {
        status = tls_describe(certificate, &peer, &session->certificate, &why);
    }
    X509_free(certificate);
    if (status != STATUS_OK) {
        return error_set(error, STATUS_WRONG_IDENTITY, "%s", why.text);
    }
    session->peer = peer;
    if (!same_cluster(session, peer.cluster)) {
        return error_set(error, STATUS_WRONG_CLUSTER,
                         "its certificate is of another cluster than ours");
    }
    bool is_wanted =
        session->want_role == 0 ||
        (peer.role == session->want_role && (session->want_id == 0 || peer.id == session->want_id));
    if (!is_wanted) {
        bool any = session->want_id == 0;
        return error_set(error, STATUS_WRONG_IDENTITY, "we expected %s%s%s%.0u there",
                         any ? "a " : "", rpc_role_name(session->want_role), any ? "" : "-",
                         session->want_id);
    }
    return STATUS_OK;
}

/* Workers tell only their release, such as "weir 1.2.0". Clients of every release are served. */
static bool is_too_old(enum rpc_role role, const Weir__Hello *hello)
{
    return role == RPC_ROLE_CONTROLLER || role == RPC_ROLE_BROKER
               ? hello->commands < OLDEST_PEER_COMMANDS
               : role == RPC_ROLE_WORKER && strverscmp(hello->software, "weir 1.3") < 0;
}

static enum status check_hello(const struct session *session, const Weir__Hello *hello,
                               struct error *error)
{
    if (hello->cluster.len != CLUSTER_ID_BYTES || !same_cluster(session, hello->cluster.data)) {
        return error_set(error, STATUS_WRONG_CLUSTER, "its HELLO is of another cluster than ours");
    }
    if (strcmp(hello->name, session->peer.name) != 0) {
        return error_set(error, STATUS_WRONG_IDENTITY,
                         "its HELLO says \"%.63s\", its certificate \"%s\"", hello->name,
                         session->peer.name);
    }
    if (is_too_old(session->peer.role, hello)) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "%.40s runs %.20s, which cannot work with " WEIR_SOFTWARE
                         ": stop the whole "
                         "cluster and start it with " WEIR_SOFTWARE ", or roll it to 1.3 first",
                         hello->name, hello->software);
    }
    /* The newest that both know counts. A release speaks its own and the one before, so that the
     * processes of a cluster may be upgraded one after another. */
    if (hello->protocol_min > PROTOCOL_VERSION || hello->protocol_max < PROTOCOL_VERSION_MIN) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "it is %.40s and speaks protocol versions %u to %u, we speak %d to %d: "
                         "upgrade by one release at a time",
                         hello->software, hello->protocol_min, hello->protocol_max,
                         PROTOCOL_VERSION_MIN, PROTOCOL_VERSION);
    }
    return STATUS_OK;
}

static void keep_hello(struct session *session, Weir__Hello *hello)
{
    if (session->peer.role == RPC_ROLE_CONTROLLER && session->standing == NULL) {
        session->standing = hello->standing;
        hello->standing = NULL;
    }
    session->takes_put_many = session->peer.role == RPC_ROLE_BROKER &&
                              net_tls_identity(session->options.tls)->role == RPC_ROLE_BROKER;
    session->peer.boot = hello->boot;
    session->peer.process = hello->process;
    session->protocol =
        hello->protocol_max < PROTOCOL_VERSION ? hello->protocol_max : PROTOCOL_VERSION;
    session->commands = hello->commands;
    (void)snprintf(session->software, sizeof(session->software), "%s", hello->software);
    if (!session->conn.is_dialer) {
        session->options.disk_gen = hello->disk_gen;
    }
}

uint32_t session_disk_gen(const struct session *session)
{
    return session->options.disk_gen;
}

bool session_is_guest(const struct session *session)
{
    return session->options.is_guest;
}

const char *session_software(const struct session *session)
{
    return session->software;
}

uint32_t session_protocol(const struct session *session)
{
    return session->protocol;
}

uint32_t session_commands(const struct session *session)
{
    return session->commands;
}

const Weir__Standing *session_standing(const struct session *session)
{
    return session->standing;
}

/* What a HELLO of ours points to: protobuf-c has no const. */
struct hello_fields {
    uint8_t cluster[CLUSTER_ID_BYTES];
    char name[NODE_NAME_BYTES];
    char software[SOFTWARE_BYTES];
};

static void fill_hello(struct session *session, struct hello_fields *fields, Weir__Hello *out)
{
    const struct rpc_identity *own = net_tls_identity(session->options.tls);
    memcpy(fields->cluster, own_cluster(session), CLUSTER_ID_BYTES);
    memcpy(fields->name, own->name, NODE_NAME_BYTES);
    (void)snprintf(fields->software, SOFTWARE_BYTES, "%s", WEIR_SOFTWARE);
    weir__hello__init(out);
    out->cluster.data = fields->cluster;
    out->cluster.len = CLUSTER_ID_BYTES;
    out->name = fields->name;
    out->boot = session->options.boot;
    out->process = session->options.loop->process;
    out->protocol_min = PROTOCOL_VERSION_MIN;
    out->protocol_max = PROTOCOL_VERSION;
    out->software = fields->software;
    out->put_many = own->role == RPC_ROLE_BROKER; /* for release 1.3 */
    out->commands =
        own->role == RPC_ROLE_CONTROLLER || own->role == RPC_ROLE_BROKER ? FORMAT_COMMAND : 0;
    if (session->options.handlers->standing != NULL) {
        out->standing = session->options.handlers->standing(session);
    }
}

/* Only brokers send pings, and unacknowledged data keeps TCP's keepalive from running. A link that a
 * firewall has forgotten, or whose peer has vanished, would stay open for many minutes: a client would
 * retry over it, and a controller would take its successor for a duplicate. */
static void limit_silence(struct session *session)
{
    enum { RAFT_SILENCE_MS = 10000, CLIENT_SILENCE_MS = 20000 };
    enum rpc_role role = net_tls_identity(session->options.tls)->role;
    if (role != RPC_ROLE_BROKER) {
        session_limit_silence(session,
                              role == RPC_ROLE_CONTROLLER ? RAFT_SILENCE_MS : CLIENT_SILENCE_MS);
    }
}

void session_limit_silence(struct session *session, uint32_t silence_ms)
{
    uv_os_fd_t fd;
    if (uv_fileno((uv_handle_t *)&session->conn.tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof(silence_ms));
    }
}

void session_opened(struct session *session)
{
    if (session->listener != NULL && listener_send_home(session->listener, session)) {
        return;
    }
    session->state = SESSION_OPEN;
    if (!session->options.is_guest) { /* a guest's ends by the deadline of its opening */
        net_timer_stop(session->options.loop, &session->deadline);
    }
    peer_schedule_check(session);
    if (session_peer(session)->role == RPC_ROLE_BROKER &&
        net_tls_identity(session->options.tls)->role == RPC_ROLE_BROKER) {
        conn_keep_buffers(&session->conn);
    }
    if (session->link != NULL || session->conn.is_dialer) {
        limit_silence(session);
    }
    if (session->link != NULL) {
        link_session_opened(session->link, session);
    }
    if (session->options.handlers->opened != NULL) {
        session->options.handlers->opened(session);
    }
}

/* ---- the dialler's side ---- */

static void refuse_other(struct session *session, const struct error *why)
{
    char label[SESSION_LABEL_BYTES];
    session_label(session, label);
    session_refuse(session, why->status, "%.160s: %s", label, why->text);
}

static void on_hello_reply(struct session_request *request, const struct session_reply *reply)
{
    struct session *session = request->session;
    if (session->state != SESSION_HELLO) {
        return;
    }
    if (reply->status != STATUS_OK) {
        session_refuse(session, reply->status, "%s refuses us: %s", session->conn.address,
                       reply->error.text);
        return;
    }
    struct error why;
    Weir__Hello *hello = weir__hello__unpack(NULL, reply->body.size, reply->body.data);
    if (hello == NULL) {
        (void)error_set(&why, STATUS_CORRUPT, "its HELLO cannot be decoded");
        refuse_other(session, &why);
        return;
    }
    enum status status = check_hello(session, hello, &why);
    keep_hello(session, hello);
    if (status != STATUS_OK) {
        refuse_other(session, &why);
    } else if (!session->options.is_guest && net_tls_has_credentials(session->options.tls)) {
        act_as_send(session, hello->region, hello->date);
    } else {
        session_opened(session);
    }
    weir__hello__free_unpacked(hello, NULL);
}

static void say_hello(struct session *session)
{
    struct hello_fields fields;
    Weir__Hello hello;
    fill_hello(session, &fields, &hello);
    hello.is_guest = session->options.is_guest;
    hello.acts_as = !hello.is_guest && net_tls_has_credentials(session->options.tls);
    hello.disk_gen = session->options.disk_gen;
    enum status status =
        session_put_call(session, RPC_HELLO, (struct session_payload){.body = &hello.base}, 0,
                         &session->hello, on_hello_reply);
    if (status != STATUS_OK) {
        session_close(session, status, "out of memory for the HELLO");
    }
}

void session_established(struct conn *conn)
{
    struct session *session = CONTAINER_OF(conn, struct session, conn);
    session->state = SESSION_HELLO;
    struct error why;
    /* A listener has no reply to give its reason in before the HELLO has come. */
    if (conn->is_dialer) {
        if (check_certificate(session, &why) != STATUS_OK) {
            refuse_other(session, &why);
            return;
        }
        say_hello(session);
    }
}

/* ---- the listener's side ---- */

static enum status verify_hello(struct session *session, struct bytes body, struct error *why)
{
    bool has_certificate = SSL_get0_peer_certificate(session->conn.ssl) != NULL;
    session->peer.role = RPC_ROLE_USER;
    memcpy(session->peer.cluster, net_tls_identity(session->options.tls)->cluster,
           CLUSTER_ID_BYTES);
    enum status status = has_certificate ? check_certificate(session, why) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    if (peer_admit(session, why) != STATUS_OK) {
        return why->status;
    }
    if (rpc_method_check(RPC_HELLO, RPC_CALL, session->peer.role,
                         net_tls_identity(session->options.tls)->role) != STATUS_OK) {
        return error_set(why, STATUS_DENIED, "a %s may not connect here",
                         rpc_role_name(session->peer.role));
    }
    Weir__Hello *hello = weir__hello__unpack(NULL, body.size, body.data);
    if (hello == NULL) {
        return error_set(why, STATUS_CORRUPT, "its HELLO cannot be decoded");
    }
    status = check_hello(session, hello, why);
    keep_hello(session, hello);
    bool needs_key = hello->acts_as || !has_certificate;
    session->options.is_guest = hello->is_guest && !hello->acts_as && !has_certificate &&
                                net_tls_identity(session->options.tls)->role == RPC_ROLE_CONTROLLER;
    weir__hello__free_unpacked(hello, NULL);
    if (session->options.is_guest) {
        return status; /* it is not admitted, so it gives way to those who are */
    }
    if (status == STATUS_OK && needs_key) {
        return act_as_expect(session, why);
    }
    return status == STATUS_OK && session->listener != NULL
               ? listener_admit(session->listener, session, why)
               : status;
}

void session_on_hello(struct session *session, const struct frame_header *h, struct bytes body)
{
    struct error why;
    enum status status = verify_hello(session, body, &why);
    if (status != STATUS_OK) {
        session_put_error(session, h->call, RPC_HELLO, status, NULL, why.text);
        refuse_other(session, &why);
        return;
    }
    struct hello_fields fields;
    Weir__Hello hello;
    fill_hello(session, &fields, &hello);
    hello.region = session->acting.scope.region;
    hello.date = session->acting.scope.date;
    struct frame_header reply = {.kind = FRAME_REPLY, .call = h->call, .method = RPC_HELLO};
    status = session_put_frame(session, &reply, (struct session_payload){.body = &hello.base});
    if (status != STATUS_OK) {
        session_close(session, status, "out of memory for the HELLO");
    } else if (!session->acting.is_expected) {
        session_opened(session);
    }
}
