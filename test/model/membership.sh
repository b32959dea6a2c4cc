#!/bin/sh
# The searches of the model of membership. The exit status is 1 if a rule can be left out unnoticed,
# or if a search with all rules finds a violation or does not end.
#
#   membership.sh build/test/model/membership         everything, in 25 minutes and 4 GiB
#   membership.sh build/test/model/membership rules   leaves out the rules of membership.md in turn
#   membership.sh build/test/model/membership full    visits every state with all rules
#   membership.sh build/test/model/membership quick   what takes only a moment of both
#   membership.sh build/test/model/membership 5       tells the stories of rule 5, step by step

# shellcheck source=test/model/searches.sh
. "$(dirname "$0")/searches.sh"

# Random walks find these stories. The seed is fixed, so the time limit only ends a search that
# finds nothing. Where a story is told, the walks go on for a while to find a shorter one.
walks="walks=2 seconds=300"
case $what in [0-9]*) walks="walks=1 seconds=20" ;; esac
part() # SPEED RULE TEXT OPTION...
{
	speed=$1 rule=$2 text=$3
	shift 3
	# shellcheck disable=SC2086 # two options
	without "$speed" "$rule" "$text" $walks acceptors=4 ballots=3 slots=4 changes=2 "$@"
}

part quick 1 "a blank disk votes again by one replica's word" amnesia=2
part quick 2 "a blank disk votes on in its old incarnation" amnesia=1
part quick 3 "changes do not name the one that they follow" no_void=1 ghosts=1 alpha=2
part slow 4 "proposals do not wait for slot - alpha" no_alpha=1
part slow 5 "there is no phase 1 among new voters" no_second=1
part quick 6a "the newest change in the own log counts for every slot" \
	newest=1 acceptors=5 members=15 slots=1
part slow 6b "the newest chosen change counts for every slot" newest=2 alpha=3 wait=0
part quick 7 "who is no member leads on" outsiders=1 lease=1
part slow 8a "a lease outlives the voters among whom it was counted" lease_rule=3 lease=1
part slow 8b "the voters in force give the lease; several are exchanged at once" \
	lease_rule=1 lease=1 lease_p1=0 jump=1 wait=0 alpha=2 ballots=2 slots=3
part quick 8c "the newest voters give the lease; two changes are under way" \
	lease_rule=2 lease=1 wait=0 alpha=2
part quick 9 "a master serves before its first own entry is chosen" no_epoch=1 lease=1
part quick 10a "changes do not wait for each other" wait=0 live=1
part quick 10b "a change is complete once a majority knows the change itself" wait=1 alpha=2 live=1
part quick 10c "a majority knows, but not on its disks" durable=0 restarts=1 live=1
part quick 17 "doubtful memory is copied from any majority of the others" \
	doubt=1 acceptors=3 slots=2 changes=0
part slow 18 "doubtful memory is copied from a majority of former members" doubt=2 stale=1 slots=3

small="log_size=20 acceptors=3 changes=0"
large="log_size=27 acceptors=4 ballots=2 slots=3 changes=2"
# shellcheck disable=SC2086 # each of the two is several options
{
	with quick "doubtful memory; a majority promised more" $small doubt=2 ballots=3 slots=1
	with quick "the same with two slots" $small doubt=2 ballots=2 slots=2
	with quick "doubtful memory; the owner's word" $small doubt=3 ballots=2 slots=2
	with slow "values and progress" $large live=1
	with slow "values and progress; one restart" $large live=1 restarts=1
	with slow "the lease" $large lease=1
	with slow "values and progress; alpha 2" $large live=1 alpha=2 ghosts=1
	with slow "the lease; alpha 2" $large lease=1 alpha=2
	with slow "the lease, by the voters in force alone" $large lease=1 lease_rule=1
}
finish
