# Builds programs for this or another processor. The packaging scripts and tests source this file
# after deploy/toolchain.sh.
# shellcheck shell=bash

# The libraries that the tool is linked with, and those that it needs only for their headers.
CROSS_LINKED=(libc6-dev libssl-dev libnghttp2-dev libjansson-dev libnanopb-dev)
CROSS_HEADERS=(libxxhash-dev uthash-dev)
# The additional libraries of the server.
# shellcheck disable=SC2034
CROSS_SERVER=(libgrpc-dev libsqlite3-dev libsodium-dev libbsd-dev libmicrohttpd-dev)

# Builds a target in DIR/build, which may exist already. It shows the output only after a failure.
target_build() # SOURCE DIR TARGET OPTION...
{
	mkdir -p "$2" || return 1
	# With CCACHE_BASEDIR, ccache disregards the name of a temporary directory.
	if ! { { [ -e "$2/build/build.ninja" ] || meson setup "${@:4}" "$2/build" "$1"; } &&
		CCACHE_BASEDIR=$2 ninja -C "$2/build" "$3"; } >"$2/log" 2>&1; then
		tail -n 40 "$2/log" >&2
		return 1
	fi
}

# Prints the compilers' name of an architecture of Debian.
cross_triplet() # ARCH
{
	case $1 in
	amd64) echo x86_64-linux-gnu ;;
	arm64) echo aarch64-linux-gnu ;;
	armhf) echo arm-linux-gnueabihf ;;
	*) return 1 ;;
	esac
}

# Prints the packages of this machine that such a build needs. Debian's cross GCC is too old to
# compile chubby, but clang uses its start files and its linker.
cross_packages() # ARCH
{
	local triplet

	triplet=$(cross_triplet "$1") &&
		printf '%s\n' "$PACKAGE_COMPILER" "gcc-${triplet//_/-}" "libc6-dev-$1-cross"
}

# Downloads these packages and what they depend on into DIR/packages, and unpacks them into
# DIR/root. apt takes this machine's sources, but keeps its state in DIR: dpkg learns nothing of the
# architecture, and no root is needed. A .list file beside each package names its files.
cross_unpack() # ARCH DIR PACKAGE...
{
	local arch=$1 at=$2 package
	local apt=(apt-get -qq -o "APT::Architecture=$arch" -o "APT::Architectures=$arch"
		-o "Dir::State=$at/apt" -o "Dir::State::status=$at/apt/status"
		-o "Dir::Cache=$at/apt" -o "Dir::Cache::archives=$at/packages"
		-o Acquire::Languages=none -o Acquire::Retries=3
		-o "APT::Sandbox::User=$(id -un)")

	shift 2
	mkdir -p "$at/apt/lists/partial" "$at/packages/partial" "$at/root" || return 1
	: >"$at/apt/status"
	"${apt[@]}" update </dev/null || return 1
	"${apt[@]}" install -y --download-only --no-install-recommends "$@" </dev/null || return 1
	for package in "$at"/packages/*.deb; do
		dpkg-deb --vextract "$package" "$at/root" >"${package%.deb}.list" || return 1
	done
}

# Makes DIR/cross.ini for `meson setup --cross-file`, and the libraries that it names: those of
# the tool, and each PACKAGE. If the file exists, it does nothing.
cross_prepare() # ARCH DIR PACKAGE...
{
	local arch=$1 at=$2 triplet family cache=''

	[ ! -e "$at/cross.ini" ] || return 0
	! command -v ccache >/dev/null || cache="'ccache', "
	triplet=$(cross_triplet "$arch") || return 1
	family=${triplet%%-*}
	cross_unpack "$arch" "$at" "${CROSS_LINKED[@]}" "${CROSS_HEADERS[@]}" "${@:3}" || return 1
	# The compiler has a C library of its own, which this one must not be mixed with.
	dpkg-deb --contents "$at"/packages/libc6-dev_*.deb | awk '!/^d/ { print $6 }' |
		(cd "$at/root" && xargs rm -f) || return 1
	cat >"$at/cross.ini" <<END
[binaries]
c = [$cache'$PACKAGE_COMPILER', '--target=$triplet']
ar = '$triplet-ar'
strip = '$triplet-strip'
pkgconfig = 'pkg-config'

[properties]
sys_root = '$at/root'
pkg_config_libdir = '$at/root/usr/lib/$triplet/pkgconfig'

[built-in options]
c_args = ['-isystem', '$at/root/usr/include', '-isystem', '$at/root/usr/include/$triplet']
c_link_args = ['-L$at/root/usr/lib/$triplet',
  '-Wl,-rpath-link,$at/root/usr/lib/$triplet:$at/root/lib/$triplet']

[host_machine]
system = 'linux'
cpu_family = '$family'
cpu = '$family'
endian = 'little'
END
}
