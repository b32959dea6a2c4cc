package chubby;

import chubby.internal.Wire;
import java.net.SocketAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Keeps a holder connected to every replica, so that a failover needs no handshake.
 *
 * <p>When a master fails, all its clients need its successor within their leases, and thousands of
 * TLS handshakes take longer than that. In a crowd, a holder therefore opens those connections in
 * advance, one at a time. They carry only FindMaster, so they cannot affect a lease or a lock. A
 * {@link Search} takes them over, and returns those that are left. This belongs to the owner.
 */
final class Standbys {
    /** The time that a server gets for a handshake, or for the answer to a test. */
    static final int GREETING_MS = 20_000;

    private static final int PERIOD_MIN_MS = 5000;
    private static final int PERIOD_MAX_MS = 300_000;
    /** A connection is tested after this long without a message from its server. */
    private static final int TEST_MS = 30_000;

    private record Wanted(String address, SocketAddress target) {
    }

    private final Session session;
    private final Cell cell;
    private final Map<String, Link> links = new HashMap<>();
    private int turn = ThreadLocalRandom.current().nextInt(1 << 16);
    private long neededUntilMs;
    private Owner.Timer timer;
    /** The connection that the session's thread opens next, or null. */
    private volatile Wanted wanted;

    Standbys(Session session) {
        this.session = session;
        cell = session.cell;
    }

    /** Returns the time in which each replica is visited. It gets about 100 handshakes a second. */
    private long periodMs() {
        return Math.max(PERIOD_MIN_MS, Math.min(10 * session.returnWithinMs, PERIOD_MAX_MS));
    }

    /** Called at each renewal, so a process that holds a lock for a moment rarely connects. */
    void review() {
        long now = Deadline.nowMs();
        if (session.isInCrowd() && session.handles.values().stream().anyMatch(Handle::needsLease)) {
            neededUntilMs = now + 2 * periodMs();
        }
        if (now >= neededUntilMs) {
            close();
        } else if (timer == null) {
            // After a failover, the other clients still need the replicas' time.
            plan(session.returnWithinMs);
        }
    }

    private List<String> others() {
        return session.members.stream().filter(address -> !session.isLinkedTo(address)).toList();
    }

    private void plan(long leastMs) {
        long stepMs = periodMs() / Math.max(1, others().size());
        timer = cell.later(leastMs + ThreadLocalRandom.current().nextLong(stepMs / 2, stepMs),
                () -> visitNext(true));
    }

    private void visitNext(boolean mayLookUp) {
        timer = null;
        Link main = session.readyLink();
        List<String> others = others();
        // A client at a UNIX socket may have no certificate for the other replicas.
        if (main == null || main.address.startsWith("unix:") || session.needsMaster()
                || !session.isInCrowd()) {
            return;
        }
        for (String address : List.copyOf(links.keySet())) {
            if (!others.contains(address)) {
                links.remove(address).close();
            }
        }
        if (others.isEmpty() || visit(others.get(turn % others.size()), mayLookUp)) {
            turn = (turn + 1) % Integer.MAX_VALUE;
            plan(0);
        } else {
            // With a short lease, the answer is no longer fresh by then.
            timer = cell.later(Endpoint.DELAY_MS, () -> visitNext(false));
        }
    }

    /** Tests or replaces a connection. Returns false while the server's name is being resolved. */
    private boolean visit(String address, boolean mayLookUp) {
        long now = Deadline.nowMs();
        Link link = links.get(address);
        if (link != null && link.isUsable() && link.silenceMs() < GREETING_MS) {
            if (link.silenceMs() == 0 && now - link.heardMs >= TEST_MS) {
                test(link);
            }
            return true;
        }
        Endpoint endpoint = cell.endpoint(address);
        if (link != null) {
            links.remove(address).close();
            endpoint.failed(link.target);
        }
        // A name without an address is left to the background lookups, which are rarer.
        if (endpoint.target() == null) {
            return true;
        }
        if (mayLookUp && now < endpoint.lookUp()) {
            return false;
        }
        wanted = new Wanted(address, endpoint.target());
        session.wake();
        return true;
    }

    private void test(Link link) {
        link.send(Wire.ClientEnvelope.newBuilder().setFindMaster(Wire.FindMasterRequest.newBuilder()
                .setCell(cell.wantedName()).setCellId(session.cellId)), answer -> { });
    }

    /** Runs on the session's thread, so a search never opens the same connection beside it. */
    void openWanted() {
        Wanted next = wanted;
        if (next == null) {
            return;
        }
        wanted = null;
        Link link;
        try {
            link = new Link(cell, next.address, next.target, cell.route.tls(), why -> { });
        } catch (ChubbyException e) {
            // The TLS files may be in the middle of a replacement. The next round tries again.
            return;
        }
        try {
            cell.run(() -> {
                keep(link);
                test(link);
            });
        } catch (Throwable e) {
            link.abandon(e);
            throw e;
        }
    }

    /** Takes over a link that no session uses. Outside a crowd, it closes the link. */
    void keep(Link link) {
        if (session.ended != null || !session.isInCrowd() || !link.isUsable()
                || links.containsKey(link.address) && links.get(link.address).isUsable()) {
            link.close();
            return;
        }
        link.forgetCalls();
        link.onEnd = why -> { };
        Link former = links.put(link.address, link);
        if (former != null) {
            former.close();
        }
    }

    /** Gives away the link to a server. Returns null if there is none. */
    Link take(String address) {
        Link link = links.remove(address);
        if (link != null && !(link.isUsable() && link.isEstablished())) {
            link.close();
            return null;
        }
        return link;
    }

    void close() {
        cell.owner.cancel(timer);
        timer = null;
        wanted = null;
        links.values().forEach(Link::close);
        links.clear();
    }
}
