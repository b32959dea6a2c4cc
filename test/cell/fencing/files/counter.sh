#!/bin/sh
# Does the same as counter.c, with the tool $CHUBBY.
lock=/ls/local/counter

case $1 in
read) exec "$CHUBBY" fence read "$2" --lock $lock --token "$3" --timeout 60s ;;
write) exec "$CHUBBY" fence write "$2" --lock $lock --token "$3" --timeout 60s -- printf %s "$4" ;;
count)
	while [ ! -e "$3" ]; do
		"$CHUBBY" lock $lock --lock-delay 0s --timeout 5s -- sh "$0" increment "$2"
	done
	exit 0
	;;
esac

# The job goes on after the loss of its lock, so that the fence has to stop it.
trap '' TERM
old=$("$CHUBBY" fence read "$2" --timeout 60s) &&
	printf %s $((old + 1)) | "$CHUBBY" fence write "$2" --timeout 60s
case $? in
0) echo $((old + 1)) ;;
2) echo missing ;;
3) echo stale ;;
esac
