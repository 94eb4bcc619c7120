/* Background threads, which leave signals to the threads of the program. */
#pragma once

#include <pthread.h>
#include <signal.h>

/* As pthread_create(). The thread blocks every signal but those of its own faults: if one of these is
 * blocked, the kernel kills the process without running the program's crash handler. It also takes
 * SIGPROF, so that profilers see it. */
static inline int thread_start(pthread_t *thread, void *(*run)(void *data), void *data)
{
    static const int faults[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
    sigset_t blocked, before;
    (void)sigfillset(&blocked);
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        (void)sigdelset(&blocked, faults[i]);
    }
    (void)sigdelset(&blocked, SIGPROF);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, &before);
    int result = pthread_create(thread, NULL, run, data);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return result;
}
