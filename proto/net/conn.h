/* A TLS connection as a stream of plaintext each way: no frames, no identities. With tls == NULL
 * the bytes travel as they are; such a connection is established from its start, without the event.
 *
 * Outwards: plaintext gathers in `tx` until the turn ends, is then encrypted into as few records as
 * possible, and leaves in one write. Large pieces go past `tx`, straight into the encryption. What
 * the kernel does not take waits in `out`.
 *
 * Inwards: OpenSSL decrypts into `rx`, where the reader parses it in place; a frame is always
 * contiguous there.
 *
 * No call of this interface calls an event; events come from the loop. The one exception is
 * `failed`, which must only take note and start closing. */
#pragma once

#include <uv.h>

#include "proto/net/connector.h"
#include "proto/net/loop.h"
#include "proto/net/relayed.h"
#include "proto/net/tls.h"

enum {
    CONN_ADDRESS_BYTES = HOST_BYTES + 8,
    CONN_SOURCE_BYTES = 46,
    CONN_BULK_BYTES = 16 * 1024, /* less takes no time worth mentioning on any link */
    /* For the handshake of one who comes: a client that opens thousands of connections at once
     * needs its time, and strangers keep nobody out (admission.h). */
    CONN_HANDSHAKE_MS = 50 * 1000
};

struct conn;

struct conn_events {
    /* Only for those with is_relayed: takes the header off conn->in with conn_take_header(). False:
     * there is nothing to go on with. */
    bool (*relayed)(struct conn *conn);
    /* May be NULL. conn->in has the first bytes for an accepted handshake. True: it has ended the
     * connection instead. */
    bool (*refuses)(struct conn *conn);
    void (*established)(struct conn *conn); /* the handshake is over */
    /* New bytes in rx [begin, end). The reader advances `begin` over what it has taken and sets
     * rx_wanted to the bytes that it needs to see together before it can go on. */
    void (*received)(struct conn *conn);
    void (*drained)(struct conn *conn); /* the kernel took some of what was queued */
    void (*failed)(struct conn *conn, enum status status, const char *why);
    void (*closed)(struct conn *conn); /* the last event; the memory may go */
};

struct conn {
    struct net_loop *loop;
    struct net_tls *tls;
    const struct conn_events *events;
    bool is_dialer, is_connected, is_established, is_closing, is_lingering, is_paused;
    bool is_counted; /* among the connections of its loop in a pool */
    bool is_relayed; /* a PROXY header (relayed.h) comes first, before any TLS */
    enum net_failure failure;

    uv_tcp_t tcp;
    struct connector *connector; /* of a dialler, until it has a socket */
    struct connector_choice choice;
    char address[CONN_ADDRESS_BYTES]; /* of the other side, for people */
    char source[CONN_SOURCE_BYTES];   /* accepted: the same without its port */

    /* An accepted connection's handshake, while it waits for its turn (handshakes.h). */
    struct list handshake;
    struct buf held;    /* what it has to read then; nothing more is read meanwhile */
    bool is_from_known; /* from an address that has shown somebody good lately */
    uint64_t waits_since_ms, waited_ms;

    SSL *ssl;
    uint32_t reloads; /* of `tls`, when its CAs last verified the peer */
    struct bytes in;  /* ciphertext of the current read that OpenSSL has not seen */
    struct chunk *rx;
    size_t rx_wanted;
    bool is_in_record;             /* part of a TLS record has arrived */
    uint64_t partial_ms;           /* when the last read left something incomplete; 0: it did not */
    uint64_t receiving_ms;         /* the sum of the times from such reads to the next */
    uint8_t full_reads, doublings; /* of the current burst (conn_read.c) */
    bool is_paced;                 /* a large request needs a turn with room */
    bool has_turn;                 /* it got one, and nothing was sent since */
    struct net_turn turn;

    struct chunk *tx;
    struct list out; /* chunks of ciphertext */
    size_t out_bytes;
    size_t unasked_bytes; /* of it, at most: what OpenSSL has answered by itself */
    uint64_t taken;       /* bytes of ciphertext that have left, or may have */
    uint64_t key_bytes;   /* plaintext written under the current key */
    uv_write_t write;
    size_t writing_bytes; /* of `out`, in a uv_write; 0 = none is under way */
    struct net_turn flush;
};

/* dial.c: the two ways to begin. Failures are told by `failed`. */
void conn_dial(struct conn *conn, struct net_loop *loop, struct net_tls *tls,
               const struct conn_events *events, const char *host, uint16_t port);
void conn_accept(struct conn *conn, struct net_loop *loop, struct net_tls *tls,
                 const struct conn_events *events, int fd);
/* Gives a connection that has no socket the accepted `fd`, on conn->loop. False: it has failed. */
bool conn_attach(struct conn *conn, int fd);
/* Takes a PROXY header, as it comes: then the address is the client's, and is_relayed is false.
 * False: more has to come, or it has failed. `endpoint` may stay empty. */
bool conn_take_header(struct conn *conn, char endpoint[DOOR_NAME_BYTES]);
/* The address on this machine that it has reached, written like `source`. False: it is gone. */
bool conn_name_here(const struct conn *conn, char out[CONN_SOURCE_BYTES]);
/* For handshakes.c: takes what is in conn->in; and reads again. */
void conn_step(struct conn *conn);
void conn_read_on(struct conn *conn);
/* How long its handshake has waited for its turn since this was last asked: so much longer it may
 * take. */
uint64_t conn_take_waited_ms(struct conn *conn);

/* For dial.c: the socket is connected; the handshake begins. */
void conn_start(struct conn *conn);
void conn_init(struct conn *conn, struct net_loop *loop, struct net_tls *tls,
               const struct conn_events *events, bool is_dialer);
void conn_fail(struct conn *conn, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for an error of SSL_get_error(). */
void conn_tls_failed(struct conn *conn, int ssl_error);

/* Contiguous room for `size` bytes of plaintext, at most CHUNK_BYTES; conn_commit() sends them.
 * NULL when out of memory. */
uint8_t *conn_reserve(struct conn *conn, size_t size);
void conn_commit(struct conn *conn, size_t size);

/* Plaintext of any size, copied or encrypted before it returns. */
void conn_send(struct conn *conn, struct bytes bytes);

/* Sends these bytes past TLS, whose handshake has not begun, then as conn_linger(). */
void conn_refuse(struct conn *conn, struct bytes answer);

size_t conn_queued(const struct conn *conn);

/* Where in the stream of ciphertext the next plaintext will begin, at the earliest. */
uint64_t conn_position(const struct conn *conn);

/* progress.c. After each read. */
void conn_note_read(struct conn *conn);
/* Whether the other machine lacks bytes before `position`, and has taken some within so long. */
bool conn_is_sending(const struct conn *conn, uint64_t position, uint32_t within_ms);

/* For one of few that are always busy: OpenSSL keeps its 34 KiB, and does not allocate them for each
 * record. */
void conn_keep_buffers(struct conn *conn);

void conn_pause(struct conn *conn); /* stops reading */
void conn_resume(struct conn *conn);

/* `closed` follows. conn_linger() first sends what is queued and waits for the other side to close
 * (the caller has a deadline and then calls conn_close()), because a close while bytes are still
 * arriving would discard at the other side what it has not read. */
void conn_close(struct conn *conn);
void conn_linger(struct conn *conn);
void conn_release(struct conn *conn);
