# The packages of Debian and conda-forge, and how to install them. Other scripts source this file.
# shellcheck shell=bash

# Debian 12 and 13 have no GCC 16. This compiler serves where the caller has no current one, and for
# other processors.
# shellcheck disable=SC2034 # the lists are for those who source this
PACKAGE_COMPILER=clang-22
PACKAGES_TOOL=(
	build-essential meson ninja-build pkgconf
	libnghttp2-dev libssl-dev nanopb libnanopb-dev protobuf-compiler
	libxxhash-dev uthash-dev libjansson-dev
)
# shellcheck disable=SC2034
PACKAGES_BUILD=(
	"${PACKAGES_TOOL[@]}" libgrpc-dev libsqlite3-dev libbsd-dev libmicrohttpd-dev libsodium-dev
)
# What deploy/archive needs besides.
PACKAGES_BUNDLE=(patchelf ca-certificates)
# What deploy/image needs besides. The package busybox would replace busybox-static.
PACKAGES_IMAGE=("${PACKAGES_BUNDLE[@]}")
command -v busybox >/dev/null || PACKAGES_IMAGE+=(busybox)
# What `test/run --quick` needs besides.
# shellcheck disable=SC2034
PACKAGES_QUICK=(libcmocka-dev sqlite3 clang-format-22 mandoc)
# What `test/run` needs besides.
PACKAGES_BASIC=(
	"${PACKAGES_QUICK[@]}" protobuf-compiler-grpc abigail-tools jq openssl git curl libuv1-dev
)
# What docs/site/build needs. It also uses go and javadoc if they are installed.
PACKAGES_SITE=(
	mkdocs mkdocs-material mandoc protobuf-compiler
	python3-astroid python3-lxml python3-protobuf python3-pymdownx
)
# What `test/run --all` needs besides.
# shellcheck disable=SC2034
PACKAGES_TEST=(
	"${PACKAGES_BASIC[@]}" clang-22 clang-tidy-22 libclang-rt-22-dev shellcheck
	iproute2 iptables strace systemd systemd-container zsh fish sudo graphviz
	debootstrap lua5.1 php-cli php-curl valgrind musl-tools gdb umoci skopeo
	"${PACKAGES_IMAGE[@]}" faketime "${PACKAGES_SITE[@]}" spin
)
# What `test/run --soak` needs besides, for other processors.
# shellcheck disable=SC2034
PACKAGES_CROSS=(gcc-arm-linux-gnueabihf libc6-dev-armhf-cross qemu-user-static)
# Looks at the status page, and tests alert rules. To be installed unstarted: one is a server.
# shellcheck disable=SC2034
PACKAGES_MONITORING=(chromium libnss3-tools prometheus)
# The proxies that the HTTP gateway is tested behind. To be installed unstarted.
# shellcheck disable=SC2034
PACKAGES_PROXIES=(nginx haproxy)
# The storage that the fences are tested with. To be installed unstarted: the tests
# start servers of their own.
# shellcheck disable=SC2034
PACKAGES_FENCES=(
	postgresql postgresql-client mariadb-server mariadb-client redis-server redis-tools
	pgbouncer libpq-dev
)
# ZooKeeper, with which the gateway is compared, its clients, and Patroni with its driver.
# shellcheck disable=SC2034
PACKAGES_ZOOKEEPER=(zookeeper zookeeper-bin libzookeeper-mt-dev patroni python3-kazoo)
# A real server with a client of its own, for `test/run --soak`. Debian 13 does not have it.
# shellcheck disable=SC2034
PACKAGES_CLICKHOUSE=()
! grep -qs '^12\.' /etc/debian_version || PACKAGES_CLICKHOUSE+=(clickhouse-server)
# What test/kubernetes needs beside test/kubernetes/tools. To be installed unstarted.
# test/java/packaging_test.py also uses etcd.
# shellcheck disable=SC2034
PACKAGES_KUBERNETES=(etcd-server busybox)
# What containerd and Podman of test/kubernetes/tools need, for `test/run --soak`. To be
# installed unstarted. uidmap and skopeo bring Podman's libraries.
# shellcheck disable=SC2034
PACKAGES_CONTAINERS=(
	runc containernetworking-plugins conmon netavark aardvark-dns uidmap skopeo
)
# What deploy/package needs beside.
# shellcheck disable=SC2034
PACKAGES_PACKAGE=(debhelper fakeroot lintian "${PACKAGES_SITE[@]}")
# What test/fuzz/run needs beside: clang with libFuzzer and the sanitizers.
# shellcheck disable=SC2034
PACKAGES_FUZZ=(clang-22 libclang-rt-22-dev)

# The gRPC of the private environment, the archive and the container image.
# shellcheck disable=SC2034
CONDA_GRPC=libgrpc=1.83

# Callers may redirect their streams later, so this is decided now.
has_terminal=''
[ ! -t 0 ] && [ ! -t 1 ] && [ ! -t 2 ] || has_terminal=yes

packages_is_debian()
{
	command -v dpkg-query >/dev/null && command -v apt-get >/dev/null
}

# Prints those of the named packages that are not installed, one a line.
packages_missing()
{
	local installed package

	installed=$(dpkg-query -W -f '${Package} ${db:Status-Status}\n' 2>/dev/null |
		sed -n 's/ installed$//p')
	for package in "$@"; do
		grep -qxF -- "$package" <<<"$installed" || printf '%s\n' "$package"
	done
}

# Sets the array as_root to the words that run a command as root. On a terminal, sudo may ask for a
# password.
packages_find_root()
{
	as_root=()
	[ "$(id -u)" -ne 0 ] || return 0
	as_root=(sudo -n)
	! sudo -n true 2>/dev/null || return 0
	[ -n "$has_terminal" ] && command -v sudo >/dev/null || return 1
	printf 'Packages are missing. To install them with sudo, enter your password.\n' >&2
	printf 'To continue without root, press Ctrl-D.\n' >&2
	as_root=(sudo)
	sudo -v
}

# Installs the named packages that are missing. Without root, it prints the commands for an
# administrator, and fails.
packages_ensure()
{
	local missing as_root

	if ! packages_is_debian; then
		printf 'This is not Debian: nothing is installed. Needed, by Debian names:\n' >&2
		printf '  %s\n' "$*" >&2
		return 0
	fi
	mapfile -t missing < <(packages_missing "$@")
	if [ ${#missing[@]} -eq 0 ]; then
		return 0
	fi
	if ! packages_find_root; then
		printf 'Only root can install the missing Debian packages:\n' >&2
		printf '  apt-get update\n  apt-get install -y %s\n' "${missing[*]}" >&2
		return 1
	fi
	printf 'Installing: %s\n' "${missing[*]}"
	local apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -qq
		-o DPkg::Lock::Timeout=300 -o Acquire::Retries=3)
	"${apt[@]}" update </dev/null || return 1
	"${apt[@]}" install -y --no-install-recommends "${missing[@]}" </dev/null
}

# The same for packages of servers that are not to run by themselves: Debian would start them. Where
# a policy about that is there already it decides, and stays as it is.
packages_ensure_unstarted()
{
	local policy=/usr/sbin/policy-rc.d missing as_root=()

	if ! packages_is_debian || [ -e "$policy" ] || [ -L "$policy" ]; then
		packages_ensure "$@"
		return
	fi
	mapfile -t missing < <(packages_missing "$@")
	if [ ${#missing[@]} -eq 0 ]; then
		return 0
	fi
	packages_find_root || { has_terminal='' packages_ensure "$@"; return; }
	(
		trap '"${as_root[@]}" rm -f "$policy"' EXIT
		printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee "$policy" >/dev/null &&
			"${as_root[@]}" chmod 755 "$policy" && packages_ensure "$@"
	)
}

# Prints the path of micromamba, mamba or conda. Their shell integration defines only a function,
# and exports the program's path.
conda_program()
{
	local program

	for program in micromamba "${MAMBA_EXE-}" mamba conda "${CONDA_EXE-}"; do
		[ -z "$program" ] || ! command -v "$program" || return 0
	done
	return 1
}

# conda's Python has its own authorities, which lack that of a company's proxy or mirror.
use_system_authorities()
{
	local bundle

	for bundle in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt; do
		[ ! -r "$bundle" ] || export SSL_CERT_FILE=${SSL_CERT_FILE:-$bundle}
	done
}

conda_create() # PROGRAM DIRECTORY PACKAGE_OR_OPTION...
{
	local said

	said=$("$1" create -y -p "$2" --override-channels -c conda-forge "${@:3}" \
		</dev/null 2>&1) && return
	tail -n 20 <<<"$said" >&2
	printf '%s could not install the packages from conda-forge.\n' "$1" >&2
	return 1
}
