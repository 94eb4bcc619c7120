#include "apps/cli/common/signals.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>

#include "base/clock.h"

enum { SAME_MS = 100 };

static void (*stop_command)(int number);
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
    if (first_ms == 0) {
        first_ms = now_ms;
        stop_command(number);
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
