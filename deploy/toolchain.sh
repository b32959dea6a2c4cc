# Chooses the compiler and the build tools. Scripts source this file instead of deploy/packages.sh.
# shellcheck shell=bash

# shellcheck source=deploy/packages.sh
. "$(dirname "${BASH_SOURCE[0]}")/packages.sh"

C23_PROBE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/c23.c
# Each C compiler that is tried, with its C++ compiler.
COMPILERS=(cc:c++ gcc:g++ gcc-16:g++-16 clang-22:clang++-22 clang:clang++)

# Prints the full path of a program, or else the word. It passes over links to ccache, as in
# /usr/lib/ccache, because those search PATH again whenever they run.
program_resolved() # WORD
{
	local path

	while IFS= read -r path; do
		[[ $1 == *ccache || $(readlink -f "$path") != */ccache ]] && break
	done < <(hash -r; type -aP -- "$1")
	printf '%s' "${path:-$1}"
}

# Prints a command with the full path of each program in it, as in "ccache gcc -m32".
command_resolved() # COMMAND
{
	local words word resolved=()

	read -r -a words <<<"$1"
	for word in "${words[@]}"; do
		resolved+=("$(program_resolved "$word")")
	done
	printf '%s\n' "${resolved[*]}"
}

# Exports CC and CXX with full paths, which later changes of PATH do not affect. It takes the
# caller's CC, or else the first compiler in PATH that accepts C23. It fails if there is none.
use_compiler()
{
	local pair cache='' pairs=("${COMPILERS[@]}")

	if [ -n "${CC-}" ]; then
		pairs=("$CC:c++")
	elif command -v ccache >/dev/null; then
		cache='ccache ' # Meson adds it only to a compiler that it has chosen itself.
	fi
	for pair in "${pairs[@]}"; do
		${pair%:*} -std=c2x -fsyntax-only "$C23_PROBE" </dev/null &>/dev/null || continue
		CC=$(command_resolved "$cache${pair%:*}")
		export CC
		if [ -n "${CXX-}" ] || command -v "${pair##*:}" >/dev/null; then
			CXX=$(command_resolved "${CXX:-$cache${pair##*:}}")
			export CXX
		fi
		return 0
	done
	return 1
}

# Describes the compiler that use_compiler has not found.
compiler_wanted()
{
	printf 'GCC 16 or clang 22, or a later version'
	[ -z "${CC-}" ] || printf ', in place of CC=%q' "$CC"
}

# Debian's tools come first, because another Python in PATH would lack Debian's modules. The
# compiler remains the caller's.
use_debian()
{
	use_compiler || :
	export PATH="/usr/sbin:/usr/bin:/sbin:/bin:$PATH"
}

# Installs these Debian packages, and a compiler if the caller has none. Then it calls use_debian.
toolchain_ensure() # PACKAGE...
{
	use_compiler || [ -n "${CC-}" ] || set -- "$@" "$PACKAGE_COMPILER"
	packages_ensure "$@" >&2 || return 1
	use_compiler || { printf 'The build needs %s.\n' "$(compiler_wanted)" >&2; return 1; }
	use_debian
}
