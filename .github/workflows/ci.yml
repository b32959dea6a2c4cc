name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *' # the soak tests
  workflow_dispatch:
    inputs:
      level:
        description: The usual tests, the release gate, or the soak tests
        type: choice
        options: [all, release, soak]
      part:
        description: Only the tests whose name, suite or phase begins with this text
        type: string

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 90 || 330 }}
    strategy:
      fail-fast: false
      matrix:
        # The soak tests run in shards, and every other level in one job.
        shard: >-
          ${{ fromJSON((github.event_name == 'schedule' || (inputs.level == 'soak' && !inputs.part))
          && '["1/8", "2/8", "3/8", "4/8", "5/8", "6/8", "7/8", "8/8"]' || '[""]') }}
    container:
      image: debian:12
      # The tests create network and mount namespaces, and leave orphans for init to collect.
      options: --privileged --init
    steps:
      - name: Install what the checkout needs
        run: apt-get update && apt-get install -y git ca-certificates curl bzip2 procps
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Build and test
        env:
          LEVEL: ${{ inputs.level }}
          PART: ${{ inputs.part }}
          SHARD: ${{ matrix.shard }}
        run: |
          chown -R root: . # git refuses a checkout that belongs to another user
          .ci/run "--${LEVEL:-all}" ${SHARD:+--soak --shard "$SHARD"} ${PART:+--part "$PART"}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: test-results-${{ strategy.job-index }}
          path: |
            build/test-results
            build*/meson-logs/run.*.txt
