/* weir-chain-sim [--from SEED] [--count N] [--mutants]
 *
 * With --mutants it fails unless each rule of proto/route/mutant.h is missed in one of the seeds. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/route/mutant.h"
#include "tests/sim/chain/world.h"

int weir_mutant;
static struct world world;

static const struct route_stream *any_image(struct world *w)
{
    return route_stream(w->images[pick(w, BROKERS)], STREAM);
}

static void step(struct world *w)
{
    uint32_t kind = pick(w, 200);
    if (kind < 1) {
        cluster_grow(w);
    } else if (kind < 5) {
        cluster_trouble(w);
    } else if (kind < 15) {
        cluster_send_image(w, pick(w, BROKERS));
    } else if (kind < 55) {
        cluster_advance(w, pick(w, w->shard_count));
    } else if (kind < 80) {
        client_fetch(w, pick(w, w->topic->n_shards), any_image(w));
    } else {
        client_produce(w, pick(w, PRODUCERS), any_image(w));
    }
}

static void read_to_the_end(struct world *w)
{
    cluster_send_image(w, 0);
    for (uint32_t p = 0; p < w->topic->n_shards; p++) {
        const struct partition_model *partition = &w->partitions[p];
        for (uint64_t before = UINT64_MAX; partition->position != before;) {
            before = partition->position;
            client_fetch(w, p, route_stream(w->images[0], STREAM));
        }
        require(w, partition->position == partition->length, "a consumer reaches the end");
    }
    for (uint32_t i = 0; i < w->stored_count; i++) {
        require(w, w->stored[i].was_read || w->stored[i].is_lost, "every record is in a partition");
    }
}

/* Returns how many have failed. */
static uint64_t run_seeds(uint64_t from, uint64_t count)
{
    unsigned long long failed = 0, retries = 0, gaps = 0, crossed = 0;
    struct world *w = &world;
    for (uint64_t seed = from; seed < from + count; seed++) {
        memset(w, 0, sizeof(*w));
        rng_init(&w->rng, seed);
        cluster_open(w);
        for (uint32_t i = 0; i < STEPS && w->violation == NULL; i++) {
            step(w);
        }
        read_to_the_end(w);
        cluster_close(w);
        retries += w->retries_across;
        gaps += w->gaps_across;
        crossed += w->gaps_crossed;
        if (w->violation != NULL) {
            printf("seed %llu FAILED: %s\n", (unsigned long long)seed, w->violation);
            failed++;
        }
        if (failed > 0 && weir_mutant != 0) {
            return failed;
        }
    }
    printf("across splits: %llu retries, %llu batches after a gap, %llu losses\n", retries, gaps,
           crossed);
    printf("%llu passed, %llu failed\n", count - failed, failed);
    return failed;
}

static uint64_t run_mutants(uint64_t from, uint64_t count)
{
    unsigned survivors = 0;
    for (weir_mutant = 1; weir_mutant < CHAIN_MUTANT_COUNT; weir_mutant++) {
        printf("mutant %d: ", weir_mutant);
        survivors += run_seeds(from, count) == 0;
    }
    printf("%u passed, %u failed\n", CHAIN_MUTANT_COUNT - 1 - survivors, survivors);
    return survivors;
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"from", required_argument, NULL, 'f'},
                                          {"count", required_argument, NULL, 'c'},
                                          {"mutants", no_argument, NULL, 'a'},
                                          {NULL, 0, NULL, 0}};
    uint64_t from = 1, count = 1;
    bool has_mutants = false;
    for (int option; (option = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (option == '?') {
            return 2;
        }
        from = option == 'f' ? strtoull(optarg, NULL, 0) : from;
        count = option == 'c' ? strtoull(optarg, NULL, 0) : count;
        has_mutants |= option == 'a';
    }
    return (has_mutants ? run_mutants(from, count) : run_seeds(from, count)) != 0;
}
