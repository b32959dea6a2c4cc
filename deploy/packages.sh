# The packages of Debian and conda-forge, and how to install them. Other scripts source this file.
# shellcheck shell=bash

# shellcheck disable=SC2034 # the lists are for those who source this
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
PACKAGES_QUICK=(libcmocka-dev sqlite3 clang-format mandoc)
# What `test/run` needs besides.
PACKAGES_BASIC=(
	"${PACKAGES_QUICK[@]}" python3-grpcio python3-protobuf protobuf-compiler-grpc
	abigail-tools jq openssl git curl libuv1-dev
)
# What docs/site/build needs. It also uses go and javadoc if they are installed.
PACKAGES_SITE=(
	mkdocs mkdocs-material mandoc protobuf-compiler
	python3-astroid python3-lxml python3-protobuf python3-pymdownx
)
# What `test/run --all` needs besides.
# shellcheck disable=SC2034
PACKAGES_TEST=(
	"${PACKAGES_BASIC[@]}" clang-tidy shellcheck pyflakes3 mypy pycodestyle gunicorn
	iproute2 iptables strace systemd systemd-container zsh fish sudo graphviz
	debootstrap python3-venv nodejs lua5.1 php-cli php-curl
	cmake valgrind clang musl-tools gdb umoci skopeo "${PACKAGES_IMAGE[@]}"
	python3-gevent python3-eventlet python3-celery uwsgi-core uwsgi-plugin-python3
	python3-apscheduler celery faketime "${PACKAGES_SITE[@]}" maven spin
)
# Other builds of Node.js than Debian's have npm inside, and conflict with Debian's package of it.
command -v npm >/dev/null || PACKAGES_TEST+=(npm)
command -v javac >/dev/null || PACKAGES_TEST+=(default-jdk-headless)
# What `test/run --soak` needs besides, for other processors.
# shellcheck disable=SC2034
PACKAGES_CROSS=(gcc-arm-linux-gnueabihf libc6-dev-armhf-cross qemu-user-static)
# Looks at the status page, and tests alert rules. To be installed unstarted: one is a server.
# shellcheck disable=SC2034
PACKAGES_MONITORING=(chromium libnss3-tools prometheus)
# The proxies that the HTTP gateway is tested behind. To be installed unstarted.
# shellcheck disable=SC2034
PACKAGES_PROXIES=(nginx haproxy)
# The storage that the fences are tested with, and its drivers. To be installed unstarted: the tests
# start servers of their own.
# shellcheck disable=SC2034
PACKAGES_FENCES=(
	postgresql postgresql-client mariadb-server mariadb-client redis-server redis-tools
	python3-psycopg2 python3-pymysql python3-redis pgbouncer libpq-dev
	python3-psycopg python3-asyncpg python3-sqlalchemy python3-django
)
# ZooKeeper, with which the gateway is compared, its clients, what kazoo's own tests need, and
# Patroni.
# shellcheck disable=SC2034
PACKAGES_ZOOKEEPER=(
	zookeeper zookeeper-bin libzookeeper-mt-dev
	python3-kazoo python3-pure-sasl python3-pytest python3-objgraph python3-mock patroni
)
# A real server with a client of its own, for `test/run --soak`. Debian 13 does not have it.
# shellcheck disable=SC2034
PACKAGES_CLICKHOUSE=()
! grep -qs '^12\.' /etc/debian_version || PACKAGES_CLICKHOUSE+=(clickhouse-server)
# What test/kubernetes needs beside test/kubernetes/tools. To be installed unstarted.
# test/java/packaging_test.py also uses etcd.
# shellcheck disable=SC2034
PACKAGES_KUBERNETES=(etcd-server busybox python3-yaml python3-cryptography)
# What containerd and Podman of test/kubernetes/tools need, for `test/run --soak`. To be
# installed unstarted. uidmap and skopeo bring Podman's libraries.
# shellcheck disable=SC2034
PACKAGES_CONTAINERS=(
	runc containernetworking-plugins conmon netavark aardvark-dns uidmap skopeo
)
# What deploy/package needs beside.
# shellcheck disable=SC2034
PACKAGES_PACKAGE=(debhelper dh-python fakeroot lintian "${PACKAGES_SITE[@]}")
# What test/fuzz/run needs beside: clang with libFuzzer and the sanitizers.
# shellcheck disable=SC2034
PACKAGES_FUZZ=(clang libclang-rt-dev)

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

conda_create() # PROGRAM DIRECTORY PACKAGE_OR_OPTION...
{
	local said

	said=$("$1" create -y -p "$2" --override-channels -c conda-forge "${@:3}" \
		</dev/null 2>&1) && return
	tail -n 20 <<<"$said" >&2
	printf '%s could not install the packages from conda-forge.\n' "$1" >&2
	return 1
}
