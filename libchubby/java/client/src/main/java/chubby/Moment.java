package chubby;

/**
 * A moment by which a lease or a claim is measured. The monotonic clock stands still while the
 * machine is suspended, so the wall clock counts too. If only the wall clock has advanced, the
 * {@link Uptime} tells whether it was merely set forward. In any doubt, it was a suspend.
 */
record Moment(long monotonicMs, long unixMs, long uptimeMs) {
    /** A smaller difference between the clocks is not worth reading a file. */
    private static final int NOISE_MS = 100;
    /**
     * A larger step always counts as a suspend. The uptime of a virtual machine may stand still
     * while its host sleeps, and then the correction of the wall clock is the only evidence.
     */
    private static final int STEP_MAX_MS = 60_000;

    static Moment now() {
        return new Moment(Deadline.nowMs(), System.currentTimeMillis(), Uptime.nowMs());
    }

    Moment plus(long ms) {
        return new Moment(monotonicMs + ms, unixMs + ms,
                uptimeMs == Uptime.UNKNOWN ? uptimeMs : uptimeMs + ms);
    }

    /** Returns a lower bound of the time until this moment. It also works with a full heap. */
    long leftMs() {
        long byMonotonic = monotonicMs - Deadline.nowMs();
        long byWall = Math.min(byMonotonic, unixMs - System.currentTimeMillis());
        long stepMs = byMonotonic - byWall;
        if (stepMs <= NOISE_MS || stepMs > STEP_MAX_MS || uptimeMs == Uptime.UNKNOWN) {
            return byWall;
        }
        long nowMs = Uptime.nowMs();
        return nowMs == Uptime.UNKNOWN ? byWall
                : Math.min(byMonotonic, uptimeMs - nowMs - Uptime.RESOLUTION_MS);
    }
}
