#!/bin/sh
# The searches of the cache's model. The exit status is 1 if a rule can be left out unnoticed, or if
# a search with all rules finds a violation or does not end.
#
#   cache.sh build/test/model/cache         everything, in two minutes
#   cache.sh build/test/model/cache rules   leaves out each part of the rules of cache.md in turn
#   cache.sh build/test/model/cache full    visits every state with all rules
#   cache.sh build/test/model/cache quick   what takes only a moment of both
#   cache.sh build/test/model/cache 7       tells the stories of rule 7, step by step

# shellcheck source=test/model/searches.sh
. "$(dirname "$0")/searches.sh"

# Most stories need no failover, and a small table is filled sooner.
part() # RULE TEXT OPTION...
{
	rule=$1 text=$2
	shift 2
	without quick "$rule" "$text" log_size=20 failovers=0 "$@"
}

part 1a "a copy is read as long as it is there" no_lease=1
part 1b "the cache lease is counted from the answer's arrival" from_receipt=1
part 1c "an answer tells a whole term, and does not extend the lease" whole_rest=1 term=2 changes=1
part 1d "an answer with an invalidation extends the lease" always_extend=1 stops=1 term=2
part 2 "the lease is looked at after the copy" threads=1 check_last=1 changes=1
part 3a "what was not acknowledged in time is not sent again" forget=1
part 3b "the new lease is taken before the invalid copy is dropped" lease_first=1
part 4a "a change does not wait for readers" no_wait=1
part 4b "a change waits for leases that are given while it waits" newest_lease=1
part 4c "what the same session sends later does not wait behind it" own=1 overtake=1
part 5a "of a Multi only the first path is invalidated" first_only=1 changes=1
part 5b "a change bars the node that it found, not the path" by_instance=1 paths=1
part 6a "a path is cachable again when the change is proposed" cachable_early=1
part 6b "a path is cachable again when the first of two changes is applied" one_flag=1 paths=1
part 7a "an acknowledgement names the path" ack_by_path=1 late=1 paths=1
part 7b "an acknowledgement counts in any epoch" any_epoch=1 late=1 paths=1 failovers=1
part 7c "the client's last number outlives the master" keep_acked=1 paths=1 failovers=1
part 7d "one number acknowledges invalidations that were not sent" newest_only=1 changes=1
part 8a "an invalidation spoils no question" spoil_not=1
part 8b "a new epoch spoils no question" spoil_not=2 changes=1 failovers=1
part 9 "a read joins one that is under way" join=1
part 10 "the writer drops its own copy when it sends, and is not asked" own=1 trust_writer=1
part 11a "the master forgets a reader without a word" evict=1 silent_evict=1
part 11b "a forgotten reader's invalidation holds up no change" evict=1 silent_evict=2
part 12a "an operator ends a session at once" ends=1 end_at_once=1 changes=1
part 12b "an operator's end is not bound to its epoch" \
	ends=1 ghosts=1 unbound=2 paths=1 changes=1 failovers=2
part 12c "a client that gives its cache up goes on reading" exits=1 exit_reads=1 changes=1
part 12d "or takes answers that are under way" exits=1 exit_reads=2 changes=1
part 13a "a new master does not wait" no_barrier=1 changes=1 failovers=1
part 13b "a new master waits by its own, shorter setting" \
	short_barrier=1 term=2 changes=1 failovers=1
part 13c "every creation waits" names=1 all_wait=1 failovers=1
part 13d "a change is not bound to its epoch" ghosts=1 unbound=1 paths=1 changes=1 failovers=2
part 14a "any KeepAlive shows that the cache is empty" attached=1 changes=1 failovers=1
part 14b "the cache outlives the master" no_flush=1 changes=1 failovers=1
part 14c "the former master's lease outlives the emptied cache" \
	keep_lease=1 idle=1 paths=1 changes=1 failovers=1
leases="planned=1 paths=1 changes=1 failovers=1" names="names=1 changes=1 failovers=1"
# shellcheck disable=SC2086 # each of the two is several options
{
	part 15a "leases are given although the log says that there are none" $leases unlogged=1
	part 15b "the log says that there are none while one runs" $leases hasty=1
	part 15c "or while a former master's lease runs" $leases hasty=3 failovers=2
	part 15d "leases are given while lower terms are proposed" $leases logged_only=1
	part 15e "names are cachable although the log does not say so" $names unlogged=1
	part 15f "a directory leaves the log while it has a reader" $names hasty=1
	part 15g "or while an invalidation is not acknowledged" $names hasty=2
	part 15h "or while a former master's lease runs" $names hasty=3 failovers=2
	part 15i "names are cachable while lower terms are proposed" $names logged_only=1
	part 15j "terms are not bound to their epoch" $leases ghosts=1 unbound=3 failovers=2
}

# Unless the options say otherwise, there are 1 session, 2 paths, 2 changes and 1 failover.
with quick "1 path; idle sessions" paths=1 idle=1 log_size=20
with quick "1 change; names" changes=1 names=1 log_size=20
with quick "1 path, threads; a client gives its cache up" paths=1 threads=1 exits=1 log_size=20
with slow "idle sessions; the log says when leases run" idle=1 planned=1
with slow "the log says where names are cached" names=1
with slow "reads by several threads" threads=1
with slow "an operator ends a session" ends=1
with slow "late KeepAlives" late=1
with slow "the master forgets a reader" evict=1
with slow "a lease of two ticks" term=2
with slow "a lease of two ticks; a session stops; no failover" term=2 stops=1 failovers=0
with slow "1 path, 3 changes; idle sessions" paths=1 changes=3 idle=1
with slow "1 path, 2 questions under way; idle sessions" paths=1 reads=2 idle=1
with slow "1 path, 2 failovers; idle sessions, terms, an operator, entries that are found late" \
	paths=1 failovers=2 idle=1 planned=1 ends=1 ghosts=1
with slow "1 change, 2 failovers; idle sessions, terms, names, entries that are found late" \
	changes=1 failovers=2 idle=1 planned=1 names=1 ghosts=1
with slow "1 change; an operator, names, late KeepAlives, threads, idle sessions, a lost reader" \
	changes=1 ends=1 names=1 late=1 threads=1 idle=1 evict=1
with slow "2 sessions, 1 path; idle sessions" sessions=2 paths=1 idle=1
with slow "2 sessions that write themselves, 1 path" sessions=2 paths=1 own=1
finish
