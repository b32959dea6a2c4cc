package chubby;

import com.google.protobuf.ByteString;
import java.net.InetAddress;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The addresses of host names, for all clients of the process. A running client must not need DNS
 * to keep its session, because DNS may fail together with the master. Sessions therefore resolve
 * their members in advance. docs/design.md states this rule for all clients.
 *
 * <p>Each lookup has a daemon thread that belongs to no client, so neither closing a client nor
 * the JVM's exit waits for it. Only the library's platform threads take the monitors, and briefly.
 */
final class HostTable {
    /** Spares short jobs the background lookups. Also the first backoff of an unknown name. */
    static final int RESOLVE_AFTER_MS = 1000;
    static final int RESOLVE_INTERVAL_MS = 30_000;
    static final int NAMES_MAX = 1024;
    static final int ADDRESSES_MAX = 64;
    /** Only tests replace it. */
    static volatile HostTable shared = new HostTable(HostLookup::new);

    private static final long NEVER = Long.MIN_VALUE;
    /**
     * A cell's return time grows by a millisecond for each session. With this many return times
     * between two lookups, a fleet of any size looks a name up at most seven times per second.
     */
    private static final int PAUSE_FACTOR = 150;
    /** A {@link HostLookup} that finds nothing has asked DNS up to this many times. */
    private static final int FAILURE_COST = 3;

    private final Map<String, Entry> entries = new LinkedHashMap<>(16, 0.75f, true);
    /** The cell to which each server last belonged. The key includes the port. */
    private final Map<String, ByteString> cellIds = new LinkedHashMap<>(16, 0.75f, true);
    private final Function<String, Supplier<List<InetAddress>>> resolvers;

    HostTable(Function<String, Supplier<List<InetAddress>>> resolvers) {
        this.resolvers = resolvers;
    }

    /** Finds or adds a name. A full table forgets the least recently used one. */
    synchronized Entry entry(String host) {
        if (entries.size() >= NAMES_MAX && !entries.containsKey(host)) {
            entries.remove(entries.keySet().iterator().next());
        }
        return entries.computeIfAbsent(host, name -> new Entry(resolvers.apply(name)));
    }

    synchronized void noteCell(String server, ByteString cellId) {
        cellIds.put(server, cellId);
        if (cellIds.size() > NAMES_MAX) {
            cellIds.remove(cellIds.keySet().iterator().next());
        }
    }

    synchronized boolean belongedToOtherCell(String server, ByteString cellId) {
        return !cellIds.getOrDefault(server, cellId).equals(cellId);
    }

    /** One name. At most one lookup of it is in flight. */
    static final class Entry {
        private final Supplier<List<InetAddress>> resolver;
        /** It is random, so that processes that started together do not stay in step. */
        private final long factor =
                PAUSE_FACTOR + ThreadLocalRandom.current().nextInt(PAUSE_FACTOR);
        private Set<Runnable> listeners = Set.of();
        private List<InetAddress> addresses = List.of();
        private boolean isResolving;
        private boolean hasFailed;
        private long beganMs = NEVER;
        private long endedMs = NEVER;
        /** From the end of the last lookup to a retry, while the name has no address. */
        private long backoffMs = RESOLVE_AFTER_MS;

        private Entry(Supplier<List<InetAddress>> resolver) {
            this.resolver = resolver;
        }

        /** Returns the last answer that had any address. */
        synchronized List<InetAddress> addresses() {
            return addresses;
        }

        /** Tells whether the latest lookup has ended at or after this time, and has found ip. */
        synchronized boolean confirms(InetAddress ip, long sinceMs) {
            return !hasFailed && endedMs >= sinceMs && addresses.contains(ip);
        }

        /**
         * Starts a lookup, unless one is in flight or has ended within {@code freshMs}. If one is
         * in flight then, this returns when it began, and runs {@code onEnd} when it ends.
         * Otherwise it returns -1.
         */
        synchronized long lookUp(long freshMs, Runnable onEnd) {
            startAfter(freshMs);
            if (!isResolving) {
                return -1;
            }
            listeners.add(onEnd);
            return beganMs;
        }

        /** Starts a background lookup if one is due, and returns the time until the next call. */
        synchronized long refresh(long returnWithinMs) {
            return refresh(returnWithinMs, Deadline.nowMs());
        }

        synchronized long refresh(long returnWithinMs, long nowMs) {
            long intervalMs = Math.max(RESOLVE_INTERVAL_MS,
                    factor * returnWithinMs * (hasFailed ? FAILURE_COST : 1));
            long pauseMs = addresses.isEmpty() ? Math.min(backoffMs, intervalMs) : intervalMs;
            if (!isResolving && nowMs >= endedMs + pauseMs) {
                // Only retries double the backoff. A burst of dials would raise it to minutes.
                if (endedMs != NEVER) {
                    backoffMs = 2 * pauseMs;
                }
                startAfter(0);
            }
            return isResolving ? RESOLVE_AFTER_MS : endedMs + pauseMs - nowMs;
        }

        private void startAfter(long pauseMs) {
            if (isResolving || Deadline.nowMs() < endedMs + pauseMs) {
                return;
            }
            try {
                listeners = new HashSet<>();
                Thread thread = new Thread(null, this::resolve, "chubby-lookup", 0, false);
                thread.setDaemon(true);
                beganMs = Deadline.nowMs();
                thread.start();
                isResolving = true;
            } catch (OutOfMemoryError e) {
                // Without a thread, the client continues with the remembered addresses.
                finish(List.of());
            }
        }

        private void resolve() {
            List<InetAddress> found = List.of();
            try {
                found = resolver.get().stream().distinct().limit(ADDRESSES_MAX).toList();
            } catch (RuntimeException | VirtualMachineError e) {
                // This counts as a failed lookup, which is repeated.
            } finally {
                finish(found).forEach(Runnable::run);
            }
        }

        /** Any failure keeps the addresses: the name of a pod vanishes while it restarts. */
        private synchronized Set<Runnable> finish(List<InetAddress> found) {
            isResolving = false;
            endedMs = Deadline.nowMs();
            hasFailed = found.isEmpty();
            addresses = hasFailed ? addresses : found;
            Set<Runnable> waiting = listeners;
            listeners = Set.of();
            return waiting;
        }
    }
}
