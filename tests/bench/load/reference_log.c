/* The least that a durable log with three replicas can do: a ceiling for the machine, not a product.
 *
 *     weir_bench_reference NODE FIRST_PORT FILE overwrite|grow
 *
 * A node sends each batch to both other nodes, which verify its checksum, and acknowledges it when
 * it and one of them have synced. All shards share one file, with one direct write at a time. It is
 * prewritten and overwritten in a circle, or it grows, as in a log that keeps its records.
 * Subscribers get only new records. There is no TLS, election, recovery or retention. */
#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/ring.h"
#include "tests/bench/load/reference.h"

enum {
    NODES = 3,
    SOCKETS_MAX = 128,
    SHARDS_MAX = 16384,
    BLOCK_BYTES = 4096,
    READ_BYTES = 1024 * 1024,
    TAIL_BYTES = 256 * 1024 * 1024,
    FILE_BYTES = 4 * TAIL_BYTES,
};

/* Indexed by its descriptor. */
struct peer {
    struct buf in, out;
    size_t out_sent;
    bool is_open, is_blocked;
};

/* A batch that is not acknowledged yet. Positions count bytes since the start. */
struct entry {
    struct message request;
    int fd;
    uint64_t end;
};

struct entries {
    struct ring ring;
    struct entry *entry;
};

static struct peer peers[SOCKETS_MAX];
static int followers[NODES - 1], subscribers[SHARDS_MAX], epoll_fd, file_fd;
static struct entries led, followed;
static uint8_t *tail;
static uint64_t appended, submitted, synced, replicated;
static struct io_uring uring;
static bool grows;

static void watch(int fd, int operation, bool is_blocked)
{
    struct epoll_event event = {.events = is_blocked ? EPOLLIN | EPOLLOUT : EPOLLIN, .data.fd = fd};
    CHECK(epoll_ctl(epoll_fd, operation, fd, &event) == 0);
}

static void add_peer(int fd)
{
    const int on = 1;
    CHECK(fd >= 0 && fd < SOCKETS_MAX && fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
    CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0);
    buf_release(&peers[fd].in);
    buf_release(&peers[fd].out);
    peers[fd] = (struct peer){.is_open = true};
    watch(fd, EPOLL_CTL_ADD, false);
}

static void remove_peer(int fd)
{
    peers[fd].is_open = false;
    close(fd);
    for (size_t i = 0; i < SHARDS_MAX; i++) {
        subscribers[i] = subscribers[i] == fd ? 0 : subscribers[i];
    }
}

static void flush(int fd)
{
    struct peer *peer = &peers[fd];
    if (!peer->is_open || peer->is_blocked || peer->out.size == 0) {
        return;
    }
    ssize_t sent =
        send(fd, peer->out.data + peer->out_sent, peer->out.size - peer->out_sent, MSG_NOSIGNAL);
    peer->out_sent += sent > 0 ? (size_t)sent : 0;
    if (peer->out_sent == peer->out.size) {
        peer->out_sent = peer->out.size = 0;
    } else {
        peer->is_blocked = true;
        watch(fd, EPOLL_CTL_MOD, true);
    }
}

/* A batch never wraps around the end of the tail. */
static void append(struct entries *entries, int fd, struct message m, const uint8_t *payload)
{
    uint64_t room = TAIL_BYTES - appended % TAIL_BYTES, size = sizeof(m) + m.payload_bytes;
    appended += room < size ? room : 0;
    memcpy(tail + appended % TAIL_BYTES, &m, sizeof(m));
    memcpy(tail + appended % TAIL_BYTES + sizeof(m), payload, m.payload_bytes);
    appended += size;
    CHECK(RING_ROOM(&entries->ring, entries->entry, 1, 64));
    entries->entry[ring_push(&entries->ring)] = (struct entry){m, fd, appended};
}

static void on_message(int fd, struct message m, const uint8_t *payload)
{
    CHECK(m.shard < SHARDS_MAX);
    if (m.type == APPEND) {
        m.crc = crc32c(0, payload, m.payload_bytes);
        append(&led, fd, m, payload);
        m.type = REPLICATE;
        m.token = appended;
        for (int i = 0; i < NODES - 1; i++) {
            memcpy(message_add(&peers[followers[i]].out, m), payload, m.payload_bytes);
        }
    } else if (m.type == REPLICATE) {
        CHECK(m.crc == crc32c(0, payload, m.payload_bytes));
        append(&followed, fd, m, payload);
    } else if (m.type == REPLICATED) {
        replicated = max_u64(replicated, m.token);
    } else {
        subscribers[m.shard] = fd;
    }
}

static void on_readable(int fd)
{
    struct buf *in = &peers[fd].in;
    CHECK(buf_reserve(in, READ_BYTES) == STATUS_OK);
    ssize_t got = read(fd, in->data + in->size, READ_BYTES);
    if (got == 0 || (got < 0 && errno != EAGAIN)) {
        remove_peer(fd);
        return;
    }
    in->size += got > 0 ? (size_t)got : 0;
    struct message m;
    size_t used = 0, size;
    while ((size = message_parse(bytes_of(in->data + used, in->size - used), &m)) > 0) {
        on_message(fd, m, in->data + used + sizeof(m));
        used += size;
    }
    buf_consume(in, used);
}

/* Takes a completed write, and begins the next. */
static void write_tail(void)
{
    struct io_uring_cqe *completion;
    if (io_uring_peek_cqe(&uring, &completion) == 0) {
        CHECK(completion->res > 0);
        io_uring_cqe_seen(&uring, completion);
        synced = submitted;
    }
    if (synced == submitted && submitted < appended) {
        uint64_t from = synced - synced % BLOCK_BYTES;
        submitted = min_u64(appended, from - from % TAIL_BYTES + TAIL_BYTES);
        unsigned blocks = (unsigned)(submitted - from + BLOCK_BYTES - 1) / BLOCK_BYTES;
        if (grows && from % TAIL_BYTES == 0) {
            CHECK(fallocate(file_fd, 0, (off_t)from, TAIL_BYTES) == 0);
        }
        io_uring_prep_write(io_uring_get_sqe(&uring), file_fd, tail + from % TAIL_BYTES,
                            blocks * BLOCK_BYTES, grows ? from : from % FILE_BYTES);
        CHECK(io_uring_submit(&uring) == 1);
    }
}

static void acknowledge(struct entries *entries, uint64_t durable, enum message_type type)
{
    for (; entries->ring.count > 0; ring_pop(&entries->ring)) {
        const struct entry *entry = &entries->entry[ring_at(&entries->ring, 0)];
        struct message m = entry->request;
        if (entry->end > durable) {
            return;
        }
        (void)message_add(&peers[entry->fd].out, (struct message){.type = type, .token = m.token});
        if (subscribers[m.shard] != 0) {
            m.type = RECORDS;
            memcpy(message_add(&peers[subscribers[m.shard]].out, m),
                   tail + (entry->end - m.payload_bytes) % TAIL_BYTES, m.payload_bytes);
        }
    }
}

static void run_turn(int listener)
{
    struct epoll_event events[SOCKETS_MAX];
    int count = epoll_wait(epoll_fd, events, SOCKETS_MAX, -1);
    for (int i = 0; i < count; i++) {
        int fd = events[i].data.fd;
        if (fd == listener) {
            add_peer(accept(listener, NULL, NULL));
        } else if ((events[i].events & EPOLLOUT) != 0) {
            peers[fd].is_blocked = false;
            watch(fd, EPOLL_CTL_MOD, false);
        } else if (fd != uring.ring_fd) {
            on_readable(fd);
        }
    }
    for (int i = 0; i < NODES - 1; i++) {
        flush(followers[i]); /* first, so that the three syncs overlap */
    }
    write_tail();
    acknowledge(&followed, synced, REPLICATED);
    acknowledge(&led, min_u64(synced, replicated), APPENDED);
    for (int fd = 0; fd < SOCKETS_MAX; fd++) {
        flush(fd);
    }
}

static void open_file(const char *path)
{
    tail = aligned_alloc(BLOCK_BYTES, TAIL_BYTES);
    file_fd = open(path, O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC, 0600);
    CHECK(tail != NULL && file_fd >= 0 && io_uring_queue_init(8, &uring, 0) == 0);
    memset(tail, 1, TAIL_BYTES);
    for (off_t at = 0; !grows && at < FILE_BYTES; at += TAIL_BYTES) {
        CHECK(pwrite(file_fd, tail, TAIL_BYTES, at) == TAIL_BYTES);
    }
    watch(uring.ring_fd, EPOLL_CTL_ADD, false);
}

int main(int argc, char **argv)
{
    CHECK(argc == 5);
    grows = strcmp(argv[4], "grow") == 0;
    long node = strtol(argv[1], NULL, 10), first_port = strtol(argv[2], NULL, 10);
    epoll_fd = epoll_create1(0);
    open_file(argv[3]);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)(first_port + node)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
    CHECK(bind(listener, (struct sockaddr *)&address, sizeof(address)) == 0);
    CHECK(listen(listener, SOCKETS_MAX) == 0);
    watch(listener, EPOLL_CTL_ADD, false);
    for (int i = 0; i < NODES - 1; i++) {
        address.sin_port = htons((uint16_t)(first_port + (node + 1 + i) % NODES));
        followers[i] = socket(AF_INET, SOCK_STREAM, 0);
        while (connect(followers[i], (struct sockaddr *)&address, sizeof(address)) != 0) {
            clock_sleep_ms(50);
        }
        add_peer(followers[i]);
    }
    for (;;) {
        run_turn(listener);
    }
}
