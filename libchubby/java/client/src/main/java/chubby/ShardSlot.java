package chubby;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;

/** One shard of a member: the wait for its lock, and the work under it. One thread advances it. */
final class ShardSlot {
    private static final int PAUSE_FIRST_MS = 1000;
    private static final int PAUSE_MAX_MS = 32_000;
    private static final int HEALTHY_AFTER_MS = 60_000;

    boolean isWanted;
    /** How often the work has failed in a row since the shard was assigned to this worker. */
    int failures;
    boolean hasNewFailure;

    private final Shards group;
    private final int number;
    private final Supplier<Acquisition> starter;
    private final Runnable bell;
    private Acquisition acquisition;
    private Job job;
    /** Null unless the job continues on a shard that is assigned to another worker. */
    private WaiterWatch successor;
    private long beganMs;
    private long notBeforeMs;
    private long pauseMs;

    ShardSlot(Shards group, int number, Supplier<Acquisition> starter, Runnable bell) {
        this.group = group;
        this.number = number;
        this.starter = starter;
        this.bell = bell;
    }

    /** Does what is due, and returns the time at which something is due without news. */
    long advance(Shards.Work work) {
        if (job != null && job.finished.isDone()) {
            awaitReturn();
        }
        if (!isWanted) {
            failures = 0;
            offer();
            return Long.MAX_VALUE;
        }
        successor = null;
        if (acquisition != null && acquisition.result.isDone()) {
            begin(work);
        }
        if (job != null && failures > 0) {
            if (Deadline.nowMs() < beganMs + HEALTHY_AFTER_MS) {
                return beganMs + HEALTHY_AFTER_MS;
            }
            failures = 0;
        }
        if (job != null || acquisition != null) {
            return Long.MAX_VALUE;
        }
        if (Deadline.nowMs() < notBeforeMs) {
            return notBeforeMs;
        }
        acquisition = starter.get();
        acquisition.result.whenComplete((lock, failure) -> bell.run());
        return Long.MAX_VALUE;
    }

    /** Lets running work continue until a successor waits for the lock. */
    private void offer() {
        if (job != null && successor == null) {
            successor = new WaiterWatch(job.lock, bell);
        }
        // A holder that cannot see its successor must not block it.
        if (job == null || successor.hasWaiter || successor.hasFailed) {
            stop();
        }
    }

    /** Leaves the queue, or tells the work to stop. */
    void stop() {
        if (acquisition != null) {
            acquisition.cancel();
            acquisition = null;
        }
        if (job != null) {
            job.stop();
        }
    }

    void awaitReturn() {
        if (job != null) {
            ended(job.finished.join());
            job = null;
        }
    }

    private void begin(Shards.Work work) {
        CompletableFuture<FencedLock> result = acquisition.result;
        acquisition = null;
        try {
            job = new Job(group.lifecycle, result.join().handOver());
        } catch (CompletionException e) {
            if (e.getCause() instanceof ChubbyException failure && !Shards.mayRetry(failure)) {
                throw failure.here();
            }
            notBeforeMs = Deadline.nowMs() + Shards.RETRY_MS;
            return;
        }
        Shard shard = new Shard(number, job);
        beganMs = Deadline.nowMs();
        job.start(() -> work.run(shard));
        job.finished.thenRun(bell);
        job.lock.whenLost()
                .thenAccept(why -> group.warn("shard " + number + " was lost: " + why, null));
    }

    private void ended(Job.Result result) {
        Throwable failure = result.failure();
        if (!result.wasStopped() && !result.wasLost()) {
            hasNewFailure = failure != null && Deadline.nowMs() - beganMs < HEALTHY_AFTER_MS;
            failures = hasNewFailure ? failures + 1 : 0;
            pauseMs = pauseMs == 0 || Deadline.nowMs() - beganMs > PAUSE_MAX_MS
                    ? PAUSE_FIRST_MS : Math.min(2 * pauseMs, PAUSE_MAX_MS);
            notBeforeMs = Deadline.nowMs() + pauseMs;
            group.warn("shard " + number + ": the work has ended by itself; beginning again in "
                    + pauseMs / 1000 + " s", failure);
        } else if (failure != null && !(failure instanceof InterruptedException)) {
            group.warn("shard " + number + ": the work failed while it stopped", failure);
        }
    }
}
