# Builds the bundle: chubbyd with all its libraries, the static tool, their licences and their SBOM.
# deploy/archive and deploy/image package it. They source this file after deploy/toolchain.sh.
# shellcheck shell=bash

BUNDLE_SOURCE=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=deploy/cross.sh
. "$BUNDLE_SOURCE/deploy/cross.sh"

# bundle_prepare changes these for another processor.
bundle_tool_prefix='' bundle_ldd=(ldd)

# Prints the shared libraries of these programs and their dynamic loader, one path per line.
libraries_of() # PROGRAM...
{
	{ "${bundle_ldd[@]}" "$@" 2>/dev/null || :; } |
		sed -n 's/^\t\(.* => \)\?\(\/.*\) (0x.*/\2/p' | sort -u
}

# Installs the compiler and the libraries, and builds the programs for which the variables `daemon`
# and `tool` are still empty. It sets these variables to the results.
bundle_prepare() # ARCH WORK
{
	local arch=$1 at=${CHUBBY_WORK:-$2}/daemon-$1 triplet compiler
	# Line tables let a debugger name inlined functions too.
	local options=(-Dtests=false -Ddebug_variables=false -Db_lto=true)

	toolchain_ensure "${PACKAGES_BUILD[@]}" "${PACKAGES_BUNDLE[@]}"
	mkdir -p "$at"
	if [ "$arch" != "$(dpkg --print-architecture)" ]; then
		triplet=$(cross_triplet "$arch")
		mapfile -t compiler < <(cross_packages "$arch")
		packages_ensure "${compiler[@]}" qemu-user-static
		cross_prepare "$arch" "$at" "${CROSS_SERVER[@]}"
		options+=(--cross-file "$at/cross.ini")
		bundle_tool_prefix=$triplet-
		bundle_ldd=("qemu-${triplet%%-*}-static"
			"$(find "$at/root" -type f -name 'ld-linux*.so.?')" --inhibit-cache
			--library-path "$at/root/lib/$triplet:$at/root/usr/lib/$triplet" --list)
	elif [ -z "$daemon" ] && command -v micromamba >/dev/null; then
		# OpenSSL reads its configuration from the prefix that is written into it. That must
		# be a directory that only root can create, unlike the temporary one.
		[ -e "$at/build/build.ninja" ] || conda_create micromamba "$at/grpc" \
			--relocate-prefix /opt/chubby "$CONDA_GRPC"
		options+=("-Dgrpc_prefix=$at/grpc")
	elif [ -z "$daemon" ]; then
		echo "warning: micromamba is not in PATH, so Debian's older gRPC is bundled"
	fi
	[ -n "$tool" ] || tool=$("$BUNDLE_SOURCE/deploy/static-tool" --arch "$arch" --out "$2")
	if [ -z "$daemon" ]; then
		target_build "$BUNDLE_SOURCE" "$at" daemon/chubbyd "${options[@]}"
		daemon=$at/build/daemon/chubbyd
	fi
} >&2

# Prints where the bundle keeps a library. The parts of glibc work only with their own loader, so
# they are in a directory that the host's loader does not search. No loader searches lib/chubby
# itself, where an earlier archive may have left its glibc.
bundle_path() # LIBRARY
{
	case ${1##*/} in
	ld-linux*) echo lib/chubby/ld.so ;;
	lib[cm].so.* | libdl.so.* | libpthread.so.* | librt.so.* | libresolv.so.* | libmvec.so.* | \
		libutil.so.* | libanl.so.*) echo "lib/chubby/glibc/${1##*/}" ;;
	*) echo "lib/chubby/other/${1##*/}" ;;
	esac
}

# Creates the bundle of `daemon` and `tool`, with the libraries and licences of each PROGRAM.
# The array bundle_libraries then lists the original paths of all libraries.
bundle_make() # DIRECTORY PROGRAM...
{
	local top=$1 server=$1/lib/chubby/chubbyd library

	shift
	mapfile -t bundle_libraries < <(libraries_of "$daemon" "$@")
	if [ ${#bundle_libraries[@]} -eq 0 ]; then
		echo "cannot list the libraries of $daemon: is it for another processor?" >&2
		return 1
	fi
	mkdir -p "$top"/{bin,lib/chubby/{glibc,other},share/chubby}
	install "$tool" "$top/bin/chubby"
	"${bundle_tool_prefix}objcopy" --compress-debug-sections "$daemon" "$server"
	# Unlike a RUNPATH, an RPATH applies to indirect libraries, and overrides LD_LIBRARY_PATH.
	patchelf --remove-rpath "$server"
	# shellcheck disable=SC2016 # the loader expands it
	patchelf --force-rpath --set-rpath '$ORIGIN/other' "$server"
	for library in "${bundle_libraries[@]}"; do
		install "$library" "$top/$(bundle_path "$library")"
		[[ $(readelf --sections "$library") != *.debug_info* ]] ||
			"${bundle_tool_prefix}strip" --strip-debug "$top/$(bundle_path "$library")"
	done
	# Direct dependencies are loaded first. Otherwise a preloaded library with a RUNPATH would
	# select the host's C++ runtime, which may be too old for gRPC.
	patchelf --add-needed libstdc++.so.6 --add-needed libgcc_s.so.1 "$server"
	{
		printf '======== The libraries of chubbyd\n\n'
		python3 "$BUNDLE_SOURCE/deploy/bundle/notices.py" "$@" "${bundle_libraries[@]}"
		printf '\n======== The libraries in bin/chubby\n\n'
		cat "$tool.notices"
	} >"$top/THIRD-PARTY-NOTICES"
	python3 "$BUNDLE_SOURCE/deploy/bundle/sbom.py" "$("$BUNDLE_SOURCE/deploy/version")" \
		"$top/THIRD-PARTY-NOTICES" >"$top/share/chubby/sbom.cdx.json"
}
