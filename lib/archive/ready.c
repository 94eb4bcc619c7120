#include "lib/archive/ready.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/site_rules.h"
#include "proto/schema/site_services.h"

#define LACKS "it lacks "

enum { CUT_OFF_MS = 5 * 60 * 1000, CUT_OFF_LAGS = 5 };

static const struct {
    enum site_service service;
    const char *why;
} lacks[] = {
    {SERVICE_AWS, LACKS "the AWS APIs (kinesis-listen-port)"},
    {SERVICE_KAFKA, LACKS "Kafka's protocol (kafka-listen-port)"},
    {SERVICE_DELIVERY, LACKS "a weir-delivery"},
    {SERVICE_ANALYST, LACKS "a weir-analyst"},
    {SERVICE_AWS_CLEARTEXT, LACKS "the AWS APIs without TLS (kinesis-cleartext-port)"},
    {SERVICE_KAFKA_CLEARTEXT, LACKS "Kafka's protocol without TLS (kafka-cleartext-port)"},
    {SERVICE_AWS_ENDPOINTS, LACKS "the brokers' kinesis-endpoints"},
    {SERVICE_KAFKA_ENDPOINTS, LACKS "the brokers' kafka-endpoints"},
    {SERVICE_NATIVE_ENDPOINTS, LACKS "the brokers' endpoints"},
};

/* A protocol that all of the primary's brokers serve is lacking if one of the standby's does not. */
static unsigned lacking_services(const Weir__SiteReport *report)
{
    const Weir__SiteServices *needs = report->needs, *has = report->has;
    return needs == NULL || has == NULL
               ? 0
               : (needs->of_some & ~has->of_some & ~(unsigned)SERVICE_FOLLOWED) |
                     (needs->of_all & ~has->of_all);
}

static const char *first_lack(unsigned services)
{
    for (size_t i = 0; i < sizeof(lacks) / sizeof(lacks[0]); i++) {
        if ((services & (unsigned)lacks[i].service) != 0) {
            return lacks[i].why;
        }
    }
    return LACKS "a service of a later release";
}

static bool lacks_room(const Weir__SiteReport *report)
{
    return report->needs != NULL && report->has != NULL &&
           report->has->bytes <= report->needs->bytes;
}

void standby_lacks_text(const Weir__SiteReport *report, char out[STANDBY_LACKS_BYTES])
{
    size_t size = 0;
    out[0] = '\0';
    if (lacks_room(report)) {
        size = (size_t)snprintf(out, STANDBY_LACKS_BYTES,
                                LACKS "room (%" PRIu64 " MiB for each replica, and needs %" PRIu64
                                      " MiB)",
                                report->has->bytes >> 20, (report->needs->bytes >> 20) + 1);
    }
    for (size_t i = 0; i < sizeof(lacks) / sizeof(lacks[0]) && size < STANDBY_LACKS_BYTES; i++) {
        if ((lacking_services(report) & (unsigned)lacks[i].service) != 0) {
            size += (size_t)snprintf(out + size, STANDBY_LACKS_BYTES - size, "%s%s",
                                     size == 0 ? LACKS : ", ", lacks[i].why + strlen(LACKS));
        }
    }
}

static void readiness_add(struct readiness *r, bool has, enum standby_trouble trouble,
                          const char *why)
{
    r->why = has && r->troubles == 0 ? why : r->why;
    r->troubles |= has ? (unsigned)trouble : 0;
}

struct readiness standby_judge(const Weir__ArchiveStatus *status, const Weir__SiteReport *report,
                               bool reads_store)
{
    bool is_primary = status->settings != NULL &&
                      !site_is_secondary(&(Weir__ClusterSettings){.site = status->site}) &&
                      !site_is_unconfirmed(status->site, status->settings);
    uint64_t age_ms = status->time_ms - min_u64(status->time_ms, report->time_ms);
    struct readiness r = {.why = "", .loss_ms = report->behind_ms + age_ms};
    r.lacks_upload = report->line != 0 && report->behind_ms >= report->time_ms;
    if (report->role != SITE_ROLE(PRIMARY) && is_primary &&
        (!reads_store || status->reports_are_old)) {
        readiness_add(
            &r, true, STANDBY_UNREAD,
            "no weir-archivist of this site reaches the store: see weirctl archive status");
    } else if (report->role != SITE_ROLE(PRIMARY) && status->time_ms > report->silent_ms) {
        readiness_add(&r, true, STANDBY_SILENT, "it has not reported lately: see weirctl health");
    } else {
        bool follows = report->role == SITE_ROLE(STANDBY);
        readiness_add(&r, !follows, STANDBY_OTHER_ROLE,
                      "it runs a drill, or is taking over: see weirctl site status");
        readiness_add(&r, report->obstacle[0] != '\0', STANDBY_OBSTACLE, report->obstacle);
        readiness_add(&r, report->is_too_old, STANDBY_TOO_OLD,
                      "it runs an older release: upgrade it first");
        readiness_add(&r, follows && is_primary && report->line != status->settings->line,
                      STANDBY_OTHER_LINE, "it does not follow this site's line yet");
        unsigned lacking = lacking_services(report);
        readiness_add(&r, lacking != 0, STANDBY_LACKS, first_lack(lacking));
        readiness_add(&r, lacks_room(report), STANDBY_NO_ROOM,
                      LACKS "room for what the primary's brokers hold");
        r.can_take_over = (r.troubles & STANDBY_OBSTACLE) == 0;
        /* A takeover gets all that the store has by then, which the primary knows. */
        if (is_primary && report->line == status->settings->line) {
            r.loss_ms = max_u64(report->behind_ms, status->lag_ms);
        }
    }
    return r;
}

bool standby_reads_store(const Weir__ArchiveStatus *status)
{
    bool reads_store = false;
    for (size_t i = 0; i < status->n_workers; i++) {
        reads_store |= status->workers[i]->error[0] == '\0';
    }
    return reads_store;
}

struct readiness standby_readiness(const Weir__ArchiveStatus *status,
                                   const Weir__SiteReport *report)
{
    return standby_judge(status, report, standby_reads_store(status));
}

uint64_t standby_cut_off_ms(const Weir__ArchiveSettings *archive,
                            const Weir__SiteServices *services)
{
    bool is_followed = services != NULL && (services->of_some & SERVICE_FOLLOWED) != 0;
    return archive->max_behind_ms == 0 && is_followed
               ? max_u64(CUT_OFF_MS, CUT_OFF_LAGS * archive->lag_ms)
               : archive_max_behind_ms(archive);
}
