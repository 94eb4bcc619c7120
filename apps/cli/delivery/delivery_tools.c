/* What helps when a delivery is in trouble: a try of its target, and a way back for records that
 * could not be processed or delivered. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/place.h"
#include "apps/cli/delivery/delivery.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/split.h"
#include "lib/delivery/spec/report.h"
#include "lib/record/evolve.h"

/* ---- test ---- */

enum { POLL_MS = 250, WORKER_WAIT_MS = 15000, HEARD_MS = 8000, WORKERS_TRIED = 3, UNHEARD = -1 };

/* Prints what the workers have found out. Fails if it does not work for one of them. */
static int print_results(const struct program *program, const struct weir_definitions *list)
{
    AUTO(json_release) struct json json = {0};
    bool are_good = true;
    json_object_begin(&json, NULL);
    json_array_begin(&json, "workers");
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *report = &list->reports[i];
        struct bytes text = bytes_of(report->body, report->body_size);
        size_t start = strlen(SPEC_TEST_CAVEAT);
        are_good &= bytes_are(text, "ok") ||
                    (text.size > start && bytes_are(bytes_of(text.data, start), SPEC_TEST_CAVEAT));
        json_object_begin(&json, NULL);
        json_string(&json, "worker", report->worker);
        json_text(&json, "result", text);
        json_object_end(&json);
        if (!program->quiet && !program->json) {
            (void)printf("%s: %.*s\n", report->worker, (int)text.size, (const char *)text.data);
        }
    }
    json_array_end(&json);
    json_bool(&json, "ok", are_good);
    json_object_end(&json);
    int code = program->json ? program_print_json(program, &json) : EXIT_CODE_OK;
    return are_good ? code : EXIT_CODE_FAILED;
}

static int wait_for_results(struct program *program, const char *name)
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_TEST_KIND, .name = name},
                                            .want_reports = true};
    struct weir_error error = {0};
    for (uint32_t past = 0; past < program->timeout_ms; past += POLL_MS) {
        struct weir_definitions *list = NULL;
        clock_sleep_ms(POLL_MS);
        if (weir_define(program->client, &get, program->timeout_ms, &list, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        int code = list->report_count > 0 ? print_results(program, list) : UNHEARD;
        weir_definitions_free(list);
        if (code != UNHEARD) {
            return code;
        }
    }
    return program_fail(program, WEIR_UNAVAILABLE,
                        "no worker has responded: is weir-delivery running?");
}

/* Workers notice a definition of this kind, write and remove a small object, and report. */
int run_delivery_test(struct program *program, const char *const *words)
{
    const struct weir_define_options make = {
        .what = WEIR_DEFINE_CREATE, .definition = {.kind = SPEC_TEST_KIND, .name = words[0]}};
    const struct weir_define_options there = {.what = WEIR_DEFINE_GET,
                                              .definition = {.kind = SPEC_KIND, .name = words[0]}};
    struct weir_define_options end = make;
    struct weir_error error;
    end.what = WEIR_DEFINE_DELETE;
    if (weir_define(program->client, &there, program->timeout_ms, NULL, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    status_ignore(
        (enum status)weir_define(program->client, &end, program->timeout_ms, NULL, &error),
        "there may be one of a test that died");
    if (weir_define(program->client, &make, program->timeout_ms, NULL, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    int code = wait_for_results(program, words[0]);
    status_ignore(
        (enum status)weir_define(program->client, &end, program->timeout_ms, NULL, &error),
        "the next test removes it");
    return code;
}

bool delivery_try_columns(struct program *program, const char *name, struct error *why)
{
    struct weir_define_options trial = {.definition = {.kind = SPEC_TEST_KIND, .name = name}};
    const struct weir_define_options end = {.what = WEIR_DEFINE_DELETE,
                                            .definition = trial.definition};
    status_ignore((enum status)weir_define(program->client, &end, program->timeout_ms, NULL, NULL),
                  "there may be one of a test that died");
    (void)error_set(why, STATUS_UNAVAILABLE,
                    "no worker has tried the columns; run weirctl delivery test %s", name);
    trial.what = WEIR_DEFINE_CREATE;
    bool waits = weir_define(program->client, &trial, program->timeout_ms, NULL, NULL) == WEIR_OK;
    trial.what = WEIR_DEFINE_GET;
    trial.want_reports = true;
    for (uint32_t past = 0; waits && past < HEARD_MS; past += POLL_MS) {
        struct weir_definitions *list = NULL;
        clock_sleep_ms(POLL_MS);
        waits = weir_define(program->client, &trial, program->timeout_ms, &list, NULL) == WEIR_OK;
        if (waits && list->report_count > 0) {
            (void)error_set(why, STATUS_INVALID, "%.*s", (int)list->reports[0].body_size,
                            (const char *)list->reports[0].body);
            waits = false;
        }
        weir_definitions_free(list);
    }
    status_ignore((enum status)weir_define(program->client, &end, program->timeout_ms, NULL, NULL),
                  "the next test removes it");
    if (strstr(why->text, EVOLVE_CONFLICT) != NULL) {
        return false;
    }
    if (strncmp(why->text, "ok", strlen("ok")) != 0) {
        (void)fprintf(stderr, "weirctl: %s\n", why->text);
    } else if (!program->quiet) {
        (void)fputs(
            "weirctl: the columns apply from the next records on; the table keeps its other columns\n",
            stderr);
    }
    return true;
}

/* ---- release ---- */

/* The order stays: it also applies to windows that are gathered and have not been tried yet. */
static enum weir_status store_order(const struct program *program, const char *name,
                                    const struct release_order *order, struct weir_error *error)
{
    AUTO(json_release) struct json body = {.compact = true};
    release_order_write(order, &body);
    struct weir_define_options put = {.what = WEIR_DEFINE_CREATE,
                                      .definition = {.kind = SPEC_RELEASE_KIND,
                                                     .name = name,
                                                     .body = body.out.data,
                                                     .body_size = body.out.size}};
    enum weir_status status = weir_define(program->client, &put, program->timeout_ms, NULL, error);
    if (status == WEIR_EXISTS) {
        put.what = WEIR_DEFINE_UPDATE;
        status = weir_define(program->client, &put, program->timeout_ms, NULL, error);
    }
    return status;
}

/* The delivery's stored order, or an empty one. After OK the caller frees `out_delivery`. */
static enum weir_status read_order(const struct program *program, const char *name,
                                   struct release_order *out,
                                   struct weir_definitions **out_delivery, struct weir_error *error)
{
    struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                      .definition = {.kind = SPEC_RELEASE_KIND, .name = name}};
    struct weir_definitions *list = NULL;
    enum weir_status status = weir_define(program->client, &get, program->timeout_ms, &list, error);
    bool is_stored =
        status == WEIR_OK &&
        release_order_parse(bytes_of(list->definitions[0].body, list->definitions[0].body_size),
                            out) == STATUS_OK;
    weir_definitions_free(list);
    if (status != WEIR_OK && status != WEIR_NOT_FOUND) {
        return status;
    }
    get.definition.kind = SPEC_KIND;
    status = weir_define(program->client, &get, program->timeout_ms, out_delivery, error);
    if (status == WEIR_OK && (!is_stored || out->delivery != (*out_delivery)->definitions[0].id)) {
        *out = (struct release_order){.delivery = (*out_delivery)->definitions[0].id};
    }
    return status;
}

int run_delivery_release(struct program *program, const char *const *words)
{
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct release_order order;
    if (read_order(program, words[0], &order, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    order.version = list->definitions[0].version;
    weir_definitions_free(list);
    if (order.version == 1) {
        return program_fail(
            program, WEIR_INVALID,
            "%s has no other version that its records could move to: update it first", words[0]);
    }
    enum weir_status status = store_order(program, words[0], &order, &error);
    if (status != WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->quiet && !program->json) {
        (void)printf("records that wait under earlier versions move to version %llu\n",
                     (unsigned long long)order.version);
    }
    const struct program_total totals[] = {{"version", order.version}, {NULL, 0}};
    return program_print_totals(program, totals);
}

int run_delivery_reject(struct program *program, const char *const *words)
{
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct release_order order;
    struct spec spec;
    if (strchr(words[1], '-') == NULL || strlen(words[1]) >= sizeof(order.record)) {
        return program_fail(
            program, WEIR_INVALID,
            "ID must be a message ID or SHARD:SEQUENCE_NUMBER, as weirctl health prints it");
    }
    if (read_order(program, words[0], &order, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const struct weir_definition *row = &list->definitions[0];
    bool invokes =
        spec_parse(bytes_of(row->body, row->body_size), &spec, &(struct error){0}) == STATUS_OK &&
        spec.invokes;
    weir_definitions_free(list);
    if (!invokes) {
        return program_fail(program, WEIR_INVALID, "%s does not invoke a function", words[0]);
    }
    (void)snprintf(order.record, sizeof(order.record), "%s", words[1]);
    if (store_order(program, words[0], &order, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    if (!program->quiet && !program->json) {
        (void)puts(
            spec.from_queue
                ? "each 503 for this message now uses a receive; it leaves only if the queue has a dead-letter queue"
                : "if this record holds its shard, it is passed over at the next retry");
    }
    const struct program_total totals[] = {{"records", 1}, {NULL, 0}};
    return program_print_totals(program, totals);
}

/* ---- redrive ---- */

/* UINT64_MAX: it is gone. */
static uint64_t silent_ms(const struct weir_definitions *members, const char *worker)
{
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; i < members->report_count; i++) {
        const struct weir_report *member = &members->reports[i];
        if (member->body_size == strlen(worker) &&
            memcmp(member->body, worker, member->body_size) == 0 && member->age_ms < least) {
            least = member->age_ms;
        }
    }
    return least;
}

/* Of those that say they deliver it the one that was heard last: others may be dead. out->worker is
 * empty when there is none. */
static enum weir_status find_worker(struct program *program, const char *name,
                                    struct redrive_order *out, struct weir_error *error)
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_KIND, .name = name},
                                            .want_reports = true};
    const struct weir_define_options all = {
        .what = WEIR_DEFINE_LIST,
        .definition = {.kind = SPEC_KIND, .id = MEMBERS_DEFINITION},
        .want_reports = true};
    struct weir_definitions *list = NULL, *members = NULL;
    enum weir_status status = weir_define(program->client, &get, program->timeout_ms, &list, error);
    status = status == WEIR_OK
                 ? weir_define(program->client, &all, program->timeout_ms, &members, error)
                 : status;
    uint64_t least = UINT64_MAX;
    for (size_t i = 0; status == WEIR_OK && i < list->report_count; i++) {
        struct report report;
        if (report_parse(bytes_of(list->reports[i].body, list->reports[i].body_size), &report) ==
                STATUS_OK &&
            silent_ms(members, report.worker) < least) {
            least = silent_ms(members, report.worker);
            memcpy(out->worker, report.worker, sizeof(out->worker));
        }
    }
    weir_definitions_free(list);
    weir_definitions_free(members);
    return status;
}

/* Of a worker that delivers it: it can reach the errors, and has the credentials. One that has only
 * started is waited for. False: told. */
static int choose_worker(struct program *program, const char *name, struct redrive_order *out)
{
    struct weir_error error;
    for (uint32_t past = 0; past < WORKER_WAIT_MS && out->worker[0] == '\0'; past += POLL_MS) {
        clock_sleep_ms(past == 0 ? 0 : POLL_MS);
        if (find_worker(program, name, out, &error) != WEIR_OK) {
            (void)program_error(program, &error);
            return error.status == WEIR_DENIED ? EXIT_CODE_DENIED : EXIT_CODE_FAILED;
        }
    }
    if (out->worker[0] == '\0') {
        (void)program_fail(program, WEIR_UNAVAILABLE,
                           "no worker delivers %s: is it paused, or is no weir-delivery running?",
                           name);
    }
    return out->worker[0] != '\0' ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

static int print_redriven(const struct program *program, const struct redrive_report *report)
{
    if (report->possibly_repeated > 0) {
        (void)fprintf(stderr, "weirctl: " REDRIVE_REPEATS_FORMAT "\n",
                      (unsigned long long)report->possibly_repeated, report->repeat_cause);
    }
    if (report->trouble[0] != '\0') {
        return program_fail(program, WEIR_UNAVAILABLE,
                            "%llu records of %llu objects are processed again, and then: %s",
                            (unsigned long long)report->records,
                            (unsigned long long)report->objects, report->trouble);
    }
    if (!program->quiet && !program->json) {
        (void)printf("%llu records of %llu objects are processed again\n",
                     (unsigned long long)report->records, (unsigned long long)report->objects);
    }
    if (report->failed > 0) {
        (void)fprintf(stderr,
                      "weirctl: %llu records have failed again, and are in new error objects\n",
                      (unsigned long long)report->failed);
    }
    const struct program_total totals[] = {{"records", report->records},
                                           {"objects", report->objects},
                                           {"failed", report->failed},
                                           {"possibly_repeated", report->possibly_repeated},
                                           {NULL, 0}};
    int code = program_print_totals(program, totals);
    return code == EXIT_CODE_OK && report->failed > 0 ? EXIT_CODE_FAILED : code;
}

/* As long as the worker says how it goes. UNHEARD: it has said nothing, and may be dead. */
static int wait_until_redriven(struct program *program, const char *name)
{
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_REDRIVE_KIND, .name = name},
                                            .want_reports = true};
    struct weir_error error = {0};
    struct redrive_report report = {0};
    bool heard = false;
    for (uint32_t silent = 0; silent < program->timeout_ms; silent += POLL_MS) {
        if (!heard && silent >= HEARD_MS) {
            return UNHEARD;
        }
        struct weir_definitions *list = NULL;
        clock_sleep_ms(POLL_MS);
        if (weir_define(program->client, &get, program->timeout_ms, &list, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        bool told =
            list->report_count == 1 &&
            redrive_report_parse(bytes_of(list->reports[0].body, list->reports[0].body_size),
                                 &report) == STATUS_OK;
        silent = told && list->reports[0].age_ms < program->timeout_ms ? 0 : silent;
        weir_definitions_free(list);
        heard = heard || told;
        if (told && report.done) {
            return print_redriven(program, &report);
        }
    }
    return program_fail(
        program, WEIR_UNAVAILABLE,
        "the worker stopped responding; finished objects are marked, so another redrive continues with the rest");
}

/* Has one worker do it. */
static int redrive_once(struct program *program, const char *name, struct redrive_order *order)
{
    struct json body = {.compact = true};
    struct weir_error error;
    order->worker[0] = '\0';
    int code = choose_worker(program, name, order);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    redrive_order_write(order, &body);
    const struct weir_define_options make = {.what = WEIR_DEFINE_CREATE,
                                             .definition = {.kind = SPEC_REDRIVE_KIND,
                                                            .name = name,
                                                            .body = body.out.data,
                                                            .body_size = body.out.size}};
    const struct weir_define_options end = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = SPEC_REDRIVE_KIND, .name = name}};
    status_ignore(
        (enum status)weir_define(program->client, &end, program->timeout_ms, NULL, &error),
        "there may be one of a redrive that was cut off");
    enum weir_status made = weir_define(program->client, &make, program->timeout_ms, NULL, &error);
    json_release(&body);
    if (made != WEIR_OK) {
        return program_error(program, &error);
    }
    code = wait_until_redriven(program, name);
    status_ignore(
        (enum status)weir_define(program->client, &end, program->timeout_ms, NULL, &error),
        "the next redrive removes it");
    return code;
}

int run_delivery_redrive(struct program *program, const char *const *words)
{
    if (delivery_reads_queue(program, words[0])) {
        return program_fail(program, WEIR_INVALID, "%s reads a queue: use 'weir queue redrive'",
                            words[0]);
    }
    struct redrive_order order = {0};
    if (program->from != NULL) {
        struct read_place place;
        struct error why;
        if (place_read(program->from, program->from_what, &place, &why) != STATUS_OK ||
            place.from != WEIR_AT_TIMESTAMP) {
            return program_fail(program, WEIR_INVALID,
                                "--from must be a time, such as 1h or 2026-02-01");
        }
        order.since_ms = place.timestamp_ms;
    }
    int code = UNHEARD;
    for (int i = 0; i < WORKERS_TRIED && code == UNHEARD; i++) {
        code = redrive_once(program, words[0], &order);
    }
    return code != UNHEARD
               ? code
               : program_fail(program, WEIR_UNAVAILABLE,
                              "no worker that delivers %s has started the redrive", words[0]);
}
