package chubby;

import chubby.internal.Wire;
import java.util.function.Supplier;

/**
 * Keeps a new worker out of its group while a crashed member's shards are unavailable. See "Pass
 * the gate" in docs/recipes/node-layouts.md. Only the thread of the membership uses it.
 */
final class ShardGate {
    private static final int MAX_ROLL_CALLS = 16;
    private static final int POLL_MS = 500;
    private static final int MARGIN_MS = 1000;
    private static final int DEFAULT_LOCK_DELAY_MS = 15_000;

    /** Waits until the bell rings or the time has come, and then advances the gate. */
    interface Waiting {
        void until(long timeMs) throws InterruptedException;
    }

    private final Shards group;
    private final String name;
    private final Supplier<Acquisition> requests;
    private final Runnable bell;
    /** The pending or granted request, or null if the worker does not use the gate. */
    private Acquisition request;
    private WaiterWatch watch;
    private boolean isExclusive;
    private boolean isAdmitted;
    private int rollCalls;

    ShardGate(Shards group, String name, Supplier<Acquisition> requests, Runnable bell) {
        this.group = group;
        this.name = name;
        this.requests = requests;
        this.bell = bell;
    }

    /** Starts to answer roll calls without making one. */
    void skip() {
        ask(false);
    }

    /** Returns when the worker may join. */
    void pass(Session session, Waiting waiting) throws InterruptedException {
        Wire.AcquireRequest.Builder options = group.options.request();
        long limitMs = group.cell.settings.lease.toMillis() + MARGIN_MS
                + (options.hasLockDelayMs() ? options.getLockDelayMs() : DEFAULT_LOCK_DELAY_MS);
        ask(true);
        long endMs = Deadline.nowMs() + limitMs;
        long pollMs = Deadline.nowMs() + POLL_MS;
        int polls = 0;
        while (!isAdmitted && request != null && Deadline.nowMs() < endMs) {
            if (Deadline.nowMs() < pollMs) {
                waiting.until(Math.min(pollMs, endMs));
                continue;
            }
            if (isDeserted(session)) {
                endMs = Math.min(endMs, Deadline.nowMs() + MARGIN_MS);
            } else if (++polls == 2) {
                group.warn("waiting to join for up to " + limitMs / 1000 + " s, because a member "
                        + "has crashed or is not responding", null);
            }
            pollMs = Deadline.nowMs() + POLL_MS;
        }
        if (request != null && isExclusive) {
            ask(false);
        }
    }

    /** Tells whether no member has answered the roll call. */
    private boolean isDeserted(Session session) throws InterruptedException {
        Deadline deadline = group.cell.callDeadline();
        try {
            Wire.Stat members = Nodes.stat(session, group.path + "/members", deadline);
            Wire.Stat gate = Nodes.stat(session, group.path + "/gate", deadline);
            boolean isShared = gate.getLockMode() == Wire.LockMode.LOCK_SHARED;
            return members.getChildCount() <= (isShared ? gate.getHolderCount() : 0);
        } catch (ChubbyException e) {
            // The gate is optional, so a worker that cannot inspect it does not keep waiting.
            return true;
        }
    }

    /** Reacts to a grant, a roll call or a failure. */
    void advance() {
        if (request == null || !request.result.isDone()) {
            return;
        }
        if (request.result.isCompletedExceptionally() || !request.result.join().isHeld()) {
            close();
        } else if (isExclusive) {
            ask(false);
        } else if (watch == null) {
            isAdmitted = true;
            watch = new WaiterWatch(request.result.join(), bell);
        } else if (watch.hasFailed) {
            close();
        } else if (watch.hasWaiter) {
            close();
            if (++rollCalls < MAX_ROLL_CALLS) {
                ask(false);
            }
        }
    }

    private void ask(boolean exclusive) {
        boolean exists = rollCalls > 0 || request != null && request.result.isDone();
        close();
        isExclusive = exclusive;
        request = requests.get();
        request.acquire.setOwner(name);
        if (exists) {
            // Opening an existing file does not cost a log entry.
            request.open.setCreate(Wire.OpenRequest.Create.CREATE_NEVER);
        }
        if (exclusive) {
            request.acquire.setLockDelayMs(0);
        } else {
            request.acquire.setMode(Wire.LockMode.LOCK_SHARED);
        }
        request.start().result.whenComplete((lock, failure) -> bell.run());
    }

    /** Cancels the request, or releases the lock. */
    void close() {
        if (request != null) {
            request.cancel();
            request = null;
            watch = null;
        }
    }
}
