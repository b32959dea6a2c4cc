# Builds chubbyd with a current gRPC, and finds the libraries to bundle with a program.
# deploy/archive, deploy/image and deploy/wheel source this file after deploy/packages.sh.
# shellcheck shell=bash

# Builds WORK/chubbyd, whose libraries stay in WORK/grpc.
daemon_build() # SOURCE WORK
{
	local options=(-Dtests=false -Ddebug=false -Db_lto=true)

	if command -v micromamba >/dev/null; then
		# OpenSSL reads its configuration from the prefix that is written into it. That must
		# be a directory that only root can create, unlike the temporary one.
		conda_create micromamba "$2/grpc" --relocate-prefix /opt/chubby "$CONDA_GRPC" ||
			return 1
		options+=("-Dgrpc_prefix=$2/grpc")
	else
		echo "warning: micromamba is not in PATH, so Debian's older gRPC is bundled" >&2
	fi
	if ! { meson setup "${options[@]}" "$2/build" "$1" &&
		ninja -C "$2/build" daemon/chubbyd; } >"$2/log" 2>&1; then
		tail -n 40 "$2/log" >&2
		return 1
	fi
	mv "$2/build/daemon/chubbyd" "$2/chubbyd"
}

# Prints the shared libraries of these programs and their dynamic loader, one path per line.
libraries_of() # PROGRAM...
{
	{ ldd "$@" 2>/dev/null || :; } | sed -n 's/^\t\(.* => \)\?\(\/.*\) (0x.*/\2/p' | sort -u
}

# Copies the daemon without its symbols, and without the search path of the build.
daemon_copy() # DAEMON TARGET
{
	strip -o "$2" "$1" && patchelf --remove-rpath "$2"
}
