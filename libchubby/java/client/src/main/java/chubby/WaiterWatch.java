package chubby;

import chubby.internal.Wire;

/**
 * Tells a holder when another client waits for its lock. The reply to a new watch says whether
 * there is a waiter now. A pushed event is only a reason to ask again, because the request that
 * caused it may already have ended. It belongs to the owner.
 */
final class WaiterWatch {
    volatile boolean hasWaiter;
    volatile boolean hasFailed;

    private final Handle handle;
    private final Runnable bell;
    private Calls.Call call;

    /** Replaces the lock's previous watch. The bell runs when there is a waiter or a failure. */
    WaiterWatch(FencedLock lock, Runnable bell) {
        this.bell = bell;
        handle = lock.handle;
        handle.session.cell.run(() -> {
            handle.waiterWatch = this;
            ask();
        });
    }

    /** Called for each event of the handle, and on each new link. */
    void ask() {
        Calls calls = handle.session.calls;
        if (hasWaiter || hasFailed || handle.loss != null || calls.isOpen(call)) {
            return;
        }
        call = calls.start(Request.watchWaiters(handle.id), (answer, failure) -> {
            hasFailed = failure != null;
            hasWaiter = answer != null && answer.getWatch().getEventsList().stream().anyMatch(
                    event -> event.getKind() == Wire.EventKind.EVENT_CONFLICTING_LOCK_REQUEST);
            if (hasWaiter || hasFailed) {
                bell.run();
            }
        });
    }
}
