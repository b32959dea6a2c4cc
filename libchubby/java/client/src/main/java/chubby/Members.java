package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * A cursor in the lists of a service's members. It has no thread and need not be closed. One thread
 * at a time may wait in it, and any thread may call {@link #current}.
 *
 * <pre>{@code
 * Members members = client.watchMembers(path);
 * balancer.use(members.current());
 * while (true) {
 *     balancer.use(members.take());
 * }
 * }</pre>
 */
public final class Members {
    /** This keeps the first list from taking one round trip per member. */
    private static final int READS_AT_ONCE = 64;
    private static final Duration RECHECK_TIME = Duration.ofSeconds(30);
    private static final Set<ErrorCode> NO_MEMBER =
            Set.of(ErrorCode.NOT_FOUND, ErrorCode.IS_DIRECTORY, ErrorCode.PERMISSION_DENIED);

    private final Cell cell;
    private final String path;
    private final Watch watch;
    private final SortedMap<String, String> values = new TreeMap<>();
    private final Map<String, Wire.Stat> versions = new HashMap<>();
    /** These two describe what must still be read. They outlast timeouts and interrupts. */
    private final TreeSet<String> changed = new TreeSet<>();
    private boolean mustList = true;
    /** An entry was unreadable, and no event reports that an ACL has changed. */
    private boolean wasDenied;
    private boolean hasNews = true;
    private boolean isFailing;
    private volatile SortedMap<String, String> current;

    Members(Cell cell, String path) throws InterruptedException {
        this.cell = cell;
        this.path = path;
        watch = new Watch(cell, path);
        update(cell.callDeadline());
    }

    /**
     * Returns the last list without contacting the cell, also during an outage.
     *
     * @return the value of each member by its name; the map never changes
     */
    public SortedMap<String, String> current() {
        return current;
    }

    /**
     * Waits until the list has changed. It retries every error until the client is closed.
     *
     * @return the new list
     * @throws InterruptedException if the thread is interrupted; no change is lost by that
     */
    public SortedMap<String, String> take() throws InterruptedException {
        return await(Deadline.NEVER).orElseThrow();
    }

    /**
     * Like {@link #take}, but waits for a limited time. Reading a change that has arrived may take
     * up to the call timeout.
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
        do {
            try {
                if (!mustList && changed.isEmpty()) {
                    Deadline recheck = Deadline.after(RECHECK_TIME);
                    watch.await(recheck.leftNs() < deadline.leftNs() ? recheck : deadline)
                            .forEach(this::note);
                    mustList |= wasDenied;
                }
                boolean isNew = update(cell.callDeadline());
                isFailing = false;
                if (isNew) {
                    return Optional.of(current);
                }
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.CLOSED) {
                    throw e;
                }
                if (!isFailing) {
                    Threads.LOG.log(WARNING, "the watch of " + path + " is retrying: " + e);
                }
                isFailing = true;
                TimeUnit.NANOSECONDS.sleep(
                        Math.min(Registration.RETRY_MS * 1_000_000, deadline.leftNs()));
            }
        } while (!deadline.hasPassed());
        return Optional.empty();
    }

    private void note(Change change) {
        if (change.kind() == Change.Kind.UNKNOWN || change.path().equals(path)) {
            mustList = true;
        } else {
            changed.add(change.path().substring(path.length() + 1));
        }
    }

    /** Reads only the files that may have changed. Returns whether there is a new list. */
    private boolean update(Deadline deadline) throws InterruptedException {
        if (mustList) {
            wasDenied = false;
            cell.inSession(session -> compareListing(session, deadline));
            mustList = false;
        }
        while (!changed.isEmpty()) {
            cell.inSession(session -> readSome(session, deadline));
        }
        boolean isNew = hasNews;
        if (isNew) {
            current = Collections.unmodifiableSortedMap(new TreeMap<>(values));
            hasNews = false;
        }
        return isNew;
    }

    private Void compareListing(Session session, Deadline deadline) throws InterruptedException {
        List<Wire.DirEntry> listing = List.of();
        try {
            listing = Nodes.list(session, path, deadline);
        } catch (ChubbyException e) {
            if (e.code() != ErrorCode.NODE_DELETED) {
                e.unless(ErrorCode.NOT_FOUND);
            }
        }
        changed.addAll(values.keySet());
        for (Wire.DirEntry node : listing) {
            Wire.Stat known = versions.get(node.getName());
            Wire.Stat found = node.getStat();
            // The time tells apart the generations of two cells.
            if (known != null && known.getContentsGeneration() == found.getContentsGeneration()
                    && known.getModifiedUnixMs() == found.getModifiedUnixMs()) {
                changed.remove(node.getName());
            } else if (isEntry(found)) {
                changed.add(node.getName());
            }
        }
        return null;
    }

    private static boolean isEntry(Wire.Stat stat) {
        return stat.getEphemeral() && stat.getKind() == Wire.NodeKind.NODE_FILE
                && stat.getSizeBytes() > 0;
    }

    /** Reads by path, because a handle would keep the entry of a dead member alive. */
    private Void readSome(Session session, Deadline deadline) throws InterruptedException {
        List<String> names = changed.stream().limit(READS_AT_ONCE).toList();
        List<CompletableFuture<ServerEnvelope>> results = new ArrayList<>();
        List<Calls.Call> calls = new ArrayList<>();
        try {
            for (String name : names) {
                CompletableFuture<ServerEnvelope> result = new CompletableFuture<>();
                results.add(result);
                calls.add(session.calls.submit(Request.read(path + "/" + name), deadline,
                        Cell.completing(result)));
            }
            for (int i = 0; i < names.size(); i++) {
                set(names.get(i), fileOf(results.get(i), deadline));
            }
            calls.clear();
            return null;
        } catch (TimeoutException e) {
            throw session.unavailable();
        } finally {
            calls.forEach(session.calls::abandon);
        }
    }

    private Wire.ReadReply fileOf(CompletableFuture<ServerEnvelope> result,
            Deadline deadline) throws InterruptedException, TimeoutException {
        try {
            return deadline.await(result).getRead();
        } catch (ChubbyException e) {
            if (!NO_MEMBER.contains(e.code())) {
                throw e;
            }
            wasDenied |= e.code() == ErrorCode.PERMISSION_DENIED;
            return Wire.ReadReply.getDefaultInstance();
        }
    }

    private void set(String name, Wire.ReadReply file) {
        if (isEntry(file.getStat())) {
            String value = file.getContents().toStringUtf8();
            hasNews |= !value.equals(values.put(name, value));
            versions.put(name, file.getStat());
        } else {
            hasNews |= values.remove(name) != null;
            versions.remove(name);
        }
        changed.remove(name);
    }
}
