#include "tests/bench/load/contents.h"

#include <inttypes.h>

#include "base/rng.h"
#include "tests/bench/load/encode.h"

#define ONE_OF(rng, list) (list)[rng_below(rng, sizeof(list) / sizeof((list)[0]))]

static void add_event(struct buf *out, struct rng *rng, uint64_t number)
{
    static const char *const kinds[] = {"page_view", "page_view", "click", "search", "add_to_cart"};
    static const char *const sections[] = {"garden", "kitchen", "books", "toys", "sports", "music"};
    static const char *const places[] = {
        "\"country\":\"DE\",\"city\":\"Berlin\",\"language\":\"de-DE\"",
        "\"country\":\"US\",\"city\":\"Chicago\",\"language\":\"en-US\"",
        "\"country\":\"JP\",\"city\":\"Osaka\",\"language\":\"ja-JP\"",
        "\"country\":\"BR\",\"city\":\"Recife\",\"language\":\"pt-BR\""};
    static const char *const systems[] = {"Windows NT 10.0; Win64; x64", "X11; Linux x86_64",
                                          "Macintosh; Intel Mac OS X 10_15_7", "Linux; Android 14"};
    uint64_t id = rng_next(rng), user = rng_below(rng, 1000000), item = rng_below(rng, 100000);
    uint64_t session = rng_next(rng), version = rng_between(rng, 120, 131);
    const char *kind = ONE_OF(rng, kinds), *section = ONE_OF(rng, sections);
    const char *place = ONE_OF(rng, places), *system = ONE_OF(rng, systems);
    add_text(out, "{\"event_id\":\"%016" PRIx64 "\",\"type\":\"%s\",\"time_ms\":%" PRIu64, id, kind,
             1772359200000 + number * 7);
    add_text(out, ",\"user\":{\"id\":%" PRIu64 ",\"session\":\"%016" PRIx64 "\",%s}", user, session,
             place);
    add_text(out,
             ",\"page\":{\"url\":\"https://shop.example/%s/item/%" PRIu64
             "?utm_source=newsletter\",\"referrer\":\"https://shop.example/%s\"}",
             section, item, section);
    add_text(out,
             ",\"user_agent\":\"Mozilla/5.0 (%s) AppleWebKit/537.36 (KHTML, like Gecko) "
             "Chrome/%" PRIu64 ".0.0.0 Safari/537.36\",\"load_ms\":%" PRIu64 "}\n",
             system, version, rng_between(rng, 20, 3000));
}

void contents_fill(uint8_t *out, size_t size, bool is_json)
{
    CHECK(size > 0);
    struct rng rng;
    struct buf text = {0};
    rng_init(&rng, 1);
    for (uint64_t i = 0; text.size < size; i++) {
        if (is_json) {
            add_event(&text, &rng, i);
        } else {
            add_be(&text, 8, rng_next(&rng));
        }
    }
    memcpy(out, text.data, size);
    buf_release(&text);
}
