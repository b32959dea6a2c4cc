package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.FindMasterReply;
import chubby.internal.Wire.FindMasterRequest;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.net.SocketAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;

/**
 * One search for the master. It ends only when a replica says of itself that it is the master, so a
 * replica that names a dead one costs no time. Old connections may be silent, so it opens new ones,
 * unless the session has {@link Standbys}.
 *
 * <p>A master with many clients tells them over how much time to spread their return. A session
 * for which no caller waits then rests for a random part of it, and asks one replica at a time.
 * A connection costs both sides far more than a question. If a crowd answered each delay with new
 * connections, the delays would grow until all leases had expired.
 *
 * <p>The owner makes all decisions. The session's thread waits between them, and opens connections.
 */
final class Search extends Recoverable {
    private static final int QUESTION_MS = 2000;
    private static final int ANSWER_MS = 3000;
    /** Stands for half of the lease, once that has expired. */
    private static final int QUEUE_MS = 4000;
    private static final int SURVEY_MS = 3000;
    /** Time for an election, in which a crowd should not ask. */
    private static final int ELECTION_MS = 500;
    /** The longest wait without a look at the deadlines. */
    private static final int LOOK_MS = 250;
    private static final int AGAIN_MS = 100;
    /** Number of replicas that a crowd asks before its leases expire. */
    private static final int ASKED_IN_TIME = 6;
    private static final int MAX_SERVERS = 64;
    private static final int REREAD_MS = 3000;
    /** Puts the server that a replica names as master before the other untried ones, due at 0. */
    private static final int DUE_FIRST = -1;

    private static final class Server {
        final String address;
        Link link;
        SocketAddress target;
        /** Whether the current attempt has already been restarted at a new IP address. */
        boolean wasRedirected;
        /** Whether the link is a standby connection that has not answered in this search. */
        boolean isUnproven;
        /** Whether a replica has named it as the master. */
        boolean wasNamed;
        boolean isChosen;
        boolean isAsked;
        /** When it is asked next, or when its answer is overdue. */
        long dueMs;
        int attempts;
        /** Whether its last answer came from a replica that would serve this client. */
        boolean isOwn;
        Wire.Error refusal;
        ByteString cellId = ByteString.EMPTY;

        Server(String address) {
            this.address = address;
        }

        boolean refusesWith(Wire.Code code) {
            return refusal != null && refusal.getCode() == code;
        }
    }

    private final Session session;
    private final Cell cell;
    private final Route route;
    private final ByteString cellId;
    private final String lostAddress;
    private final Map<String, Server> servers = new LinkedHashMap<>();
    private final List<Server> given = new ArrayList<>();
    /** Until then a master that has the session's link gets no second connection. */
    private final long sparedUntilMs;
    private long restUntilMs;
    /** Until then a silent standby connection is replaced only if it leads to the master. */
    private long replaceAtMs;
    private long choseMs;
    private int chosen;
    private Server master;
    private FindMasterReply reply;
    private long surveyUntilMs;
    /** The server that the session's thread connects to next, or null. */
    private Server next;
    private volatile long rereadAtMs = Deadline.nowMs() + REREAD_MS;

    Search(Session session, Route route, String lostAddress) {
        this.session = session;
        this.cell = session.cell;
        this.route = route;
        this.lostAddress = lostAddress;
        cellId = session.exists() ? session.cellId : route.id();
        List<String> order = new ArrayList<>(route.servers());
        Collections.shuffle(order);
        order.addAll(session.members);
        if (order.removeIf(address -> address.equals(lostAddress))) {
            order.add(lostAddress);
        }
        order.forEach(address -> servers.computeIfAbsent(address, Server::new));
        route.servers().forEach(address -> given.add(servers.get(address)));
        sparedUntilMs = Deadline.nowMs() + queueMs();
        long mostMs = Math.min(session.returnWithinMs, session.leaseLeftMs() / 2);
        if (mostMs > 0) {
            restUntilMs = Deadline.nowMs() + ThreadLocalRandom.current()
                    .nextLong(Math.min(ELECTION_MS, mostMs / 4), mostMs);
        }
    }

    /**
     * Gives the session a link to the master. It returns without one at the deadline, or if the
     * session needs none any more. It throws if the cell refuses this client.
     */
    void run(Deadline deadline) throws InterruptedException {
        try {
            while (true) {
                long waitMs = session.step(() -> advance(deadline));
                if (waitMs < 0) {
                    return;
                } else if (next != null) {
                    connect(next);
                } else {
                    session.awaitNews(waitMs * 1_000_000);
                }
            }
        } finally {
            cell.owner.advance(this);
        }
    }

    /** Gives up the connections that the session has not adopted. */
    @Override
    void recover() {
        cell.isLoadingGrpc = false;
        for (Server server : servers.values()) {
            if (server.link != null) {
                session.standbys.keep(server.link);
                server.link = null;
            }
        }
    }

    /** Runs on a worker thread, because DNS may be silent. */
    private void reread() {
        session.reread(this);
        rereadAtMs = Deadline.nowMs() + REREAD_MS;
    }

    /** Once no lock is at stake, a search gives way to one for the cell's new servers. */
    private boolean isObsolete() {
        return session.leaseLeftMs() <= 0 && route.isListed()
                && Collections.disjoint(route.servers(), cell.route.servers());
    }

    /** Adds servers that the table of cells or DNS has named meanwhile. */
    void learn(List<String> addresses) {
        cell.run(() -> {
            addresses.forEach(address -> servers.computeIfAbsent(address, Server::new));
            session.wake();
        });
    }

    /** Does what is due. Returns how long to wait for news, or -1 at the end of the search. */
    private long advance(Deadline deadline) {
        if (!session.needsMaster() || deadline.hasPassed() || isObsolete()) {
            return -1;
        }
        long now = Deadline.nowMs();
        if (route.isListed() && now >= rereadAtMs) {
            rereadAtMs = Long.MAX_VALUE;
            cell.threads.run(this::reread);
        }
        if (master != null && isSurveyed(now)) {
            Link link = master.link;
            master.link = null;
            session.reachedBy = route.servers();
            session.adopt(link, reply);
            return -1;
        }
        judge();
        servers.values().forEach(this::takeStandby);
        long wakeMs = Math.min(now + LOOK_MS, master != null ? surveyUntilMs : choose(now));
        next = null;
        for (Server server : servers.values()) {
            if (server.isChosen && server != master) {
                wakeMs = Math.min(wakeMs, attend(server, now));
            }
        }
        session.clearNews();
        return Math.max(1, wakeMs - now);
    }

    /**
     * Does what is due for one server, and returns when to call this again. The next connection
     * goes to the server that has been due for the longest time. Preparing a connection can take
     * longer than the backoff, so in a fixed order, retries of dead servers would starve the rest.
     */
    private long attend(Server server, long now) {
        Endpoint endpoint = followName(server, now);
        if (server.link == null && now < endpoint.readyAtMs()) {
            return endpoint.readyAtMs();
        }
        if (now < sparedUntilMs && session.isLinkedTo(server.address)) {
            return sparedUntilMs;
        }
        if (server.link == null && session.isLinkedTo(server.address) && !server.wasNamed
                && servers.values().stream().anyMatch(other -> other.isUnproven)) {
            // A standby connection will tell whether this master is worth a second connection.
            return now + LOOK_MS;
        }
        if (server.dueMs <= now && server.isAsked) {
            return judgeSilence(server, now);
        } else if (server.dueMs <= now && server.link == null) {
            next = next == null || server.dueMs < next.dueMs ? server : next;
        } else if (server.dueMs <= now) {
            ask(server);
        }
        return server.dueMs;
    }

    /** A master that steps down leaves a standby connection, which beats a pending handshake. */
    private void takeStandby(Server server) {
        Link link = server.link == null || server.link.isInHandshake()
                ? session.standbys.take(server.address) : null;
        if (link != null) {
            hangUp(server);
            server.dueMs = Math.min(server.dueMs, Deadline.nowMs());
            server.link = link;
            server.target = link.target;
            server.isUnproven = !link.isInHandshake();
            server.isAsked = false;
            link.onEnd = why -> ended(server, why);
        }
    }

    /** Decides whether to give up a silent connection, and returns when to look again. */
    private long judgeSilence(Server server, long now) {
        if (session.isInCrowd() && server.link != null && server.link.isInHandshake()
                && server.link.silenceMs() < Standbys.GREETING_MS) {
            // A new connection would only go to the end of the server's queue.
            return now + LOOK_MS;
        }
        if (server.isUnproven && !server.wasNamed) {
            // The whole cell may be paused, and any one replica can name the master.
            if (now < replaceAtMs || servers.values().stream().anyMatch(other -> other.link != null
                    && other.link.isInHandshake() && !other.address.equals(lostAddress))) {
                return now + LOOK_MS;
            }
            replaceAtMs = now + proofMs();
        }
        ended(server, Link.error(Wire.Code.UNAVAILABLE, "no answer"));
        return now;
    }

    /** Returns the time for a standby connection's answer. The rest of the lease can replace it. */
    private long proofMs() {
        return withinLease(QUEUE_MS, 2);
    }

    /** Shortens a wait to a fraction of the remaining lease, as long as that runs. */
    private long withinLease(long waitMs, int parts) {
        long leftMs = session.leaseLeftMs();
        return leftMs > 0 ? Math.min(waitMs, Math.max(2 * AGAIN_MS, leftMs / parts)) : waitMs;
    }

    /** Keeps resolving a server's name, and leaves an IP address that it no longer has. */
    private Endpoint followName(Server server, long now) {
        Endpoint endpoint = cell.endpoint(server.address);
        endpoint.refresh(now);
        if (server.link != null && !server.wasRedirected && !endpoint.has(server.target)) {
            hangUp(server);
            server.wasRedirected = true;
            server.isAsked = false;
            server.dueMs = now;
        }
        return endpoint;
    }

    /**
     * Returns how long a server may be busy with the others of a crowd. The rest of the lease is
     * for another connection.
     */
    private long queueMs() {
        long leftMs = session.leaseLeftMs();
        return !session.isInCrowd() ? 0 : leftMs > 0 ? leftMs / 2 : QUEUE_MS;
    }

    private boolean isCalmCrowd() {
        return session.isInCrowd() && session.isCalm();
    }

    /** Adds a server to those that are asked, if it is time. Returns when to call it again. */
    private long choose(long now) {
        if (now < restUntilMs && session.isCalm()) {
            return restUntilMs;
        }
        long gapMs = chosen < 2 ? 0 : 200;
        if (isCalmCrowd() && chosen > 0) {
            // It only has to be back before its lease expires.
            gapMs = Math.min(queueMs() / 2, QUEUE_MS);
        } else if (session.isInCrowd() && chosen > 0) {
            long leftMs = session.leaseLeftMs();
            gapMs = Math.min(500L << Math.min(chosen - 1, 4),
                    leftMs > 0 ? leftMs / ASKED_IN_TIME : Long.MAX_VALUE);
        }
        Server connected = servers.values().stream().filter(server -> !server.isChosen
                && server.link != null && !server.address.equals(lostAddress)).findFirst()
                .orElse(null);
        if (connected != null) {
            gapMs = Math.min(gapMs, withinLease(ELECTION_MS, 8));
        }
        boolean allFailed = servers.values().stream().filter(server -> server.isChosen)
                .allMatch(server -> server.attempts > 0 && !server.isOwn);
        if (now < choseMs + gapMs && !allFailed) {
            return choseMs + gapMs;
        }
        for (Server server : servers.values()) {
            if (!server.isChosen && (connected == null || server == connected)) {
                server.isChosen = true;
                choseMs = now;
                chosen++;
                return now;
            }
        }
        return Long.MAX_VALUE;
    }

    /** Runs on the session's thread. */
    private void connect(Server server) throws InterruptedException {
        SocketAddress target = session.step(() -> beginConnect(server));
        if (target == null) {
            return;
        }
        Link link;
        try {
            Preload.once();
            link = new Link(cell, server.address, target, route.tls(), why -> ended(server, why));
        } catch (ChubbyException e) {
            cell.run(() -> {
                cell.isLoadingGrpc = false;
                ended(server, Link.error(Wire.Code.INVALID_ARGUMENT, e.getMessage()));
            });
            return;
        }
        try {
            cell.run(() -> connected(server, link));
        } catch (Throwable e) {
            link.abandon(e);
            throw e;
        }
    }

    /** Returns null if the server has no known address. */
    private SocketAddress beginConnect(Server server) {
        server.target = cell.endpoint(server.address).target();
        if (server.target == null) {
            ended(server, Link.error(Wire.Code.UNAVAILABLE, "cannot resolve the host name"));
        } else {
            server.isAsked = true;
            cell.isLoadingGrpc = !cell.hasLoadedGrpc;
        }
        return server.target;
    }

    private void connected(Server server, Link link) {
        // If it is not asked any more, the connection has failed already.
        server.link = server.isAsked ? link : null;
        if (!cell.hasLoadedGrpc) {
            // A JVM with little processor time needs seconds for that.
            cell.hasLoadedGrpc = true;
            cell.isLoadingGrpc = false;
            session.progressMs = Deadline.nowMs();
            session.connectBy = Deadline.after(cell.settings.connectTimeout);
        }
        if (server.isAsked) {
            ask(server);
        }
    }

    private void ask(Server server) {
        server.isAsked = true;
        long limitMs = server.isUnproven ? proofMs() : QUESTION_MS + Math.max(ANSWER_MS, queueMs());
        int heldMs = master == null ? (int) Math.min(QUESTION_MS, limitMs / 2) : 0;
        server.dueMs = Deadline.nowMs() + limitMs;
        server.link.send(ClientEnvelope.newBuilder().setFindMaster(FindMasterRequest.newBuilder()
                .setCell(cell.wantedName()).setCellId(cellId).setLostEpoch(session.epoch)
                .setWaitMs(heldMs)), answer -> answered(server, answer));
    }

    private static void hangUp(Server server) {
        server.isUnproven = false;
        if (server.link != null) {
            server.link.close();
            server.link = null;
        }
    }

    private void ended(Server server, Wire.Error why) {
        boolean wasUnproven = server.isUnproven;
        hangUp(server);
        if (wasUnproven) {
            // The end of an old connection says nothing about its server.
            server.isAsked = false;
            server.dueMs = Deadline.nowMs();
            session.wake();
            return;
        }
        master = server == master ? null : master;
        if (server.target != null) {
            cell.endpoint(server.address).failed(server.target);
        }
        note(server, why, false);
    }

    private void note(Server server, Wire.Error trouble, boolean isOwn) {
        long pauseMs = withinLease(Math.max(AGAIN_MS << Math.min(server.attempts++ / 4, 4),
                isCalmCrowd() ? Math.max(1000, Math.min(session.returnWithinMs, 8000)) : 0), 4);
        server.isAsked = false;
        server.wasRedirected = false;
        server.isOwn = isOwn;
        server.dueMs = Deadline.nowMs()
                + ThreadLocalRandom.current().nextLong(pauseMs / 2, pauseMs * 3 / 2);
        server.refusal = switch (ChubbyException.codeOf(trouble)) {
            case UNAUTHENTICATED, PERMISSION_DENIED, WRONG_CELL, INVALID_ARGUMENT -> trouble;
            default -> null;
        };
        session.troubles.put(server.address, trouble.getMessage());
        if (trouble.getCode() == Wire.Code.UNAUTHENTICATED) {
            session.certificateRefusal = "the session's lease could not be renewed: "
                    + server.address + ": " + trouble.getMessage();
        }
        session.wake();
    }

    private void answered(Server server, ServerEnvelope answer) {
        FindMasterReply found = answer.getFindMaster();
        server.isUnproven = false;
        server.cellId = answer.hasError() ? answer.getError().getCellId() : found.getCellId();
        if (answer.hasError()) {
            note(server, answer.getError(),
                    ChubbyException.codeOf(answer.getError()) == ErrorCode.UNAVAILABLE);
        } else if (!route.id().isEmpty() && !route.id().equals(found.getCellId())) {
            note(server, Link.error(Wire.Code.WRONG_CELL,
                    "its cell has not the id that the table of cells names"), false);
        } else if (isMisadvertised(server, found)) {
            note(server, Link.error(Wire.Code.WRONG_CELL,
                    "the cell advertises this address, but another cell answers there"), false);
        } else {
            note(server, Link.error(Wire.Code.UNAVAILABLE,
                    "it names the master " + found.getAddress()), true);
            if (master == null && found.getSelf() && keepsName(server)) {
                master = server;
                reply = found;
                surveyUntilMs = Deadline.nowMs() + SURVEY_MS;
            } else if (master == null && servers.size() < MAX_SERVERS) {
                Server named = servers.computeIfAbsent(found.getAddress(), Server::new);
                named.isChosen = true;
                named.wasNamed = true;
                if (!named.isAsked) {
                    named.dueMs = Math.min(named.dueMs,
                            named.attempts == 0 ? DUE_FIRST : Deadline.nowMs() + AGAIN_MS);
                }
            }
        }
    }

    /** Behind a mapped port, the addresses that a cell advertises may lead to another cell. */
    private boolean isMisadvertised(Server server, FindMasterReply found) {
        if (given.contains(server)) {
            session.mappedCellId = found.getServersList().contains(server.address)
                    ? ByteString.EMPTY : found.getCellId();
            return false;
        }
        return cellId.isEmpty() && !session.mappedCellId.isEmpty()
                && !session.mappedCellId.equals(found.getCellId());
    }

    /**
     * At a UNIX socket the cell knows the client by its user, and elsewhere by its certificate. A
     * session that began under one name would not be the client's at the next master.
     */
    private boolean keepsName(Server server) {
        return route.tls() == null || !server.address.startsWith("unix:")
                || given.stream().allMatch(other -> other.address.startsWith("unix:"));
    }

    /**
     * A session begins only in a cell to which all given servers belong. Otherwise two programs
     * with one list of servers could hold one lock, each in another cell.
     */
    private boolean isSurveyed(long now) {
        ByteString id = reply.getCellId();
        if (!cellId.isEmpty() || id.isEmpty() || id.equals(cell.surveyedId)
                || reply.getServersList().containsAll(route.servers())) {
            return true;
        }
        boolean isComplete = true;
        for (Server server : given) {
            if (server.refusesWith(Wire.Code.WRONG_CELL)
                    || !server.cellId.isEmpty() && !server.cellId.equals(id)) {
                throw new ChubbyException(ErrorCode.WRONG_CELL, master.address + " and "
                        + server.address + " are servers of different cells: run `chubbyd init` "
                        + "once, and give each machine one of the directories that it makes");
            }
            if (server.attempts == 0 && !reply.getServersList().contains(server.address)) {
                server.isChosen = true;
                isComplete = false;
            }
        }
        if (isComplete || now >= surveyUntilMs) {
            cell.surveyedId = id;
        }
        return id.equals(cell.surveyedId);
    }

    /** Throws if further questions are of no use. One server alone ends no session. */
    private void judge() {
        // A stranger in the application's list says nothing about the session's cell.
        List<Server> refusing = given.stream().filter(server -> server.refusal != null
                && !(session.exists() && server.refusesWith(Wire.Code.WRONG_CELL))).toList();
        boolean isNobodyLeft = servers.values().stream()
                .allMatch(server -> server.attempts > 0 && !server.isOwn);
        boolean mostRefuse = refusing.size() * 2 > given.size();
        if (session.exists()) {
            // The route may lead to a successor of the cell, such as one restored from a backup.
            boolean hasMoved = session.leaseLeftMs() <= 0
                    && Collections.disjoint(route.servers(), session.reachedBy);
            // Behind a mapped port, the advertised addresses may always have led to another cell.
            boolean isMapped = lostAddress != null && route.servers().contains(lostAddress)
                    && !session.members.contains(lostAddress)
                    && given.stream().noneMatch(server -> server.refusesWith(Wire.Code.WRONG_CELL));
            boolean isReplaced = servers.values().stream().anyMatch(server ->
                    server.refusesWith(Wire.Code.WRONG_CELL) && (server.address.equals(lostAddress)
                            || session.members.contains(server.address) && !isMapped || hasMoved));
            if (isNobodyLeft && (isReplaced || mostRefuse && session.leaseLeftMs() <= 0)) {
                throw new ChubbyException(ErrorCode.SESSION_EXPIRED,
                        "the servers do not take this session any more: " + session.troubles);
            }
        } else if (isNobodyLeft && (mostRefuse || !refusing.isEmpty() && !cell.wasReached)) {
            Server first = refusing.get(0);
            throw new ChubbyException(ChubbyException.codeOf(first.refusal),
                    first.address + ": " + first.refusal.getMessage());
        }
    }
}
