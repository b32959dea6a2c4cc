package chubby;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.util.List;
import java.util.stream.Stream;

/**
 * The socket addresses of one server, in the order in which this client tries them. Those of a host
 * name come from the {@link HostTable}. It belongs to the owner.
 */
final class Endpoint {
    /**
     * How long a connection waits for a lookup before it uses the remembered addresses, and for one
     * address before the next is tried too.
     */
    static final int DELAY_MS = 250;
    /** An answer counts as fresh for this long, because {@link HostLookup} has few spellings. */
    static final int FRESH_MAX_MS = 1000;

    private final Cell cell;
    private final String address;
    /** Null unless the address has a host name. */
    private final String host;
    private final Runnable wake;
    private List<InetAddress> learned = List.of();
    private List<SocketAddress> targets = List.of();

    Endpoint(Cell cell, String address) {
        this.cell = cell;
        this.address = address;
        host = hostName(address);
        wake = cell::wake;
        if (address.startsWith("unix:")) {
            targets = List.of(UnixDomainSocketAddress.of(address.substring("unix:".length())));
        } else if (host == null && Route.isAddress(address)) {
            learn(HostLookup.cached(Route.hostOf(address)));
        }
    }

    /** Returns null if the address needs no lookup. */
    static String hostName(String address) {
        return address.startsWith("unix:") || address.startsWith("[") || !Route.isAddress(address)
                || HostLookup.isLiteral(Route.hostOf(address)) ? null : Route.hostOf(address);
    }

    /**
     * Starts a lookup unless the last one is fresh. The search is woken when it ends. Returns the
     * time at which it counts as late, or -1 if no lookup is in flight.
     */
    long lookUp() {
        long beganMs = host == null ? -1 : HostTable.shared.entry(host)
                .lookUp(Math.min(FRESH_MAX_MS, cell.settings.lease.toMillis() / 12), wake);
        return beganMs < 0 ? -1 : beganMs + DELAY_MS;
    }

    List<SocketAddress> targets() {
        if (host != null) {
            learn(HostTable.shared.entry(host).addresses());
        }
        return targets;
    }

    /** Returns the address for the next connection, or null if none is known. */
    SocketAddress target() {
        return targets().isEmpty() ? null : targets.get(0);
    }

    /** Tells whether another server may have taken over this address, for all that DNS has said. */
    boolean isInDoubt(SocketAddress target, long sinceMs) {
        return host != null && target instanceof InetSocketAddress inet
                && !HostTable.shared.entry(host).confirms(inet.getAddress(), sinceMs);
    }

    /** Lets the other addresses go first. */
    void failed(SocketAddress target) {
        if (targets.contains(target)) {
            targets = Stream.concat(targets.stream().filter(other -> !other.equals(target)),
                    Stream.of(target)).toList();
        }
    }

    /** New addresses go first, and the others keep their order. */
    private void learn(List<InetAddress> found) {
        if (found.isEmpty() || found.equals(learned)) {
            return;
        }
        int port = Integer.parseInt(address.substring(address.lastIndexOf(':') + 1));
        List<SocketAddress> current =
                found.stream().<SocketAddress>map(ip -> new InetSocketAddress(ip, port)).toList();
        targets = Stream.concat(current.stream().filter(target -> !targets.contains(target)),
                targets.stream().filter(current::contains)).toList();
        learned = found;
    }
}
