# Runs the two halves of .ci/run for every change, also the release tier for a tag, and three hours of the full suite every night
# (docs/internals/testing.md). The results of the last two are uploaded as tests/costs, for a maintainer to commit.
name: CI

on:
  push:
    branches: [main]
    tags: ["*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  test:
    name: Debian ${{ matrix.debian }}, tests/run ${{ matrix.options }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
        options: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["--full --for 3h --record"]'
          || github.ref_type == 'tag' && '["", "--ci", "--release --record"]' || '["", "--ci"]') }}
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged --init --shm-size 4g # fault tests make network namespaces and mounts
    env:
      XDG_CACHE_HOME: /var/cache/weir-ci
      XDG_STATE_HOME: /var/cache/weir-ci
      WEIR_TEST_CACHE: /var/cache/weir-ci
    steps:
      - name: Install what the checkout and the cache need
        run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # upgrade tests build the earlier releases
      - uses: actions/cache/restore@v6
        id: cache
        with:
          path: /var/cache/weir-ci
          key: debian-${{ matrix.debian }}${{ matrix.options }}/${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: debian-${{ matrix.debian }}${{ matrix.options }}/
      - run: tests/run ${{ matrix.options }}
      - name: Save the caches and the history, also of failures
        if: ${{ !cancelled() }}
        uses: actions/cache/save@v6
        with:
          path: /var/cache/weir-ci
          key: ${{ steps.cache.outputs.cache-primary-key }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() && contains(matrix.options, '--record') }}
        with:
          name: results-${{ strategy.job-index }}
          path: tests/costs
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-${{ strategy.job-index }}
          path: build/test-logs
