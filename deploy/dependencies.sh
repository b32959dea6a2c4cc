# Finds or installs the build dependencies on any Linux distribution, with or without root.
# deploy/quickstart, test/run and the Python build backend source this file.
# shellcheck shell=bash

# shellcheck source=deploy/toolchain.sh
. "$(dirname "${BASH_SOURCE[0]}")/toolchain.sh"

# A row has a group, a Debian package, a check, and a description. nanopb, uthash and libbsd have no
# rows, because meson downloads them if they are missing (deploy/subprojects).
DEPENDENCIES="\
library|$PACKAGE_COMPILER|use_compiler|$(compiler_wanted)
library|meson|has_meson|meson 1.0 or later
library|ninja-build|has_program ninja|ninja
library|pkgconf|has_program ${PKG_CONFIG:-pkg-config}|pkg-config
library|protobuf-compiler|has_program protoc|protoc
library|nanopb|has_generator|nanopb's generator, or the Python package protobuf
library|libnghttp2-dev|has_library libnghttp2 1.40|nghttp2 1.40 or later
library|libssl-dev|has_library openssl 3.0|OpenSSL 3.0 or later
library|libxxhash-dev|has_library libxxhash|xxHash
server|libsodium-dev|has_library libsodium|libsodium
server|libjansson-dev|has_library jansson|Jansson
server|libgrpc-dev|has_library grpc 29|gRPC 1.51 or later
server|libsqlite3-dev|has_library sqlite3 3.40|SQLite 3.40 or later
server|libmicrohttpd-dev|has_library libmicrohttpd|libmicrohttpd
quick|libcmocka-dev|has_library cmocka|cmocka
quick|sqlite3|has_program sqlite3|the sqlite3 command
basic|protobuf-compiler-grpc|has_program grpc_python_plugin|grpc_python_plugin
basic|jq|has_program jq|jq
basic|openssl|has_program openssl|the openssl command
grpcio|python3-grpcio|has_module grpc|the Python package grpcio"

# The private environment has the conda-forge packages for all groups.
ENVIRONMENT=${XDG_DATA_HOME:-${HOME:-/root}/.local/share}/chubby/environment
ENVIRONMENT_PACKAGES=('python>=3.11' meson ninja pkgconf protobuf "$CONDA_GRPC" libnghttp2 openssl
	libsodium xxhash jansson 'sqlite>=3.40' libmicrohttpd cmocka jq)
ENVIRONMENT_COMPILER=(binutils gcc=16)

# The options for a new build directory. dependencies_ensure completes these three variables.
MESON_OPTIONS=(-Ddebug_variables=false)
DEPENDENCY_GROUPS=(library server)
uses_environment=''

# ---- what is present --------------------------------------------------------------------------

has_program() # PROGRAM
{
	command -v "$1" >/dev/null
}

has_meson()
{
	has_program meson && [[ $(meson --version 2>/dev/null) != 0.* ]]
}

has_library() # MODULE [VERSION]
{
	local found

	found=$("${PKG_CONFIG:-pkg-config}" --modversion "$1" 2>/dev/null) &&
		[ "$(printf '%s\n' "$found" "${2:-0}" | sort -V | head -n 1)" = "${2:-0}" ]
}

has_module() # MODULE
{
	python3 -c "import $1" 2>/dev/null || /usr/bin/python3 -c "import $1" 2>/dev/null
}

has_generator()
{
	has_program protoc-gen-nanopb || has_module google.protobuf
}

# Prints one line for each dependency of these groups that is not found.
dependencies_missing() # GROUP...
{
	local group package check description

	while IFS='|' read -r group package check description; do
		# shellcheck disable=SC2086 # a command and its arguments
		[[ " $* " != *" $group "* ]] || $check </dev/null ||
			printf '%s (Debian package: %s)\n' "$description" "$package"
	done <<<"$DEPENDENCIES"
}

# Tells the user what is missing, if anything, and how to install it.
dependencies_advise() # GROUP...
{
	local missing

	missing=$(dependencies_missing "$@")
	[ -n "$missing" ] || return 0
	printf 'These dependencies are missing:\n  %s\n' "${missing//$'\n'/$'\n'  }"
	printf 'Install them as "Build dependencies" in docs/building.md describes. Without root,\n'
	printf 'put micromamba, mamba or conda in PATH, and run this command again.\n'
} >&2

# ---- the sources beside use_debian ------------------------------------------------------------

# Uses the tools in PATH, and the libraries that pkg-config finds.
use_present()
{
	local prefix

	use_compiler
	prefix=$("${PKG_CONFIG:-pkg-config}" --variable=prefix grpc 2>/dev/null)
	[[ $prefix != /usr && $prefix != /usr/local && -e $prefix/lib/libgrpc.so ]] || return 0
	MESON_OPTIONS+=("-Dgrpc_prefix=$prefix")
	# conda-forge's pkgconf assumes that the compiler searches the environment by itself.
	export PKG_CONFIG_ALLOW_SYSTEM_CFLAGS=1
}

use_environment()
{
	use_compiler
	export PATH="$ENVIRONMENT/bin:$PATH" PKG_CONFIG_PATH=$ENVIRONMENT/lib/pkgconfig
	export PYTHONNOUSERSITE=1
	use_system_authorities
	unset PKG_CONFIG
	uses_environment=yes
	use_present
}

environment_is_complete()
{
	local wanted=${ENVIRONMENT_PACKAGES[*]}

	grep -qsxF -e "$wanted" -e "$wanted ${ENVIRONMENT_COMPILER[*]}" "$ENVIRONMENT/.complete"
}

# All checkouts of a user share the environment, so only one process may create it at a time.
environment_ensure()
{
	local conda

	! environment_is_complete || return 0
	conda=$(conda_program) && mkdir -p "${ENVIRONMENT%/*}" || return 1
	(
		flock 7 || exit 1
		! environment_is_complete || exit 0
		printf 'Creating a private environment in %s, with %s.\n' "$ENVIRONMENT" "$conda"
		rm -rf "$ENVIRONMENT"
		conda_create "$conda" "$ENVIRONMENT" "${ENVIRONMENT_PACKAGES[@]}" &&
			ln -sf pkgconf "$ENVIRONMENT/bin/pkg-config" &&
			printf '%s\n' "${ENVIRONMENT_PACKAGES[*]}" >"$ENVIRONMENT/.complete"
	) 7>"$ENVIRONMENT.lock"
}

build_uses_environment() # BUILD
{
	grep -qsF "$ENVIRONMENT" "$1/meson-private/cmd_line.txt"
}

# ---- the choice -------------------------------------------------------------------------------

# Whether the remaining packages should come from Debian, although meson could download what it
# needs. That holds for users of Debian's meson, and where root has installed Debian's libraries.
prefers_debian()
{
	[ "$(command -v meson)" -ef /usr/bin/meson ] ||
		{ packages_is_debian && [ -z "$(packages_missing libgrpc-dev)" ] &&
			has_terminal='' packages_find_root; }
}

# Chooses where the dependencies come from, and prepares the variables of this shell for meson.
# LEVEL is build, quick or plain. If something is still missing afterwards, the build may work
# without it, so the caller continues and calls dependencies_advise.
dependencies_ensure() # BUILD LEVEL MAY_INSTALL
{
	local build=$1 install=$3 packages=("${PACKAGES_BUILD[@]}") is_complete=''
	local conda_modules=${CONDA_PREFIX-}/lib/pkgconfig

	case $2 in
	quick) packages+=("${PACKAGES_QUICK[@]}") DEPENDENCY_GROUPS+=(quick) ;;
	plain) packages+=("${PACKAGES_BASIC[@]}") DEPENDENCY_GROUPS+=(quick basic) ;;
	esac
	export PATH="$PATH:/usr/sbin:/sbin"
	if ! use_compiler && [ -z "${CC-}" ]; then
		packages+=("$PACKAGE_COMPILER") ENVIRONMENT_PACKAGES+=("${ENVIRONMENT_COMPILER[@]}")
	fi
	if build_uses_environment "$build" && environment_is_complete; then
		use_environment
		return
	elif packages_is_debian && [ -z "$(packages_missing "${packages[@]}")" ]; then
		use_debian
		return
	fi
	[[ -z ${CONDA_PREFIX-} || ! -e $conda_modules/grpc.pc ]] ||
		export PKG_CONFIG_PATH=${PKG_CONFIG_PATH:+$PKG_CONFIG_PATH:}$conda_modules
	[ -n "$(dependencies_missing "${DEPENDENCY_GROUPS[@]}")" ] || is_complete=yes
	if [ -n "$is_complete" ] && ! prefers_debian; then
		use_present
	elif [ -z "$is_complete" ] && environment_is_complete; then
		use_environment
	# An old release of Debian or Ubuntu has these packages, but in versions that are too old.
	elif [ -n "$install" ] && packages_is_debian && packages_ensure "${packages[@]}" &&
		[ -z "$(use_debian && dependencies_missing library server)" ]; then
		use_debian
	elif [ -z "$is_complete" ] && [ -n "$install" ] && environment_ensure; then
		use_environment
	else
		use_present
	fi
}

# Meson cannot move a configured build to other libraries or another compiler, so this makes it
# configure again. If only the compiler has changed, KEPT_OPTIONS gets the options of the build,
# such as its prefix, for the next `meson setup`.
dependencies_reset_build() # BUILD
{
	KEPT_OPTIONS=()
	[ -e "$1/build.ninja" ] || return 0
	if [ "$(build_uses_environment "$1" && echo yes)" = "$uses_environment" ]; then
		! grep -qF " command = ${CC-} \$ARGS -MD" "$1/build.ninja" || return 0
		# shellcheck disable=SC2034 # the caller reads it
		mapfile -t KEPT_OPTIONS < <(sed -n '/^c_std /d; 1,/^$/s/^\([^ ]*\) = /-D\1=/p' \
			"$1/meson-private/cmd_line.txt")
	fi
	printf 'Configuring %s anew, for another compiler or other libraries.\n' "$1"
	rm -rf "$1/build.ninja" "$1/meson-private"
}
