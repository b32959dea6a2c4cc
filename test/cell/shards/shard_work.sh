#!/bin/sh
# The work on one shard under `chubby shards`: shard_work.sh CHUBBY NAME. See group.py.
chubby=$1 name=$2 shard=$CHUBBY_SHARD sleeper=

report() {
	echo "$1 $shard $CHUBBY_FENCING_TOKEN $name $2" >>log
}

finish() {
	while [ -e "linger-$shard" ]; do sleep 0.05; done
	report end -
	exit 0
}

told() {
	trap '' TERM
	[ -z "$sleeper" ] || kill -9 "$!" 2>/dev/null
	report told -
	finish
}

[ ! -e "fail-$name" ] || exit 1
trap told TERM
report begin "$CHUBBY_SEQUENCER"
[ ! -e "quit-$shard" ] || finish
while [ -e "count-$shard" ]; do
	n=$("$chubby" fence read "count-$shard") || n=
	sleep 0.5
	[ -n "$n" ] || continue
	# A signal could kill an `echo` in a pipe, and then the file would be written empty.
	"$chubby" fence write "count-$shard" <<-END && report wrote $((n + 1))
		$((n + 1))
	END
done
sleeper=yes
while :; do
	sleep 100000 &
	wait
done
