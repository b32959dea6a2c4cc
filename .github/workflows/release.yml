name: Release artifacts

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  artifacts:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
    steps:
      - name: Install what the checkout needs
        run: apt-get update && apt-get install -y git ca-certificates curl bzip2
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # deploy/version reads the tags
          persist-credentials: false
      - uses: ./.github/actions/toolchains
      - name: Build the artifacts
        run: |
          chown -R root: . # git refuses a checkout that belongs to another user
          if [ "$GITHUB_REF_TYPE" = tag ] && [ "$GITHUB_REF_NAME" != "v$(deploy/version)" ]; then
            echo "the tag $GITHUB_REF_NAME does not match the version $(deploy/version)" >&2
            exit 1
          fi
          deploy/artifacts --out dist
      - uses: actions/upload-artifact@v7
        with:
          name: release-artifacts
          path: dist
          if-no-files-found: error
