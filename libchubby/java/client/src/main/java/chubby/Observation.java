package chubby;

import java.time.Duration;

/** One wait and the hold that follows it, for the client's observer. It belongs to the owner. */
final class Observation {
    private final Cell cell;
    private final String path;
    private long beganNs = System.nanoTime();
    private boolean isWaiting = true;
    private long token;

    private Observation(Cell cell, String path) {
        this.cell = cell;
        this.path = path;
    }

    /** Returns null if the client has no observer. Any thread may call this. */
    static Observation begin(Cell cell, String path) {
        return cell.settings.observer == null ? null : new Observation(cell, path);
    }

    void failed(String why) {
        if (isWaiting) {
            report(LockEvent.Kind.NOT_ACQUIRED, why);
            isWaiting = false;
        }
    }

    void acquired(Handle handle) {
        if (isWaiting) {
            token = handle.grant.getFencingToken();
            report(LockEvent.Kind.ACQUIRED, "");
            isWaiting = false;
            handle.observation = this;
            handle.reportEnd();
        }
    }

    /** The reason is null after a release. */
    void ended(String whyLost) {
        report(whyLost == null ? LockEvent.Kind.RELEASED : LockEvent.Kind.LOST,
                whyLost == null ? "" : whyLost);
    }

    private void report(LockEvent.Kind kind, String reason) {
        long nowNs = System.nanoTime();
        LockEvent event =
                new LockEvent(kind, path, Duration.ofNanos(nowNs - beganNs), token, reason);
        cell.threads.observations.add(() -> cell.settings.observer.observe(event));
        beganNs = nowNs;
    }
}
