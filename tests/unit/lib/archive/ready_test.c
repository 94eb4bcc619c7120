#include "lib/archive/ready.h"

#include "proto/schema/site_rules.h"
#include "proto/schema/site_services.h"
#include "tests/support/test.h"

/* A primary, and the report of a standby that is ready. */
struct scene {
    Weir__ArchiveSettings archive;
    Weir__Site site;
    Weir__ArchiveStatus status;
    Weir__SiteReport report;
};

static void begin(struct scene *s)
{
    *s = (struct scene){WEIR__ARCHIVE_SETTINGS__INIT, WEIR__SITE__INIT, WEIR__ARCHIVE_STATUS__INIT,
                        WEIR__SITE_REPORT__INIT};
    s->archive.line = s->site.line = s->report.line = 7;
    s->status.settings = &s->archive;
    s->status.site = &s->site;
    s->status.time_ms = s->report.silent_ms = 1000;
}

static void expect(const struct scene *s, unsigned troubles, bool can_take_over)
{
    const struct readiness readiness = standby_judge(&s->status, &s->report, true);
    assert_int_equal(readiness.troubles, troubles);
    assert_int_equal(readiness.can_take_over, can_take_over);
    assert_int_equal(readiness.why[0] != '\0', troubles != 0);
}

TEST(a_takeover_needs_less_than_a_switch)
{
    static char obstacle[] = "it lacks the key";
    struct scene s;
    begin(&s);
    expect(&s, 0, true);
    s.report.line++;
    expect(&s, STANDBY_OTHER_LINE, true);
    s.report.is_too_old = true;
    expect(&s, STANDBY_OTHER_LINE | STANDBY_TOO_OLD, true);
    s.report.role = SITE_ROLE(DRILL);
    expect(&s, STANDBY_OTHER_ROLE | STANDBY_TOO_OLD, true);
    s.report.obstacle = obstacle;
    expect(&s, STANDBY_OTHER_ROLE | STANDBY_OBSTACLE | STANDBY_TOO_OLD, false);
    s.status.time_ms++;
    expect(&s, STANDBY_SILENT, false);
}

TEST(only_the_primary_expects_its_own_line)
{
    struct scene s;
    begin(&s);
    s.report.line++;
    s.site.is_restored = true;
    expect(&s, 0, true);
    s.site.is_restored = false;
    s.site.fence = SITE_FENCE(REPLACED);
    expect(&s, 0, true);
}

TEST(a_primary_without_an_archivist_neither_trusts_nor_blames_its_standby)
{
    static char error[] = "the store is away";
    Weir__ArchiveStatus__Worker worker = WEIR__ARCHIVE_STATUS__WORKER__INIT, *workers[] = {&worker};
    struct scene s;
    begin(&s);
    assert_int_equal(standby_readiness(&s.status, &s.report).troubles, STANDBY_UNREAD);
    s.status.workers = workers;
    s.status.n_workers = 1;
    assert_int_equal(standby_readiness(&s.status, &s.report).troubles, 0);
    worker.error = error;
    s.status.time_ms++;
    assert_int_equal(standby_readiness(&s.status, &s.report).troubles, STANDBY_UNREAD);
}

TEST(a_standby_that_would_serve_less_can_only_take_over)
{
    struct scene s;
    char text[STANDBY_LACKS_BYTES];
    Weir__SiteServices needs = WEIR__SITE_SERVICES__INIT;
    needs.of_some = SERVICE_KAFKA | SERVICE_ANALYST;
    needs.of_all = SERVICE_KAFKA;
    Weir__SiteServices has = needs;
    begin(&s);
    s.report.needs = &needs;
    s.report.has = &has;
    expect(&s, STANDBY_NO_ROOM, true);
    has.bytes = 1;
    expect(&s, 0, true);
    has.of_all = 0;
    expect(&s, STANDBY_LACKS, true);
    has.of_some = SERVICE_DELIVERY;
    standby_lacks_text(&s.report, text);
    assert_string_equal(text, "it lacks Kafka's protocol (kafka-listen-port), a weir-analyst");
}

TEST(the_loss_grows_with_the_age_of_the_report_or_the_lag_of_the_archive)
{
    struct scene s;
    begin(&s);
    s.report.behind_ms = 20;
    s.report.time_ms = 900;
    s.status.lag_ms = 50;
    assert_int_equal(standby_judge(&s.status, &s.report, true).loss_ms, 50);
    assert_int_equal(standby_judge(&s.status, &s.report, false).loss_ms, 120);
    s.status.reports_are_old = true;
    expect(&s, STANDBY_UNREAD, false);
}
