package chubby;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** Tracks the callbacks of a client's leaders and shards, so that closing can stop them first. */
final class Lifecycle {
    final Duration stopTimeout;
    final ThreadHolds holds = new ThreadHolds(this);

    private final Set<Job> jobs = new HashSet<>();
    private final Set<Runnable> listeners = new HashSet<>();
    /** The jobs have been asked to stop. */
    private boolean isClosing;
    private volatile boolean wasCloseCalled;

    Lifecycle(Duration stopTimeout) {
        this.stopTimeout = stopTimeout;
    }

    /** Waits regardless of interrupts, which it preserves. Returns whether the step has ended. */
    static boolean await(Future<?> step, Deadline deadline) {
        boolean wasInterrupted = false;
        while (!step.isDone() && !deadline.hasPassed()) {
            try {
                step.get(deadline.leftNs(), TimeUnit.NANOSECONDS);
            } catch (InterruptedException e) {
                wasInterrupted = true;
            } catch (ExecutionException | TimeoutException e) {
                break;
            }
        }
        if (wasInterrupted) {
            Thread.currentThread().interrupt();
        }
        return step.isDone();
    }

    /** Returns false if the job must not start, because the client is closing. */
    synchronized boolean add(Job job) {
        return !isClosing && jobs.add(job);
    }

    synchronized void remove(Job job) {
        jobs.remove(job);
    }

    /** The listener runs when closing begins. It must not block. */
    synchronized void addListener(Runnable listener) {
        listeners.add(listener);
    }

    synchronized void removeListener(Runnable listener) {
        listeners.remove(listener);
    }

    synchronized boolean isClosing() {
        return isClosing;
    }

    private synchronized List<Job> jobs() {
        return List.copyOf(jobs);
    }

    /** A thread that owns a {@link ReentrantFencedLock} counts as a job. */
    boolean isCalledFromJob() {
        return jobs().stream().anyMatch(Job::isCurrentThread) || holds.includeCurrentThread();
    }

    boolean wasCloseCalled() {
        return wasCloseCalled;
    }

    /** Asks all jobs to stop. Returns false if an earlier call has done so. */
    boolean beginClose() {
        synchronized (this) {
            if (wasCloseCalled) {
                return false;
            }
            wasCloseCalled = true;
        }
        stopJobs();
        return true;
    }

    void stopJobs() {
        synchronized (this) {
            if (isClosing) {
                return;
            }
            isClosing = true;
            listeners.forEach(Runnable::run);
        }
        jobs().forEach(Job::stop);
    }

    /** Waits for the jobs, and returns the locks of those that exceed the stop timeout. */
    List<FencedLock> awaitJobs() {
        Deadline deadline = Deadline.after(stopTimeout);
        await(CompletableFuture.allOf(jobs().stream().map(job -> job.finished)
                .toArray(CompletableFuture<?>[]::new)), deadline);
        return Stream.concat(holds.close(deadline).stream(), jobs().stream().map(job -> job.lock))
                .toList();
    }
}
