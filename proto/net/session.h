/* The parts of a session that its files share: session.c (life, calls of ours), dispatch.c (what
 * comes in), hello.c (who is who); and for listener.c and link.c. */
#pragma once

#include "base/formats.h"
#include "proto/net/act_as.h"
#include "proto/net/conn.h"
#include "proto/net/gate.h"
#include "proto/net/pool.h"
#include "proto/net/put_many.h"
#include "proto/rpc/calls.h"
#include "proto/wire/frame.h"

enum {
    PROTOCOL_VERSION = FORMAT_PROTOCOL,     /* of the messages that this build prefers */
    PROTOCOL_VERSION_MIN = OLDEST_PROTOCOL, /* the oldest release speaks it */
    SOFTWARE_BYTES = 64,
    OPENING_MS = 10000,           /* a dialler's: connect, handshake and HELLO together */
    LINGER_MS = 1000,             /* for the other side to read why it was refused */
    HELLO_FRAME_MAX = 4096,       /* before we know who they are */
    REPLIES_QUEUE_MAX_FACTOR = 4, /* of SESSION_QUEUE_MAX: then a reader of no reply is cut off */
};

enum session_state {
    SESSION_CONNECTING, /* until the handshake is over */
    SESSION_HELLO,      /* and ACT_AS */
    SESSION_MOVING,     /* to another loop, where it opens */
    SESSION_OPEN,
    SESSION_CLOSING,
};

/* Of an accepted session with an access key. */
struct acting {
    bool is_expected;          /* its HELLO has announced ACT_AS */
    struct session_user *user; /* owned; verified if the session is open */
    struct session_key_scope scope;
    uint64_t looked_ms, revoked_ms; /* when the key was last looked up, and first found gone */
};

struct session {
    struct conn conn;
    struct session_options options;
    enum session_state state;
    struct rpc_identity peer;
    struct certificate certificate; /* the peer's */
    bool came_revoked;              /* that was revoked before its HELLO */
    struct acting acting;
    char software[SOFTWARE_BYTES];   /* of its HELLO */
    uint32_t protocol;               /* both speak it */
    uint32_t commands;               /* of a controller's HELLO */
    struct Weir__Standing *standing; /* ditto; owned, or NULL */
    enum rpc_role want_role;         /* of a dialler */
    uint32_t want_id;
    bool has_signed;           /* a dialler has sent ACT_AS ... */
    uint32_t renewals;         /* ... when net_tls_renewals() was this */
    struct net_timer deadline; /* of the opening, of checking its peer, of lingering */
    struct error why;

    struct rpc_calls calls;          /* of session_request */
    uint64_t called_id, answered_id; /* the highest of each */
    struct list cancelled;           /* of session_request, to be told */
    struct net_turn tell_cancelled;
    struct session_request hello;
    bool takes_put_many; /* both sides are brokers */
    struct put_queue puts;

    struct list incoming; /* of struct incoming, until the last reply */
    uint32_t incoming_count;
    bool is_busy;         /* BUSY was told, `writable` is due */
    bool has_given_token; /* of an accepted guest */

    struct net_listener *listener; /* or NULL */
    struct ticket ticket;          /* its place there */
    struct list listener_node;
    struct list unfinished_node; /* in the listener's, while a user's frame has come in part */
    size_t unfinished;           /* bytes of it */
    struct net_link *link;       /* or NULL */

    struct pipe_end *pipe;           /* NULL: it has a socket */
    char reached[CONN_SOURCE_BYTES]; /* of a pipe: conn_name_here() of the session it stands for */
    struct net_turn transition;      /* ends a pipe, or begins a move */
    struct {
        struct net_mail mail;
        struct session_home home;
        int fd;
    } move;
};

struct incoming {
    struct session_call call;
    struct list node; /* in session->incoming while call.session is set */
    uint64_t id, came_us;
};

/* Both are for listener.c and link.c; no callback from inside. NULL: out of memory. */
struct session *session_accept(const struct session_options *options, struct net_listener *listener,
                               int fd);
struct session *session_dial_for(const struct session_options *options, const char *host,
                                 uint16_t port, enum rpc_role role, uint32_t id,
                                 struct net_link *link);

/* As session_close(), but what is queued goes out first. */
void session_refuse(struct session *session, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* "broker-3 (127.0.0.1:7001)", or the address alone while the name is not known. */
enum { SESSION_LABEL_BYTES = CONN_ADDRESS_BYTES + NODE_NAME_BYTES + 4 };
void session_label(const struct session *session, char out[SESSION_LABEL_BYTES]);

/* Encodes and queues a frame; fills in h's sizes. TOO_LARGE, NO_MEMORY. */
NODISCARD enum status session_put_frame(struct session *session, struct frame_header *h,
                                        struct session_payload payload);

/* Registers a request and sends its call, in whatever state the session is. */
NODISCARD enum status session_put_call(struct session *session, enum rpc_method method,
                                       struct session_payload payload, uint32_t timeout_ms,
                                       struct session_request *request,
                                       void (*done)(struct session_request *request,
                                                    const struct session_reply *reply));
void session_put_error(struct session *session, uint64_t call, unsigned method, enum status status,
                       const char *hint, const char *text);

/* Hands a request its last reply. It must be out of the table. */
void session_finish(struct session *session, struct session_request *request, enum status status,
                    const char *text);
/* The same at the end of the turn. */
void session_fail_later(struct session_request *request, enum status status);

/* For pipe.c: a session without a connection, and its last callbacks, after which it is freed. */
struct session *session_alloc(const struct session_options *options);
void session_end(struct session *session);
/* The same payload, with its message packed into `room`, of FLAT_BYTES_MAX, if it is flat. */
struct session_payload session_payload_flatten(struct session_payload payload, uint8_t *room);
/* Returns the size. */
size_t session_pack_body(struct session_payload payload, uint8_t *out);

/* pipe.c */
NODISCARD enum status pipe_put_frame(struct session *session, const struct frame_header *h,
                                     struct session_payload payload);
size_t pipe_queued(const struct session *session);

/* move.c: in place of session_opened(), which follows on the other loop. */
void session_move(struct session *session, struct session_home home);

/* dispatch.c */
void session_dispatch(struct session *session, const struct frame_header *h, const uint8_t *bytes);
void session_received(struct conn *conn);
void session_end_incoming(struct session *session);
/* Ends the calls that wait for data. Changes that are under way get their true outcome. */
void session_deny_readers(struct session *session, const char *why);

/* act_as.c */
extern const char session_revoked_text[];
void act_as_send(struct session *session, const char *region, const char *date);
/* True: its credentials were renewed, and it is closing. */
bool act_as_close_outdated(struct session *session);
NODISCARD enum status act_as_expect(struct session *session, struct error *error);
void session_on_act_as(struct session *session, const struct frame_header *h, struct bytes body);
/* Looks its user's key up again, if keys have changed or it is time. */
void act_as_check(struct session *session);

/* peer_check.c */
/* At its HELLO. DENIED: its certificate is revoked. */
NODISCARD enum status peer_admit(struct session *session, struct error *error);
/* False: the call is denied, or the session is closing. */
bool peer_may_call(struct session *session, const struct frame_header *call);
/* Starts `deadline`, if the session is open. */
void peer_schedule_check(struct session *session);

/* hello.c */
void session_established(struct conn *conn);
void session_on_hello(struct session *session, const struct frame_header *h, struct bytes body);
void session_opened(struct session *session);

/* listener.c and link.c, told when the session has ended; it is freed afterwards. */
/* Whether there is room for somebody with this role. BUSY with a sentence. */
NODISCARD enum status listener_admit(struct net_listener *listener, struct session *session,
                                     struct error *error);
/* So many bytes of a frame have come, and not its end; another frame than the last time, or not. It
 * may close sessions, this one too. */
void listener_note_unfinished(struct net_listener *listener, struct session *session, size_t bytes,
                              bool is_another);
void listener_add(struct net_listener *listener, struct session *session);
void listener_remove(struct net_listener *listener, struct session *session);
/* True: the session belongs on another loop, and is on its way there. */
bool listener_send_home(struct net_listener *listener, struct session *session);
void link_session_opened(struct net_link *link, struct session *session);
void link_session_ended(struct net_link *link, struct session *session);
