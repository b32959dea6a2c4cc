name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      part:
        description: A nightly part from docs/releasing.md, or empty for the usual tests
        type: string

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests create network and mount namespaces, and leave orphans for init to collect.
      options: --privileged --init
    steps:
      - name: Install what the checkout needs
        run: apt-get update && apt-get install -y git ca-certificates curl bzip2 procps
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: '1.25'
          cache: false
      - uses: mamba-org/setup-micromamba@v2 # for the Kubernetes tests
        with:
          init-shell: none
      - name: Build and test
        env:
          PART: ${{ inputs.part }}
        run: |
          chown -R root: . # git refuses a checkout that belongs to another user
          .ci/run ${PART:+"--nightly=$PART"}
