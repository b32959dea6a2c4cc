package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import java.lang.ref.Reference;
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

/** Mirrors the directory of a service. One thread updates it, and any thread may read the list. */
final class Roster {
    /** This keeps the first list from taking one round trip per member. */
    private static final int READS_AT_ONCE = 64;
    private static final Duration RECHECK_TIME = Duration.ofSeconds(30);
    private static final Set<ErrorCode> NO_MEMBER =
            Set.of(ErrorCode.NOT_FOUND, ErrorCode.IS_DIRECTORY, ErrorCode.PERMISSION_DENIED);

    private final Cell cell;
    private final String path;
    private final SortedMap<String, String> values = new TreeMap<>();
    private final Map<String, Wire.Stat> versions = new HashMap<>();
    /** These two describe what must still be read. They outlast failed calls. */
    private final TreeSet<String> changed = new TreeSet<>();
    private boolean mustList = true;
    /** An entry was unreadable, and no event reports that an ACL has changed. */
    private boolean wasDenied;
    private boolean hasWarned;
    private Deadline recheck;
    private boolean hasNews = true;
    private volatile SortedMap<String, String> current;
    /** The list that {@link #await} returned last. The monitor guards it. */
    private SortedMap<String, String> taken;
    private volatile boolean isClosed;

    Roster(Cell cell, String path) throws InterruptedException {
        this.cell = cell;
        this.path = path;
        update(cell.callDeadline());
        taken = current;
    }

    SortedMap<String, String> current() {
        return current;
    }

    synchronized Optional<SortedMap<String, String>> await(Deadline deadline)
            throws InterruptedException {
        while (taken == current) {
            if (isClosed || cell.isClosed) {
                throw new ChubbyException(ErrorCode.CLOSED, "the watch or the client is closed");
            }
            if (deadline.hasPassed()) {
                return Optional.empty();
            }
            TimeUnit.NANOSECONDS.timedWait(this, deadline.leftNs());
        }
        taken = current;
        return Optional.of(taken);
    }

    synchronized void close() {
        isClosed = true;
        notifyAll();
    }

    /** Updates the list until it is closed, or its user has been garbage-collected. */
    void follow(Watch watch, Reference<?> user) {
        try {
            OutageLog outage = new OutageLog(cell, "the watch of " + path);
            for (Throwable failure = null; !isClosed && !cell.isClosed && !user.refersTo(null);) {
                try {
                    outage.check(failure);
                    Thread.sleep(failure == null ? 0 : Registration.RETRY_MS);
                    watch.poll(OutageLog.CHECK_TIME).forEach(this::note);
                    mustList |= failure != null || wasDenied && recheck.hasPassed();
                    update(cell.callDeadline());
                    failure = null;
                } catch (ChubbyException | InterruptedException | OutOfMemoryError e) {
                    failure = e;
                }
            }
        } finally {
            close();
        }
    }

    private void note(Change change) {
        if (change.kind() == Change.Kind.UNKNOWN || change.path().equals(path)) {
            mustList = true;
        } else {
            changed.add(change.path().substring(path.length() + 1));
        }
    }

    /** Reads only the files that may have changed. */
    private void update(Deadline deadline) throws InterruptedException {
        if (mustList) {
            wasDenied = false;
            recheck = Deadline.after(RECHECK_TIME);
            cell.inSession(session -> compareListing(session, deadline));
            mustList = false;
        }
        while (!changed.isEmpty()) {
            cell.inSession(session -> readSome(session, deadline));
        }
        if (wasDenied && !hasWarned) {
            Threads.LOG.log(WARNING, "some members of " + path + " are not listed, because this "
                    + "client lacks read permission on their entries; grant it with "
                    + "`chubby acl set --recursive " + path + " --read ACL`");
        }
        hasWarned = wasDenied;
        if (hasNews) {
            publish();
        }
    }

    private synchronized void publish() {
        current = Collections.unmodifiableSortedMap(new TreeMap<>(values));
        hasNews = false;
        notifyAll();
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

    /** This ignores the size, which a listing reports as 0 for an unreadable file. */
    private static boolean isEntry(Wire.Stat stat) {
        return stat.getEphemeral() && stat.getKind() == Wire.NodeKind.NODE_FILE;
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
        if (isEntry(file.getStat()) && !file.getContents().isEmpty()) {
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
