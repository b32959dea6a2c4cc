package chubby;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.util.List;
import java.util.stream.Stream;

/**
 * The socket addresses of one server. Its name is resolved in the background, and the last answer
 * is kept, so a failure of DNS does not use up the lease. It belongs to the owner.
 */
final class Endpoint extends Recoverable {
    private static final int REFRESH_MAX_MS = 1000;
    /** How long a connection waits for a lookup if an earlier answer is known. */
    private static final int PATIENCE_MS = 200;
    private static final int FIRST_PATIENCE_MS = 5000;
    private static final int TARGETS_MAX = 64;

    private final Cell cell;
    private final String address;
    private final boolean isName;
    /** The next connection goes to the first of these. */
    private List<SocketAddress> targets = List.of();
    private boolean isResolving;
    private long refreshAtMs;
    private long waitUntilMs;

    Endpoint(Cell cell, String address) {
        this.cell = cell;
        this.address = address;
        boolean isUnix = address.startsWith("unix:");
        boolean isTcp = !isUnix && Route.isAddress(address);
        isName = isTcp && !HostLookup.isLiteral(Route.hostOf(address))
                && !address.startsWith("[");
        if (isUnix) {
            targets = List.of(UnixDomainSocketAddress.of(address.substring("unix:".length())));
        } else if (isTcp && !isName) {
            learn(HostLookup.cached(Route.hostOf(address)));
        }
    }

    /** Starts a lookup unless there was a recent one. The search is woken when it ends. */
    void refresh(long nowMs) {
        if (isName && !isResolving && nowMs >= refreshAtMs) {
            boolean isFirst = refreshAtMs == 0;
            cell.threads.run(() -> resolve(isFirst));
            isResolving = true;
            waitUntilMs = nowMs + (targets.isEmpty() ? FIRST_PATIENCE_MS : PATIENCE_MS);
        }
    }

    /** Returns the time until which a connection should wait for the running lookup. */
    long readyAtMs() {
        return isResolving ? waitUntilMs : 0;
    }

    /** Returns null if no address is known. */
    SocketAddress target() {
        return targets.isEmpty() ? null : targets.get(0);
    }

    boolean has(SocketAddress target) {
        return targets.contains(target);
    }

    /** Lets the other addresses go first. */
    void failed(SocketAddress target) {
        if (target.equals(target())) {
            targets = Stream.concat(targets.stream().skip(1), Stream.of(target)).toList();
        }
    }

    private void resolve(boolean isFirst) {
        try {
            String host = Route.hostOf(address);
            List<InetAddress> found = isFirst ? HostLookup.cached(host) : HostLookup.current(host);
            cell.run(() -> learn(found));
        } finally {
            cell.owner.advance(this);
        }
    }

    /** Ends a lookup, however it went. */
    @Override
    void recover() {
        isResolving = false;
        refreshAtMs = Deadline.nowMs()
                + Math.min(REFRESH_MAX_MS, cell.settings.lease.toMillis() / 12);
        cell.wake();
    }

    /** New addresses go first, and the others keep their order. */
    private void learn(List<InetAddress> found) {
        int port = Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
        List<SocketAddress> current = found.stream().distinct().limit(TARGETS_MAX)
                .<SocketAddress>map(ip -> new InetSocketAddress(ip, port)).toList();
        if (!current.isEmpty()) {
            targets = Stream.concat(current.stream().filter(target -> !has(target)),
                    targets.stream().filter(current::contains)).toList();
        }
    }
}
