# What cache.sh and membership.sh share. They source it with their own arguments: MODEL [WHAT].
# shellcheck shell=sh
set -u
if [ $# -lt 1 ] || [ $# -gt 2 ]; then
	echo "usage: $0 MODEL [all | rules | full | quick | NUMBER]" >&2
	exit 64
fi
model=$1 what=${2:-all} searches=0 failures=0

# Runs the model, and counts a failure unless it ends with the wanted status.
search() # STATUS TITLE OPTION...
{
	wanted=$1 title=$2
	shift 2
	output=$("$model" "$@" 2>&1)
	status=$?
	searches=$((searches + 1))
	if [ $status -ne "$wanted" ]; then
		failures=$((failures + 1))
		printf 'FAILED %s (%s): status %d\n%s\n' "$title" "$*" $status "$output"
		return
	fi
	case $what in
	[0-9]*) printf '%s (%s)\n%s\n\n' "$title" "$*" "$output" ;;
	*) printf '%s\n    %s\n' "$title" "$(printf '%s\n' "$output" | head -n 1)" ;;
	esac
}

# Without this part of a rule the model must find a story. The first word is `quick` if that takes
# only a moment, and `slow` otherwise.
without() # SPEED RULE TEXT OPTION...
{
	case $what in all | rules | "$1" | "$2" | "${2%[a-z]}") ;; *) return ;; esac
	title="rule $2 is left out: $3"
	shift 3
	search 1 "$title" "$@"
}

# With all rules the model must visit every state, and find nothing.
with() # SPEED TEXT OPTION...
{
	case $what in all | full | "$1") ;; *) return ;; esac
	title="all rules: $2"
	shift 2
	search 0 "$title" "$@"
}

finish()
{
	echo "$searches searches, $failures failed"
	[ $searches -gt 0 ] && [ $failures -eq 0 ]
}
