#!/bin/sh
# The shell worker of fence_pauses_test.py, which describes the protocol.
set -eu

if [ $# -eq 0 ]; then
	exec chubby lock --lease "${LEASE_MS}ms" --lock-delay 0 --kill-after 10m "$LOCK" -- \
		sh "$0" locked
fi

# The script continues after it has lost the lock, so that only the fence protects the data.
trap '' TERM

# psql stores only single rows in variables, so the counter needs a query of its own.
transaction="BEGIN;
CALL chubby.take_fence('$CHUBBY_FENCE_NAME', $CHUBBY_FENCING_TOKEN, $IDLE_MS);
SELECT value + 1 AS next FROM counters WHERE id = $COUNTER \\gset
$QUERY;
${COPY_FILE:+\\copy bulk FROM '$COPY_FILE'}
CALL store($COUNTER, :next, '$PGAPPNAME');
COMMIT;
\\echo committed :next"
lines=$(printf '%s\n' "$transaction" | wc -l)

echo held
while read -r count; do
	if yes "$transaction" | head -n $((count * lines)) |
		stdbuf -oL psql -XqAt -v ON_ERROR_STOP=1 -o /dev/null; then
		echo "done"
	else
		echo failed
	fi
done
