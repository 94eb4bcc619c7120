/* A handle on a cluster: what all producers, readers and admin calls of a process share.
 *
 * It knows the cluster by watching a controller, connects to each broker that it needs,
 * and finds new leaders by itself. Two modes:
 *
 * - own thread (options.loop is NULL): the handle runs a thread; every function may be called from
 *   any thread. Callbacks come on the handle's thread and must not block; the blocking functions
 *   (those without `_async`) return WEIR_INVALID when called from there.
 * - the caller's loop (options.loop is set): everything, callbacks included, happens on the thread
 *   that runs the loop, and only that thread may call. There are no blocking functions: they return
 *   WEIR_INVALID.
 *
 * A callback never comes from inside the function that was given it.
 *
 * A program may exit with open handles. After fork(), a handle with its own thread still belongs to
 * the parent, with all that was opened on it: in the child, calls return WEIR_INVALID and closing
 * does nothing. The child may open new handles. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

struct uv_loop_s;
struct weir_client;

/* The version of the library that is running, such as "1.0.0". Static; any thread. */
const char *weir_version(void);

enum weir_log_level {
    WEIR_LOG_ERROR = 0,   /* records have failed; a renewed certificate cannot be used */
    WEIR_LOG_WARNING = 1, /* a connection was lost or cannot be made */
    WEIR_LOG_INFO = 2,    /* a connection was made; credentials were renewed */
    WEIR_LOG_DEBUG = 3,   /* every repeated attempt to connect */
};

/* `part` is a word such as "net" or "producer", and `text` one line; both are borrowed for the call.
 * Calls come on any thread, one at a time, and must not block or call the library. */
typedef void weir_log_fn(enum weir_log_level level, const char *part, const char *text,
                         void *context);

/* Sends the messages of all handles, up to `level`, to `log`; NULL discards them. Until it is called,
 * only errors about certificates are logged, to standard error. Any thread, at any time. When it
 * returns, the previous callback has finished. */
void weir_set_log(enum weir_log_level level, weir_log_fn *log, void *context);

/* All strings are borrowed until weir_client_open() returns. */
struct weir_options {
    const char *bootstrap;  /* controllers: "host:port,host:port"; any one that answers is enough */
    const char *ca_file;    /* PEM: the authority of the cluster */
    const char *cert_file;  /* PEM: our certificate */
    const char *key_file;   /* PEM: its key */
    struct uv_loop_s *loop; /* NULL: the handle runs its own thread */
};

/* Fills `out` from WEIR_BOOTSTRAP, WEIR_CA, WEIR_CERT and WEIR_KEY. The strings belong to the
 * environment. INVALID: one of them is not set; the text says which. The last two may both be
 * missing if the environment has an access key or a web identity token. */
WEIR_NODISCARD enum weir_status weir_options_from_env(struct weir_options *out,
                                                      struct weir_error *error);

/* Does not wait for the cluster: it is looked for in the background, and every call has its own
 * deadline for finding it.
 *
 * If WEIR_ACCESS_KEY_ID is set in the environment, this is weir_client_open_as() with it,
 * WEIR_SECRET_ACCESS_KEY, WEIR_SESSION_TOKEN, WEIR_SOURCE_ADDRESS and WEIR_BROKERS. Without that and
 * without a certificate, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN are used.
 * Without those too, the handle assumes the role AWS_ROLE_ARN with the token in
 * AWS_WEB_IDENTITY_TOKEN_FILE, as AWS_ROLE_SESSION_NAME if that is set. It reads the file again to
 * renew its credentials. While it has none because the token is refused, calls are DENIED.
 *
 * INVALID    a malformed bootstrap list; a file that cannot be read; a key that does not fit
 * IO         the process has too many open files
 * NO_MEMORY */
WEIR_NODISCARD enum weir_status weir_client_open(const struct weir_options *options,
                                                 struct weir_client **out,
                                                 struct weir_error *error);

/* Producers and readers must be closed before. Calls that still wait are answered CLOSING. Blocks
 * until every connection is closed; on a caller's loop it runs that loop for as long, so it must
 * not be called from one of its callbacks. NULL is fine. */
void weir_client_close(struct weir_client *client);

/* Receives the end of an asynchronous call: error->status is WEIR_OK when it succeeded. `error` is
 * borrowed for the call. */
typedef void weir_done_fn(const struct weir_error *error, void *context);

/* Names and positions of records. */
enum {
    WEIR_STREAM_NAME_BYTES = 129,
    WEIR_NODE_NAME_BYTES = 64,
    WEIR_ZONE_BYTES = 64,
    WEIR_HOST_BYTES = 256,
    WEIR_SHARD_ID_BYTES = 24,        /* "shardId-000000000000" */
    WEIR_SEQUENCE_NUMBER_BYTES = 64, /* 56 digits today */
    WEIR_HASH_KEY_BYTES = 40,        /* 39 digits and the zero */
    WEIR_REPLICAS_MAX = 6,           /* three, and three more while replicas move */
};

/* Where a record is. Numbers, so that nobody pays for text that is not wanted. */
struct weir_position {
    uint64_t shard_created_s; /* Unix seconds: part of the shard's sequence numbers */
    uint32_t shard;           /* number */
    uint32_t generation;      /* recovery generation */
    uint64_t offset;
    uint64_t arrival_ms; /* Unix milliseconds: when the leader took it */
};

/* The sequence number in decimal, as Kinesis prints it: compare them as integers. */
void weir_sequence_number(const struct weir_position *position,
                          char out[WEIR_SEQUENCE_NUMBER_BYTES]);

/* The other way: shard_created_s, shard, generation and offset; arrival_ms in whole seconds.
 * INVALID: not a sequence number. */
WEIR_NODISCARD enum weir_status weir_sequence_number_parse(const char *text,
                                                           struct weir_position *out);

/* "shardId-000000000007" */
void weir_shard_id(uint32_t shard, char out[WEIR_SHARD_ID_BYTES]);

/* The number in "shardId-000000000007", "shardId-7" or "7". INVALID: none of these. */
WEIR_NODISCARD enum weir_status weir_shard_parse(const char *id, uint32_t *out);

#ifdef __cplusplus
}
#endif
