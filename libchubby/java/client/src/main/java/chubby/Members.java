package chubby;

import java.lang.ref.Reference;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The members of a service. A thread of the client keeps the list up to date until this object is
 * closed or garbage-collected, or the client is closed. One thread at a time may wait for changes,
 * and any thread may call {@link #current}.
 *
 * <pre>{@code
 * Members members = client.watchMembers(path);
 * balancer.use(members.current());
 * while (true) {
 *     balancer.use(members.take());
 * }
 * }</pre>
 */
public final class Members implements AutoCloseable {
    private final Roster roster;

    Members(Cell cell, String path) throws InterruptedException {
        Watch watch = new Watch(cell, path);
        // The thread must not hold a strong reference to this object.
        Roster followed = new Roster(cell, path);
        Reference<Members> user = new WeakReference<>(this);
        cell.threads.run(() -> followed.follow(watch, user));
        roster = followed;
    }

    /**
     * Returns the latest list without contacting the cell, also during an outage.
     *
     * @return the value of each member by its name; the map never changes
     */
    public SortedMap<String, String> current() {
        return roster.current();
    }

    /**
     * Waits until the list has changed since the previous wait, also during an outage.
     *
     * @return the new list
     * @throws InterruptedException if the thread is interrupted; no change is lost by that
     */
    public SortedMap<String, String> take() throws InterruptedException {
        return await(Deadline.NEVER).orElseThrow();
    }

    /**
     * Like {@link #take}, but waits for a limited time.
     *
     * @param timeout the longest wait for a change
     * @return the new list, or nothing after the timeout
     * @throws InterruptedException if the thread is interrupted; no change is lost by that
     */
    public Optional<SortedMap<String, String>> poll(Duration timeout) throws InterruptedException {
        return await(Deadline.after(timeout));
    }

    private Optional<SortedMap<String, String>> await(Deadline deadline)
            throws InterruptedException {
        try {
            return roster.await(deadline);
        } finally {
            Reference.reachabilityFence(this);
        }
    }

    /** Stops following the members. A thread that waits for a change gets {@code CLOSED}. */
    @Override
    public void close() {
        roster.close();
    }
}
