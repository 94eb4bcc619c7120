#include "client/reader/fetch.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/idmap.h"
#include "base/minmax.h"

enum { IDLE_MS = 10000 }; /* then a connection is closed */
enum { KEPT_FREE_BYTES = 8 * 1024 * 1024 };

struct fetcher {
    struct weir_client *client; /* only for its TLS context and mailbox */
    pthread_t thread;
    struct net_loop *loop;
    struct net_mailbox *mailbox;
    struct idmap lines;
    struct coder coder;
    bool is_closing;
};

struct fetchers {
    uint32_t count, next;
    struct fetcher *each[FETCHERS_MAX]; /* NULL: not started */
};

/* A fetcher's connection to one group of a broker. */
struct line {
    struct idmap_node node;
    struct fetcher *fetcher;
    struct net_link *link; /* NULL while idle */
    struct net_timer idle;
    uint64_t heard_ms;
    uint32_t calls; /* under way */
};

struct fetch {
    struct net_mail mail; /* there, and back */
    struct fetch_request request;
    bool is_abandoned; /* the handle's */

    /* The fetcher's, until the mail returns. */
    struct fetcher *fetcher;
    struct line *line;
    struct session_request call;
    struct session_reply reply;
    char hint[NODE_NAME_BYTES];
    struct records_block *block;
};

/* ---- on a fetcher's thread ---- */

static void on_return(struct net_mail *mail);

static void send_back(struct fetch *fetch, enum status status)
{
    fetch->reply.status = status;
    fetch->reply.hint = fetch->hint;
    fetch->mail.run = on_return;
    net_mailbox_send(fetch->fetcher->client->mailbox, &fetch->mail);
}

static void on_reply(struct session_request *call, const struct session_reply *reply)
{
    struct fetch *fetch = CONTAINER_OF(call, struct fetch, call);
    uint64_t now_ms = net_now_ms(fetch->fetcher->loop);
    enum status status = reply->status;
    if (reply->more) {
        return; /* only the last one ends the call */
    }
    if (status != STATUS_TIMEOUT) {
        fetch->line->heard_ms = now_ms;
    } else if (now_ms - fetch->line->heard_ms >= fetch->request.timeout_ms) {
        session_close(call->session, status, "it does not answer"); /* the handle's own may work */
    }
    struct records_block *block = NULL;
    if (status == STATUS_OK) {
        status = records_block_new(call->session, reply, &block);
    }
    if (status == STATUS_OK) {
        fetch->request.source.coder = &fetch->fetcher->coder;
        status = records_block_decode(block, &fetch->request.source);
    }
    fetch->block = status == STATUS_OK ? block : NULL;
    fetch->line->calls--;
    fetch->reply.error = reply->error;
    (void)snprintf(fetch->hint, sizeof(fetch->hint), "%s", reply->hint);
    send_back(fetch, status);
}

static void hang_up(struct net_timer *idle)
{
    struct line *line = CONTAINER_OF(idle, struct line, idle);
    net_timer_stop(line->fetcher->loop, idle);
    net_link_close(line->link);
    line->link = NULL;
}

static void on_idle(struct net_timer *idle)
{
    const struct line *line = CONTAINER_OF(idle, struct line, idle);
    struct net_loop *loop = line->fetcher->loop;
    if (line->calls == 0 ||
        net_timer_start(loop, idle, net_now_ms(loop) + IDLE_MS, on_idle) != STATUS_OK) {
        hang_up(idle);
    }
}

/* NULL: out of memory. */
static struct line *line_of(struct fetcher *fetcher, const struct fetch_request *request)
{
    uint64_t key = (uint64_t)request->broker << 32 | request->disk_gen;
    struct idmap_node *node = idmap_find(&fetcher->lines, key);
    if (node != NULL) {
        return CONTAINER_OF(node, struct line, node);
    }
    struct line *line = malloc(sizeof(*line));
    if (line != NULL) {
        *line = (struct line){.node.key = key, .fetcher = fetcher};
        idmap_insert(&fetcher->lines, &line->node);
    }
    return line;
}

/* NULL while it is being dialled. */
static struct session *session_of(struct line *line, const struct fetch_request *request)
{
    static const struct session_handlers handlers = {0};
    struct net_loop *loop = line->fetcher->loop;
    const struct endpoint *to = &request->endpoint;
    if (net_timer_start(loop, &line->idle, net_now_ms(loop) + IDLE_MS, on_idle) != STATUS_OK) {
        return NULL;
    }
    if (line->link == NULL) {
        const struct session_options options = {.loop = loop,
                                                .tls = line->fetcher->client->tls,
                                                .disk_gen = request->disk_gen,
                                                .handlers = &handlers};
        line->link = net_link_open(&options, to->host, to->port, RPC_ROLE_BROKER, request->broker);
        return NULL;
    }
    net_link_move(line->link, to->host, to->port);
    return net_link_session(line->link);
}

static void on_arrival(struct net_mail *mail)
{
    struct fetch *fetch = CONTAINER_OF(mail, struct fetch, mail);
    const struct fetch_request *request = &fetch->request;
    fetch->line = fetch->fetcher->is_closing ? NULL : line_of(fetch->fetcher, request);
    struct session *session = fetch->line == NULL ? NULL : session_of(fetch->line, request);
    if (session == NULL ||
        session_call(session, RPC_READ, (struct session_payload){.body = &request->read.base},
                     request->timeout_ms, &fetch->call, on_reply) != STATUS_OK) {
        send_back(fetch, STATUS_CANCELLED);
    } else {
        fetch->line->calls++;
    }
}

static void *run(void *loop)
{
    (void)pthread_setname_np(pthread_self(), "weir-fetch");
    net_loop_run(loop);
    return NULL;
}

/* ---- on the handle's thread ---- */

static void on_return(struct net_mail *mail)
{
    struct fetch *fetch = CONTAINER_OF(mail, struct fetch, mail);
    if (!fetch->is_abandoned) {
        fetch->request.done(fetch->request.context, &fetch->reply, fetch->block);
    } else if (fetch->block != NULL) {
        weir_records_free(&fetch->block->records);
    }
    free(fetch);
}

/* Its thread does not run. */
static void fetcher_free(struct fetcher *fetcher)
{
    fetcher->is_closing = true;
    IDMAP_FOR_EACH (node, &fetcher->lines) {
        hang_up(&CONTAINER_OF(node, struct line, node)->idle);
    }
    net_mailbox_close(fetcher->mailbox);
    net_loop_free(fetcher->loop);
    idmap_free_nodes(&fetcher->lines);
    coder_release(&fetcher->coder);
    free(fetcher);
}

/* The thread inherits that the handle's takes no signals. */
static struct fetcher *fetcher_new(struct weir_client *client)
{
    struct fetcher *fetcher = calloc(1, sizeof(*fetcher));
    if (fetcher == NULL) {
        return NULL;
    }
    fetcher->client = client;
    struct sigaction on_pipe; /* the program may have set it since it opened the handle */
    (void)sigaction(SIGPIPE, NULL, &on_pipe);
    fetcher->loop = net_loop_new(NULL);
    (void)sigaction(SIGPIPE, &on_pipe, NULL);
    fetcher->mailbox = fetcher->loop != NULL ? net_mailbox_open(fetcher->loop) : NULL;
    if (fetcher->mailbox == NULL ||
        pthread_create(&fetcher->thread, NULL, run, fetcher->loop) != 0) {
        fetcher_free(fetcher);
        return NULL;
    }
    return fetcher;
}

static uint32_t count_cores(void)
{
    cpu_set_t allowed;
    return sched_getaffinity(0, sizeof(allowed), &allowed) == 0 ? (uint32_t)CPU_COUNT(&allowed) : 1;
}

/* glibc keeps freed memory up to twice the largest block that was ever freed, unless the program has
 * set a limit (mallopt(3)). If that block is one read, many reads get pages that must be cleared. */
static void keep_freed_memory(void)
{
    void *volatile block = malloc(KEPT_FREE_BYTES / 2);
    free(block);
}

static struct fetcher *fetcher_at(struct weir_client *client, uint32_t *seat)
{
    struct fetchers *all = client->fetchers;
    if (all == NULL && (all = calloc(1, sizeof(*all))) != NULL) {
        all->count = (uint32_t)min_u64(count_cores(), FETCHERS_MAX);
        client->fetchers = all;
        keep_freed_memory();
    }
    if (all == NULL || all->count < 2) {
        return NULL;
    }
    if (*seat == 0) {
        *seat = 1 + all->next++ % all->count;
    }
    struct fetcher **fetcher = &all->each[*seat - 1];
    if (*fetcher == NULL) {
        *fetcher = fetcher_new(client);
    }
    return *fetcher;
}

struct fetch *fetch_start(struct weir_client *client, uint32_t *seat,
                          const struct fetch_request *request)
{
    struct fetcher *fetcher =
        client->own_thread && !client->closing ? fetcher_at(client, seat) : NULL;
    struct fetch *fetch = fetcher != NULL ? malloc(sizeof(*fetch)) : NULL;
    if (fetch != NULL) {
        *fetch = (struct fetch){.mail.run = on_arrival, .request = *request, .fetcher = fetcher};
        net_mailbox_send(fetcher->mailbox, &fetch->mail);
    }
    return fetch;
}

void fetch_abandon(struct fetch *fetch)
{
    fetch->is_abandoned = true;
}

void fetchers_close(struct weir_client *client)
{
    for (uint32_t i = 0; client->fetchers != NULL && i < client->fetchers->count; i++) {
        struct fetcher *fetcher = client->fetchers->each[i];
        if (fetcher != NULL) {
            net_loop_stop(fetcher->loop);
            (void)pthread_join(fetcher->thread, NULL);
            fetcher_free(fetcher);
        }
    }
    free(client->fetchers);
    client->fetchers = NULL;
}
