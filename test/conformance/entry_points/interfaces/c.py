"""The rows of chubby.h. drivers/rows_c.cc makes the calls."""
import changes
from interfaces import (CLIENT, DELETE_TAKES_LOCK, ENDS_WAIT, NO_LOCK, PLAIN, PLUMBING, READS,
                        headers)
from kinds import CLAIM, ELECTION, JOB, LOCK, SEVERAL, SHARD, SLOT
from rows import TRY, Change, Interface, KnownFault, Take

STARTED = "cancel discard"
ON_HANDLE = "chubby_set_sequencer"
ACQUIRING = "chubby_set_owner chubby_set_wait_flags"


def both(form, name, what, blocking="cancel", suffix="", **more):
    """Returns the rows of a blocking call, and of its asynchronous form."""
    return [form(name + suffix, what, cancels=blocking, **more),
            form(f"{name}_start+{name}_finish{suffix}", what, cancels=STARTED, **more)]


def multis(form, what, suffix="", **more):
    return [*both(form, "chubby_multi", what, "", suffix, **more),
            form(f"chubby_multi_numbered{suffix}", what, cancels="", **more),
            form(f"chubby_multi_start+chubby_multi_numbered_finish{suffix}", what, cancels=STARTED,
                 **more)]


GUARDS = "token holder exists absent unchanged"
HANDLE, STARTED_HANDLE = both(Take, "chubby_acquire", LOCK, "cancel poison", adds="handle",
                              uses=f"{ACQUIRING} chubby_close chubby_close_start")
CLAIMED, STARTED_CLAIM = both(Take, "chubby_claim", CLAIM)
TAKEN = Take("chubby_queue_take", JOB, uses="chubby_queue_new chubby_job_release")
UNLOCKING = "chubby_unlock_start chubby_unlock_finish"

ROWS = [
    HANDLE, STARTED_HANDLE, CLAIMED, STARTED_CLAIM, TAKEN,
    Take("chubby_lock", LOCK, uses="chubby_unlock"),
    Take("chubby_lock_as", LOCK),
    Take("chubby_lock_all", SEVERAL),
    Take("chubby_lock_all_ephemeral", SEVERAL, adds="per-key"),
    Take("chubby_lock_ephemeral", LOCK, adds="per-key"),
    # These two leave it to the caller to begin again after a deletion.
    Take("chubby_lock_ephemeral_start+chubby_lock_ephemeral_finish", LOCK, uses=UNLOCKING,
         adds="per-key handle", cancels=STARTED, reports_loss=True),
    Take("chubby_open_locked_start+chubby_open_locked_finish", LOCK, uses=UNLOCKING, adds="handle",
         cancels=STARTED, reports_loss=True),
    *multis(Take, LOCK, "/acquire", waits=(TRY,), adds="handle"),
    Take("chubby_election_await", ELECTION, uses="chubby_election_new chubby_election_resign"),
    Take("chubby_semaphore_acquire", SLOT,
         uses="chubby_semaphore_new chubby_semaphore_set_owner chubby_semaphore_release"),
    Take("chubby_shards_run", SHARD, uses="chubby_shards_new chubby_shards_set_name "
         "chubby_shards_set_address chubby_shards_set_lock_delay chubby_shards_leave"),

    *both(Change, "chubby_set", changes.WRITE, "", uses=ON_HANDLE),
    *both(Change, "chubby_set_acl", changes.SET_ACL, "", uses=ON_HANDLE),
    *both(Change, "chubby_delete", changes.DELETE, "", uses=ON_HANDLE),
    *both(Change, "chubby_delete_if_unused", changes.DELETE_UNUSED, "", uses=ON_HANDLE),
    *both(Change, "chubby_acquire", changes.ACQUIRE, "", "/guarded", uses=ON_HANDLE),
    *both(Change, "chubby_release", changes.RELEASE, "", under=HANDLE),
    Change("chubby_delete", changes.DELETE_HELD, HANDLE),
    *multis(Change, changes.TRANSACTION, uses=ON_HANDLE),
    *multis(Change, changes.TRANSACTION, "/own", under=HANDLE, lacks=f"{GUARDS} generation"),
    *multis(Change, changes.DELETE, "/delete", lacks=GUARDS),
    *multis(Change, changes.RELEASE, "/release", under=HANDLE, lacks=f"{GUARDS} generation"),
    *both(Change, "chubby_claim_extend", changes.EXTEND, "", under=CLAIMED),
    *both(Change, "chubby_claim_release", changes.UNCLAIM, "", under=CLAIMED),
    Change("chubby_job_consume", changes.CONSUME, TAKEN),
    Change("chubby_job_fail", changes.FAIL, TAKEN),
    Change("chubby_job_return", changes.RETURN, TAKEN),
    Change("chubby_job_return_unread", changes.RETURN, TAKEN),
    Change("return", changes.FAIL, TAKEN, uses="chubby_job_release", adds="unconfirmed",
           cancels=""),
    Change("chubby_queue_remove", changes.REMOVE_JOB),
]

MEANINGS = {
    "mode": "shared", "wait_ms": "wait", "lock_delay_ms": "delay zeroed", "owner": "owner",
    "CHUBBY_REFUSE_DEADLOCK": "deadlock", "CHUBBY_PROBE": "probe", "id": "id", "life_ms": "ttl",
    "flags": "ephemeral", "address": "address", "slots": "slots", "shards": "shards",
    "name": "name", "chubby_shards_set_address address": "owner", "token": "claim-token",
    "sequencer": "sequencer", "expected_generation": "generation",
    "chubby_set_acl expected_generation": "acl-generation",
    "chubby_set_acl_start expected_generation": "acl-generation",
    "number": "generation", "chubby_queue_remove number": "job",
    "CHUBBY_GUARD_EXISTS": "exists", "CHUBBY_GUARD_ABSENT": "absent",
    "CHUBBY_GUARD_GENERATION": "unchanged", "CHUBBY_GUARD_HOLDER": "holder",
    "CHUBBY_GUARD_TOKEN": "token",
}

REASONS = {
    CLIENT: """
        chubby_abandon chubby_config_connect chubby_config_connect_start chubby_config_covers
        chubby_config_free chubby_config_new chubby_config_set chubby_connect
        chubby_connect_start chubby_disconnect chubby_options_default chubby_share_connections
        chubby_use_tls""",
    READS: """
        chubby_acquire_options_default chubby_assignment_compute chubby_assignment_free
        chubby_assignment_new chubby_cache_statistic chubby_call_is_done chubby_call_notify
        chubby_call_wait chubby_changes chubby_changes_finish chubby_changes_free
        chubby_changes_start chubby_check_sequencer chubby_check_sequencer_finish
        chubby_check_sequencer_start chubby_claim_fence_name chubby_claim_free chubby_claim_id
        chubby_claim_left_ms chubby_claim_sequencer chubby_claim_token chubby_claim_was_held
        chubby_code_name chubby_code_text chubby_contender_claim_left_ms chubby_contenders
        chubby_contenders_finish chubby_contenders_free chubby_contenders_start
        chubby_contents_free chubby_data_watch_free chubby_data_watch_new chubby_dir_free
        chubby_election_get_leader chubby_election_handle chubby_election_next_leader
        chubby_event_free chubby_fence_name chubby_get chubby_get_acl chubby_get_acl_finish
        chubby_get_acl_start chubby_get_finish chubby_get_start chubby_get_with chubby_is_held
        chubby_job_contents chubby_job_handle chubby_job_number chubby_job_tries chubby_key_name
        chubby_list chubby_lock_fence_name chubby_lock_handle chubby_lock_is_held
        chubby_lock_sequencer chubby_lock_token chubby_mark_lost chubby_members_cancel
        chubby_members_count chubby_members_free chubby_members_name chubby_members_new
        chubby_members_next chubby_members_set_log chubby_members_value chubby_next_event
        chubby_offer_finish chubby_offer_start chubby_path chubby_queue_get_retries
        chubby_queue_get_tries chubby_queue_list chubby_queue_list_dead chubby_read
        chubby_read_dir chubby_read_dir_finish chubby_read_dir_start chubby_read_finish
        chubby_read_start chubby_read_with chubby_semaphore_get_usage chubby_semaphore_handle
        chubby_semaphore_slot chubby_sequencer chubby_session_id chubby_session_is_expired
        chubby_session_is_refused chubby_session_is_safe chubby_session_lease_left_ms
        chubby_session_lease_overdue_ms chubby_shard_fail chubby_shard_of chubby_shard_on_stop
        chubby_shard_wait chubby_shards_set_log chubby_stat chubby_stat_finish chubby_stat_start
        chubby_stat_with chubby_token chubby_version chubby_watch chubby_watch_finish
        chubby_watch_start""",
    ENDS_WAIT: """
        chubby_call_cancel chubby_call_discard chubby_election_cancel chubby_election_free
        chubby_job_cancel chubby_job_free chubby_poison chubby_queue_cancel chubby_queue_free
        chubby_semaphore_cancel chubby_semaphore_free chubby_shards_free""",
    PLAIN: """
        chubby_open chubby_open_finish chubby_open_start chubby_queue_put chubby_queue_retry
        chubby_queue_set_retries chubby_semaphore_resize""",
    NO_LOCK: """
        chubby_barrier_cancel chubby_barrier_enter chubby_barrier_free chubby_barrier_leave
        chubby_barrier_new chubby_barrier_set_name chubby_barrier_set_resume chubby_barrier_wait
        chubby_registration_free chubby_registration_new chubby_registration_publish
        chubby_registration_set_log""",
    PLUMBING: """
        cell config handle lock election semaphore queue job call done context work path paths
        count data size_bytes acl node_kind CHUBBY_OP_ACQUIRE CHUBBY_OP_CREATE CHUBBY_OP_DELETE
        CHUBBY_OP_RELEASE CHUBBY_OP_WRITE""",
    "The guards of a transaction cover these as they cover CHUBBY_OP_CREATE.": """
        CHUBBY_OP_CREATE_EPHEMERAL CHUBBY_OP_CREATE_EPHEMERAL_NUMBERED CHUBBY_OP_CREATE_NUMBERED""",
}

C = Interface(
    "c", lambda: headers.functions_of("chubby.h"), headers.driver, ROWS, MEANINGS, REASONS,
    everywhere="deadlock-setting", known_faults=(
        DELETE_TAKES_LOCK,
        KnownFault("Options that a program fills itself have no lock-delay.",
                   r"zeroed", r"the cell shows .*'lock_delay_ms': 0}, in place of")))
