"""The rows of chubby_hold.h and chubby_hold.hpp. drivers/rows_holds.cc makes the calls."""
import functools

import changes
from interfaces import CLIENT, ENDS_WAIT, PLUMBING, READS, SQL, headers
from kinds import ELECTION, LOCK
from rows import Change, Interface, Take

driver = functools.partial(headers.driver, "HOLDS=1")
MEANINGS = {"shared": "shared", "ephemeral": "ephemeral", "background": "background",
            "owner": "owner", "address": "address", "lock_delay_ms": "delay"}
EVERYWHERE = "parents deadlock-setting"

HOLD = Take("chubby_hold_acquire", LOCK, uses="chubby_hold_wait chubby_hold_release",
            reports_loss=True)
LEAD = Take("chubby_hold_acquire/election", ELECTION, reports_loss=True)

C = Interface("hold", lambda: headers.functions_of("chubby_hold.h"), driver, [
    HOLD, LEAD,
    Change("chubby_hold_write", changes.WRITE, HOLD, cancels=""),
    Change("chubby_hold_write", changes.WRITE, LEAD, cancels=""),
    Change("chubby_file_write", changes.WRITE_FENCED, HOLD),
    Change("chubby_file_read", changes.READ_FENCED, HOLD),
], {**MEANINGS, "wait_ms": "wait", "fence_name": "fence", "token": "fence"}, {
    CLIENT: "chubby_client_new chubby_client_free",
    READS: """
        chubby_client_read chubby_follower_cancel chubby_follower_fd chubby_follower_free
        chubby_follower_new chubby_follower_next chubby_hold_fd chubby_hold_fence_name
        chubby_hold_is_held chubby_hold_sequencer chubby_hold_token""",
    ENDS_WAIT: "chubby_client_cancel chubby_hold_cancel chubby_hold_free",
    SQL: "chubby_hold_fence_sql",
    PLUMBING: "client hold path data size_bytes reserved",
}, everywhere=EVERYWHERE)

ACQUIRED = Take("client::acquire", LOCK, uses="lock_delay hold::wait(stop) hold::release",
                reports_loss=True)

CPP = Interface("cpp", lambda: headers.methods_of("chubby_hold.hpp"), driver, [
    ACQUIRED,
    Take("client::acquire/election", ELECTION, reports_loss=True),
    Take("client::acquire(stop)", LOCK),
    Take("client::acquire(stop)/election", ELECTION),
    Change("hold::write", changes.WRITE, ACQUIRED, cancels=""),
    Change("hold::write_file", changes.WRITE_FENCED, ACQUIRED),
    Change("hold::read_file", changes.READ_FENCED, ACQUIRED),
], {**MEANINGS, "limit": "wait", "delay": "delay"}, {
    CLIENT: "client::client",
    READS: """
        client::follow_file client::follow_leader client::get client::read follower::cancel
        follower::fd follower::get follower::next follower::next(stop) hold::bool hold::error
        hold::fd hold::fence_name hold::get hold::is_held hold::sequencer hold::token hold::wait
        timeout::ms timeout::timeout value::bool value::error value::text value::version""",
    ENDS_WAIT: "client::cancel hold::cancel hold::reset",
    SQL: "hold::fence_sql",
    PLUMBING: "path data stop reserved",
}, everywhere=EVERYWHERE)
