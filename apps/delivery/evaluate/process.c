/* The process that evaluates. What a user wrote may break it: then it ends, and nothing else does. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <unistd.h>

#include <jq.h>

#include "apps/delivery/evaluate/evaluate.h"
#include "apps/delivery/evaluate/talk.h"
#include "apps/delivery/record/reason.h"
#include "base/check.h"
#include "base/cleanup.h"

enum { MEMORY = 256 * 1024 * 1024, SECONDS = 5, WHY_BYTES = 200, SIGNAL_STACK_BYTES = 64 * 1024 };

enum status talk_add(struct buf *to, struct bytes text)
{
    uint8_t size[4];
    put_u32(size, (uint32_t)text.size);
    enum status status = buf_append(to, size, sizeof(size));
    return status == STATUS_OK ? buf_append(to, text.data, text.size) : status;
}

static bool read_all(void *to, size_t size)
{
    return fread(to, 1, size, stdin) == size; /* buffered: a record is four small pieces */
}

static bool write_all(const uint8_t *from, size_t size)
{
    for (size_t at = 0; at < size;) {
        ssize_t done = write(STDIN_FILENO, from + at, size - at);
        if (done <= 0) {
            return false;
        }
        at += (size_t)done;
    }
    return true;
}

/* Answers that are not sent yet. */
static uint8_t unsent[TALK_BUFFER_BYTES];
static volatile sig_atomic_t unsent_size;

static bool send_answers(void)
{
    size_t size = (size_t)unsent_size;
    unsent_size = 0;
    return write_all(unsent, size);
}

static bool add_answer(const struct buf *answer)
{
    CHECK(answer->size <= sizeof(unsent));
    if ((size_t)unsent_size + answer->size > sizeof(unsent) && !send_answers()) {
        return false;
    }
    memcpy(unsent + unsent_size, answer->data, answer->size);
    unsent_size += (sig_atomic_t)answer->size;
    return true;
}

/* The worker blames the first record that has no answer. */
static void send_answers_and_end(int number)
{
    (void)send_answers();
    (void)raise(number);
}

static bool read_number(uint32_t *out)
{
    uint8_t number[4];
    bool good = read_all(number, sizeof(number));
    *out = good ? get_u32(number) : 0;
    return good;
}

/* With a zero behind it. */
static bool read_text(struct buf *out)
{
    uint32_t size = 0;
    out->size = 0;
    if (!read_number(&size) || size > TALK_TEXT_MAX || buf_reserve(out, size + 1) != STATUS_OK ||
        !read_all(out->data, size)) {
        return false;
    }
    out->size = size;
    out->data[size] = '\0';
    return true;
}

/* SIGPROF ends the process when it has computed for so long; 0: it may go on. */
static void limit_time(time_t seconds)
{
    const struct itimerval timer = {.it_value = {.tv_sec = seconds}};
    (void)setitimer(ITIMER_PROF, &timer, NULL);
}

static void limit_all(void)
{
    const struct rlimit files = {STDERR_FILENO + 1, STDERR_FILENO + 1}, none = {0, 0};
#ifndef WEIR_SANITIZED
    (void)setrlimit(RLIMIT_DATA, &(const struct rlimit){MEMORY, MEMORY});
#endif
    (void)setrlimit(RLIMIT_NOFILE, &files);
    (void)setrlimit(RLIMIT_CORE, &none);
}

/* Those by which a record ends the process: its time is over, or jq has run out of memory or stack.
 *
 * The thread that started us may block all signals, and the mask is inherited. The others stay
 * blocked: a record must not be blamed for a Ctrl-C. */
static void catch_signals(void)
{
    static const int numbers[] = {SIGPROF, SIGABRT, SIGSEGV};
    static uint8_t stack[SIGNAL_STACK_BYTES];
    const struct sigaction action = {.sa_handler = send_answers_and_end,
                                     .sa_flags = (int)(SA_RESETHAND | SA_ONSTACK)};
    sigset_t caught;
    (void)sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
    (void)sigemptyset(&caught);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        (void)sigaction(numbers[i], &action, NULL);
        (void)sigaddset(&caught, numbers[i]);
    }
    (void)sigprocmask(SIG_UNBLOCK, &caught, NULL);
}

/* ---- answers ---- */

static enum status refuse(const char *why, struct buf *out)
{
    static const uint8_t answer = TALK_REFUSED;
    size_t length = strnlen(why, WHY_BYTES);
    enum status status = buf_append(out, &answer, 1);
    return status == STATUS_OK ? talk_add(out, bytes_of(why, length)) : status;
}

static bool may_hold_numbers(jv value)
{
    jv_kind kind = jv_get_kind(value);
    return kind == JV_KIND_NUMBER || kind == JV_KIND_ARRAY || kind == JV_KIND_OBJECT;
}

/* jq 1.7 keeps a number as it was written, 1.6 as a double. Names of partitions must not depend on
 * the worker's version of it, so all become doubles. Takes the value. */
static jv with_doubles(jv value) /* NOLINT(misc-no-recursion): jq's parser limits the depth */
{
    jv_kind kind = jv_get_kind(value);
    if (kind == JV_KIND_NUMBER) {
        double number = jv_number_value(value);
        jv_free(value);
        return jv_number(number);
    }
    if (kind == JV_KIND_ARRAY) {
        for (int i = jv_array_length(jv_copy(value)); i-- > 0;) {
            jv element = jv_array_get(jv_copy(value), i);
            value = jv_array_set(value, i, jv_null()); /* so that the element is not copied */
            value = jv_array_set(value, i, with_doubles(element));
        }
    }
    for (int i = kind == JV_KIND_OBJECT ? jv_object_iter(value) : 0;
         kind == JV_KIND_OBJECT && jv_object_iter_valid(value, i) != 0;
         i = jv_object_iter_next(value, i)) {
        jv member = jv_object_iter_value(value, i);
        if (!may_hold_numbers(member)) {
            jv_free(member);
            continue;
        }
        jv key = jv_object_iter_key(value, i);
        value = jv_object_set(value, jv_copy(key), jv_null());
        value = jv_object_set(value, key, with_doubles(member));
    }
    return value;
}

/* Else with_doubles() changes nothing. */
static bool keeps_numbers_as_written(void)
{
    static enum { UNKNOWN, KEEPS, CONVERTS } way;
    if (way == UNKNOWN) {
        jv text = jv_dump_string(jv_parse("1.0"), 0);
        way = strcmp(jv_string_value(text), "1") == 0 ? CONVERTS : KEEPS;
        jv_free(text);
    }
    return way == KEEPS;
}

/* A text, number or bool as a text; of anything else "". Takes the value. */
static enum status add_value(jv value, struct buf *out)
{
    jv_kind kind = jv_get_kind(value);
    bool plain = kind == JV_KIND_NUMBER || kind == JV_KIND_TRUE || kind == JV_KIND_FALSE;
    jv text = plain ? jv_dump_string(with_doubles(value), 0) : value;
    bool good = plain || kind == JV_KIND_STRING;
    enum status status = talk_add(
        out, good ? bytes_of(jv_string_value(text), (size_t)jv_string_length_bytes(jv_copy(text)))
                  : bytes_of("", 0));
    jv_free(text);
    return status;
}

/* [[value of the first expression], [of the second], ...]: an inner one is empty when there is none. */
static enum status add_values(jv values, struct buf *out)
{
    static const uint8_t answer = TALK_DONE;
    enum status status = buf_append(out, &answer, 1);
    int count = jv_array_length(jv_copy(values));
    for (int i = 0; i < count && status == STATUS_OK; i++) {
        jv one = jv_array_get(jv_copy(values), i);
        bool has = jv_array_length(jv_copy(one)) > 0;
        status = add_value(has ? jv_array_get(jv_copy(one), 0) : jv_null(), out);
        jv_free(one);
    }
    jv_free(values);
    if (out->size > TALK_KEYS_BYTES_MAX) {
        out->size = 0;
        return refuse("The partition keys exceed the limit of 16 KiB", out);
    }
    return status;
}

/* jq's messages quote values. */
static enum status add_refusal(jv refusal, const char *otherwise, struct buf *out)
{
    char text[WHY_BYTES];
    jv why = jv_invalid_get_msg(refusal);
    bool has_message = jv_get_kind(why) == JV_KIND_STRING;
    (void)snprintf(text, sizeof(text), "The jq expression has failed" PRIVATELY "%s",
                   has_message ? jv_string_value(why) : "");
    jv_free(why);
    return refuse(has_message ? text : otherwise, out);
}

static enum status evaluate(jq_state *jq, uint64_t arrival_ms, struct bytes record, struct buf *out)
{
    out->size = 0;
    jv value = jv_parse_sized((const char *)record.data, (int)record.size);
    if (!jv_is_valid(value)) {
        jv_free(value);
        return refuse("Non JSON record provided", out);
    }
    jv arrival = jv_array_append(jv_array(), jv_number((double)arrival_ms / 1000));
    value = keeps_numbers_as_written() ? with_doubles(value) : value;
    jq_start(jq, jv_array_append(arrival, value), 0);
    jv result = jq_next(jq);
    return jv_get_kind(result) == JV_KIND_ARRAY
               ? add_values(result, out)
               : add_refusal(result, "the jq expression has no result", out);
}

/* ---- its life ---- */

/* The first message, without what jq says of lines and shells. */
static void keep_message(void *context, jv message)
{
    static const char *const ends[] = {"\n", " (Unix", " at <top-level>"};
    struct buf *why = context;
    if (why->size == 0 && jv_get_kind(message) == JV_KIND_STRING) {
        const char *text = jv_string_value(message);
        size_t length = strlen(text);
        for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++) {
            const char *at = strstr(text, ends[i]);
            length = at != NULL && (size_t)(at - text) < length ? (size_t)(at - text) : length;
        }
        if (buf_append(why, text, length + 1) == STATUS_OK) {
            why->data[length] = '\0';
        }
    }
    jv_free(message);
}

static bool begin(jq_state *jq, struct buf *text, struct buf *out)
{
    AUTO(buf_release) struct buf why = {0};
    static const uint8_t done = TALK_DONE;
    if (!read_text(text)) {
        return false;
    }
    for (size_t i = 0; i < text->size; i++) { /* jq 1.6 does not take CR for white space */
        text->data[i] = text->data[i] == '\r' ? '\n' : text->data[i];
    }
    jq_set_error_cb(jq, keep_message, &why);
    limit_time(SECONDS);
    bool good = jq_compile(jq, (const char *)text->data) != 0;
    limit_time(0);
    jq_set_error_cb(jq, NULL, NULL);
    enum status status = good            ? buf_append(out, &done, 1)
                         : why.size == 0 ? refuse("jq cannot compile the expression", out)
                                         : refuse((const char *)why.data, out);
    status = good && status == STATUS_OK ? talk_add(out, bytes_of("", 0)) : status;
    return status == STATUS_OK && write_all(out->data, out->size) && good;
}

/* A request is read as a whole before any of it is answered, so that neither side waits to write. */
static bool serve(jq_state *jq, struct buf *text, struct buf *out)
{
    AUTO(buf_release) struct buf all = {0};
    uint32_t count = 0;
    if (!read_number(&count)) {
        return false;
    }
    for (uint32_t i = 0; i < 2 * count; i++) {
        if (!read_text(text) || talk_add(&all, buf_bytes(text)) != STATUS_OK) {
            return false;
        }
    }
    struct reader records = reader_of(buf_bytes(&all));
    limit_time(SECONDS);
    for (uint32_t i = 0; i < count; i++) {
        struct reader arrival = reader_of(reader_take(&records, reader_u32(&records)));
        struct bytes record = reader_take(&records, reader_u32(&records));
        enum status status = evaluate(jq, reader_u64(&arrival), record, out);
        limit_time(SECONDS); /* of the next record, and before that can be blamed */
        if (status != STATUS_OK || !add_answer(out)) {
            (void)send_answers();
            return false;
        }
    }
    limit_time(0);
    return send_answers();
}

int evaluator_main(void)
{
    struct buf text = {0}, out = {0};
    limit_all();
    catch_signals();
    jq_state *jq = jq_init();
    bool good = jq != NULL && begin(jq, &text, &out);
    while (good) {
        good = serve(jq, &text, &out);
    }
    return EXIT_SUCCESS; /* the system frees it all */
}
