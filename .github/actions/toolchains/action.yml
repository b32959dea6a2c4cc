name: Toolchains
description: Puts the project's compilers and runtimes first in PATH, in a container of Debian 12

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version-file: libchubby/go/go.mod
        cache: false
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - shell: bash
      run: |
        .github/actions/toolchains/install /opt/toolchains >>"$GITHUB_PATH"
        echo /opt/toolchains/lib >/etc/ld.so.conf.d/00-toolchains.conf
        ldconfig
