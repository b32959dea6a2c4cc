package chubby;

import chubby.internal.Wire;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Future;

/**
 * One pass of a {@link Search} over the addresses of a server. A name with several addresses is
 * like a list of servers: the attempts overlap, and the first answer wins. An accepted connection
 * is not enough, because the kernel also accepts connections for a frozen process.
 */
final class AddressRace {
    /** Completes when the newest attempt has had its head start. Null: there is no such attempt. */
    Future<?> headStart;

    private final Set<SocketAddress> tried = new HashSet<>();
    /** The pending attempts apart from the newest. */
    private final List<Link> earlier = new ArrayList<>();
    private Wire.Error refusal;

    boolean hasBegun() {
        return !tried.isEmpty();
    }

    /** Returns the first address that this pass has not tried, or null. */
    SocketAddress untried(Endpoint endpoint) {
        return endpoint.targets().stream().filter(target -> !tried.contains(target)).findFirst()
                .orElse(null);
    }

    /** Returns the address for a new attempt, or null if none is known. */
    SocketAddress begin(Endpoint endpoint) {
        SocketAddress target = untried(endpoint);
        target = target != null ? target : endpoint.target();
        tried.add(target);
        headStart = null;
        return target;
    }

    boolean isNextDue(Link newest, Endpoint endpoint) {
        return headStart != null && headStart.isDone() && !newest.hasResponded()
                && earlier.stream().noneMatch(Link::hasResponded) && untried(endpoint) != null;
    }

    /** Takes over a link that continues beside the next attempt. */
    void keep(Link link) {
        earlier.add(link);
        link.onEnd = why -> earlier.remove(link);
    }

    /** Returns the error to report so far. A refusal says more than an unreachable address. */
    Wire.Error failed(Wire.Error why) {
        refusal = why.getCode() != Wire.Code.UNAVAILABLE ? why : refusal;
        return refusal != null ? refusal : why;
    }

    /** Gives a link back. Returns false if it is not one of the earlier attempts. */
    boolean take(Link link) {
        return earlier.remove(link);
    }

    /** Gives the latest of the earlier attempts back, or returns null. */
    Link takeLatest() {
        return earlier.isEmpty() ? null : earlier.remove(earlier.size() - 1);
    }

    void end() {
        earlier.forEach(Link::close);
        earlier.clear();
        tried.clear();
        headStart = null;
        refusal = null;
    }
}
