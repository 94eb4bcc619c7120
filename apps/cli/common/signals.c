#include "apps/cli/common/signals.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <unistd.h>

#include "base/clock.h"

enum { SAME_MS = 100 };

static void (*stop_command)(int number);
static atomic_int received;
static uint64_t first_ms; /* the handler's: both signals are blocked in it */

void signals_end_by(int number)
{
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

static void on_signal(int number)
{
    int keep = errno;
    uint64_t now_ms = clock_steady_ms();
    if (received == 0) {
        first_ms = now_ms;
        received = number;
        if (stop_command != NULL) {
            stop_command(number);
        }
    } else if (now_ms >= first_ms + SAME_MS) {
        signals_end_by(number); /* when the handler returns */
    }
    errno = keep;
}

void signals_take(void (*stop)(int number))
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    (void)sigemptyset(&action.sa_mask);
    (void)sigaddset(&action.sa_mask, SIGINT);
    (void)sigaddset(&action.sa_mask, SIGTERM);
    stop_command = stop;
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
}

void signals_release(void)
{
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    received = 0;
}

static int stop_pipe[2] = {-1, -1};

static void write_to_pipe(int number)
{
    if (write(stop_pipe[1], "", 1) < 0) {
        signals_end_by(number); /* nothing else would wake the reader */
    }
}

int signals_open_pipe(void)
{
    if (pipe2(stop_pipe, O_CLOEXEC) != 0) {
        return -1;
    }
    signals_take(write_to_pipe);
    return stop_pipe[0];
}

int signals_received(void)
{
    return received;
}
