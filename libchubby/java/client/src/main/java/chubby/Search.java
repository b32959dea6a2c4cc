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
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Predicate;

/**
 * One search for the master. It ends only when a replica says of itself that it is the master, so a
 * replica that names a dead one costs no time. It follows the rule that docs/design.md states for
 * all clients. A silent connection is raced by a new one, and the lease bounds every wait.
 *
 * <p>A handshake costs both sides far more than a question. If a crowd answered each delay with new
 * connections, the delays would grow until all leases had expired. A client of a large or slow cell
 * therefore prefers its {@link Standbys}, and starts one handshake at a time.
 *
 * <p>The owner makes all decisions. The session's thread waits between them, and opens connections.
 */
final class Search extends Recoverable {
    private static final int QUESTION_MS = 2000;
    private static final int ANSWER_MS = 3000;
    /** The longest time for which connections to other replicas delay a new one. */
    private static final int QUEUE_MS = 8000;
    /** The head start of a silent connection. It suffices if TCP's backoff is capped. */
    private static final int RECOVERY_MS = 1250;
    /** The head start if no call waits. It also allows for TCP's backoff, and for a busy cell. */
    private static final int CALM_RECOVERY_MS = 4000;
    /** A cell with this many unanswered handshakes counts as slow. */
    private static final int SLOW_HANDSHAKES = 3;
    private static final int SURVEY_MS = 3000;
    /** Time for an election, in which a crowd should not ask. */
    private static final int ELECTION_MS = 500;
    /** The longest wait without a look at the deadlines. */
    private static final int LOOK_MS = 250;
    private static final int AGAIN_MS = 100;
    private static final int MAX_SERVERS = 64;
    private static final int REREAD_MS = 3000;
    /** Puts the server that a replica names as master before the other untried ones, due at 0. */
    private static final int DUE_FIRST = -1;

    private static final class Server {
        final String address;
        Link link;
        /** An earlier link whose question is still pending, and which the current one races. */
        Link silent;
        /** Precedes the link while the server seems to be unreachable. */
        PathCheck check;
        SocketAddress target;
        final AddressRace race = new AddressRace();
        long openedMs;
        /** Completes when an unanswered TCP connect is to be repeated. */
        Future<?> connectTimeout = CompletableFuture.completedFuture(null);
        /** Whether the last TCP connect was not answered. */
        boolean isUnreachable;
        /** The master according to its last answer, or null. */
        Server named;
        /** Whether the current attempt has already been restarted at a new IP address. */
        boolean wasRedirected;
        /** Whether the link is a standby connection that has not answered in this search. */
        boolean isUnproven;
        /** Whether a replica has named it as the master since its last connection failed. */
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

        boolean isEstablished() {
            return link != null && link.isEstablished();
        }

        boolean isInHandshake() {
            return link != null && link.isInHandshake();
        }

        boolean isConnected() {
            return isEstablished() && !isInHandshake() && refusal == null;
        }

        boolean isConnecting() {
            return check != null ? check.passedMs < 0 : link != null && isAsked && !isEstablished();
        }

        boolean acceptsConnections() {
            return refusal == null && (check != null ? check.passedMs >= 0 : isEstablished());
        }

        boolean hasFailed() {
            return attempts > 0 && !isOwn;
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
    private final long beganMs = Deadline.nowMs();
    /** A quarter of the lease that was left at the start, within a limit. */
    private final long firstStepMs;
    private List<String> advertised;
    private long restUntilMs;
    /** The latest sign that the network works, after which silence suggests a busy replica. */
    private long workedMs = -1;
    /** Whether the session still had its link to the lost master at the last look. */
    private boolean wasLinked;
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
        if (!route.servers().equals(Collections.singletonList(lostAddress))
                && order.removeIf(address -> address.equals(lostAddress))) {
            order.add(lostAddress);
        }
        order.forEach(address -> servers.computeIfAbsent(address, Server::new));
        route.servers().forEach(address -> given.add(servers.get(address)));
        advertised = session.members;
        firstStepMs = session.withinLease(3 * ELECTION_MS, 4);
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
            endRace(server, server.silent);
            if (server.isEstablished()
                    && (session.needsMaster() || !session.isLinkedTo(server.address))) {
                session.standbys.keep(server.link);
                server.link = null;
            }
            hangUp(server);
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
        boolean isLinked = lostAddress != null && session.isLinkedTo(lostAddress);
        if (wasLinked && !isLinked) {
            // The silent link has ended, so its packets arrive again.
            workedMs = now;
        }
        wasLinked = isLinked;
        judge();
        servers.values().forEach(this::takeStandby);
        long wakeMs = Math.min(now + lookMs(), master != null ? surveyUntilMs : choose(now));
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
        Endpoint endpoint = cell.endpoint(server.address);
        long lateMs = endpoint.lookUp();
        followName(server, endpoint, now);
        if (server.link == null && lateMs >= 0 && endpoint.target() == null) {
            session.troubles.putIfAbsent(server.address, "DNS has not answered yet");
            return Long.MAX_VALUE;
        } else if (server.link == null && now < lateMs && !server.race.hasBegun()) {
            return lateMs;
        } else if (server.link != null && server.race.isNextDue(server.link, endpoint)
                && now >= nextAddressAtMs(server)) {
            server.race.keep(server.link);
            passOver(server);
        }
        if (server.check != null && server.check.failure != null) {
            ended(server, Link.error(Wire.Code.UNAVAILABLE, server.check.failure.toString()));
        } else if (server.isConnecting() && !server.connectTimeout.isDone()) {
            return now + lookMs();
        } else if (server.isConnecting() || server.isAsked && server.dueMs <= now) {
            return judgeSilence(server, now);
        } else if (server.dueMs <= now && server.link == null) {
            long dialAtMs = Math.max(raceAtMs(server), handshakeAtMs(server));
            if (now < dialAtMs) {
                return dialAtMs;
            }
            next = next == null || server.dueMs < next.dueMs ? server : next;
        } else if (server.dueMs <= now && needsRedial(server)) {
            hangUp(server);
            endpoint.failed(server.target);
        } else if (server.dueMs <= now) {
            ask(server);
        }
        return server.dueMs;
    }

    private long count(Predicate<Server> test) {
        long count = 0;
        for (Server server : servers.values()) {
            count += test.test(server) ? 1 : 0;
        }
        return count;
    }

    private boolean isLargeOrSlow() {
        return session.isInCrowd() || count(Server::isInHandshake) >= SLOW_HANDSHAKES
                || count(server -> server.wasNamed && server.isInHandshake()) > 0
                        && count(Server::isConnected) > 0;
    }

    private boolean isCalmCrowd() {
        return session.isInCrowd() && session.isCalm();
    }

    /** Each look costs several thread switches, which add up in a fleet. */
    private long lookMs() {
        return isCalmCrowd() ? 3 * LOOK_MS : LOOK_MS;
    }

    private boolean isQuiet() {
        return workedMs >= 0 && Deadline.nowMs() < endOfWait(workedMs, CALM_RECOVERY_MS);
    }

    private boolean isRaced(Server server) {
        return server.silent != null || session.isLinkedTo(server.address) && !server.isOwn;
    }

    /** Returns the end of a wait that may use half of the lease that was left at its start. */
    private long endOfWait(long startMs, long mostMs) {
        long leftMs = session.leaseLeftMs();
        return startMs + (leftMs > 0
                ? Math.min(mostMs, (leftMs + Deadline.nowMs() - startMs) / 2) : mostMs);
    }

    /** In a crowd, a silent connection gets time to recover, and standbys are raced in turn. */
    private long raceAtMs(Server server) {
        PathCheck check = server.check;
        if (check != null
                && (server.isUnreachable || check.passedMs - check.beganMs > 2 * AGAIN_MS)) {
            workedMs = Math.max(workedMs, check.passedMs);
        }
        if (isQuiet() && isRaced(server) && !server.wasNamed && isCalmCrowd()) {
            return endOfWait(workedMs, CALM_RECOVERY_MS);
        }
        if (check != null && isRaced(server)) {
            return endOfWait(check.passedMs, isCalmCrowd() ? CALM_RECOVERY_MS : RECOVERY_MS);
        }
        return server.silent != null && !server.wasNamed
                && count(other -> other.silent != null && other.check != null) > 0
                ? Long.MAX_VALUE : 0;
    }

    /** In a crowd, the addresses of a name get one handshake at a time, like other servers. */
    private long nextAddressAtMs(Server server) {
        return session.isInCrowd() && server.isEstablished()
                ? endOfWait(server.openedMs, session.isCalm() ? QUEUE_MS : ELECTION_MS) : 0;
    }

    /** Any replica can name the master, so those that may still answer delay a new connection. */
    private long handshakeAtMs(Server server) {
        if (server.wasNamed || master != null || !isLargeOrSlow()
                || isRaced(server) && server.address.equals(lostAddress)) {
            return 0;
        }
        long openedMs = -1;
        int awaited = 0;
        for (Server other : servers.values()) {
            // What has silenced one standby connection may have silenced the others too.
            if (other.link != null && other.refusal == null && !other.address.equals(lostAddress)
                    && !(other.isUnproven && isRaced(server))) {
                openedMs = Math.max(openedMs, other.openedMs);
                awaited += other.isEstablished() ? 1 : 0;
            }
        }
        boolean areEnough = awaited >= Math.max(2, Math.max(advertised.size(), given.size()) / 2);
        return openedMs < 0 ? 0 : endOfWait(openedMs, awaited == 0 ? 2 * AGAIN_MS
                : session.isCalm() ? QUEUE_MS : areEnough ? QUESTION_MS : ELECTION_MS);
    }

    /** Tells whether the address may be a load balancer that is the only way to the master. */
    private boolean needsRedial(Server server) {
        boolean isWholeList = given.size() == 1 && hasSeveralAddresses(server);
        if (!given.contains(server) || advertised.isEmpty() && !isWholeList
                || advertised.contains(server.address)
                || server.address.startsWith("unix:") || server.refusal != null || master != null) {
            return false;
        }
        return server.named != null ? !server.named.acceptsConnections()
                : count(other -> advertised.contains(other.address) && other.isConnected()) == 0;
    }

    private boolean hasSeveralAddresses(Server server) {
        return cell.endpoint(server.address).targets().size() > 1;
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
            server.openedMs = Deadline.nowMs();
            server.isUnproven = !link.isInHandshake();
            server.isAsked = false;
            link.onEnd = why -> ended(server, why);
        }
    }

    /** Decides whether silence calls for a new connection, and returns when to look again. */
    private long judgeSilence(Server server, long now) {
        boolean hasLease = session.leaseLeftMs() > 0;
        if (server.isEstablished() && !server.link.hasAnswered()
                && server.link.silenceMs() < Standbys.GREETING_MS
                && isLargeOrSlow() && !(hasLease && needsRedial(server))) {
            // A new connection would only go to the end of the server's queue.
            session.troubles.put(server.address, "no answer");
            return now + lookMs();
        }
        boolean isUnreachable = server.isConnecting();
        if (server.silent == null && server.isEstablished()
                && (hasLease || server.isUnproven || server.link.hasAnswered())) {
            server.silent = server.link;
            server.silent.onEnd = why -> server.silent = null;
            server.link = null;
        }
        Wire.Error why = server.race.failed(Link.error(Wire.Code.UNAVAILABLE, "no answer"));
        if (hasLease) {
            hangUp(server);
            cell.endpoint(server.address).failed(server.target);
            session.troubles.put(server.address, why.getMessage());
            server.isAsked = false;
            server.wasRedirected = false;
            server.dueMs = now;
        } else {
            ended(server, why);
        }
        server.isUnreachable = isUnreachable;
        return now;
    }

    /** If several connections to a server are racing, this closes the losers. */
    private void endRace(Server server, Link winner) {
        if (winner != null && (server.silent == winner || server.race.take(winner))) {
            hangUp(server);
            resume(server, winner);
        }
        if (server.silent != null && server.silent != winner) {
            server.silent.close();
        }
        server.silent = null;
        server.race.end();
    }

    private void resume(Server server, Link link) {
        server.link = link;
        server.target = link.target;
        link.onEnd = why -> ended(server, why);
    }

    /** Makes the next address of a server due at once. */
    private void passOver(Server server) {
        cell.endpoint(server.address).failed(server.target);
        server.link = null;
        server.isAsked = false;
        server.dueMs = Deadline.nowMs();
        session.wake();
    }

    /** A server has failed only when all of its addresses have. */
    private void attemptEnded(Server server, Wire.Error why) {
        Wire.Error worst = server.race.failed(discount(server, why));
        if (server.race.hasBegun() && server.race.untried(cell.endpoint(server.address)) != null) {
            passOver(server);
            return;
        }
        Link earlier = server.race.takeLatest();
        if (earlier == null) {
            ended(server, worst);
            return;
        }
        resume(server, earlier);
        earlier.onEnd = next -> attemptEnded(server, next);
        server.isAsked = true;
        server.dueMs = Deadline.nowMs() + session.withinLease(QUESTION_MS + ANSWER_MS, 2);
    }

    /** A server that has taken over an old address is no reason to give up on the name. */
    private Wire.Error discount(Server server, Wire.Error why) {
        boolean isRefusal = why.getCode() == Wire.Code.WRONG_CELL
                || why.getCode() == Wire.Code.UNAUTHENTICATED
                || why.getCode() == Wire.Code.PERMISSION_DENIED;
        return isRefusal && isInDoubt(server)
                ? Link.error(Wire.Code.UNAVAILABLE, "at its former address: " + why.getMessage())
                : why;
    }

    private boolean isInDoubt(Server server) {
        return cell.endpoint(server.address).isInDoubt(server.target,
                session.exists() ? beganMs : beganMs - Endpoint.FRESH_MAX_MS);
    }

    /**
     * Keeps a new session from joining another cell that has taken over a remembered address.
     * Without TLS, only the cell's ID reveals that.
     */
    private boolean isTakenOver(Server server, FindMasterReply found) {
        ByteString id = found.getCellId();
        if (route.tls() != null || id.isEmpty() || Endpoint.hostName(server.address) == null) {
            return false;
        } else if (isInDoubt(server)) {
            return cellId.isEmpty() && HostTable.shared.belongedToOtherCell(server.address, id);
        }
        HostTable.shared.noteCell(server.address, id);
        found.getServersList().forEach(member -> HostTable.shared.noteCell(member, id));
        return false;
    }

    /** Leaves an IP address that the server's name no longer has. */
    private void followName(Server server, Endpoint endpoint, long now) {
        if ((server.link != null || server.check != null) && !server.wasRedirected
                && !endpoint.targets().contains(server.target)) {
            hangUp(server);
            server.wasRedirected = true;
            server.isAsked = false;
            server.dueMs = now;
        }
    }

    /**
     * The questions of a whole fleet arrive together after an outage, and would delay the election.
     * Silent connections count only while the session's own is silent too, or has just been.
     */
    private boolean hasAskedEnough() {
        return isCalmCrowd() && count(server -> server.isChosen
                && (server.named == null || server.named.acceptsConnections())
                && advertised.contains(server.address) && !server.address.equals(lostAddress)
                && (server.isConnected() || server.silent != null && (wasLinked || isQuiet())))
                >= Math.max(2, advertised.size() / 2) && session.leaseLeftMs() > 0;
    }

    /** Adds a server to those that are asked, if it is time. Returns when to call it again. */
    private long choose(long now) {
        if (now < restUntilMs && session.isCalm()) {
            return restUntilMs;
        }
        long gapMs = session.isInCrowd() && chosen > 0 ? session.withinLease(ELECTION_MS, 8)
                : chosen < 2 ? 0 : 2 * AGAIN_MS;
        boolean allFailed = count(server -> server.isChosen && !server.hasFailed()) == 0;
        if (now < choseMs + gapMs && !allFailed) {
            return choseMs + gapMs;
        } else if (hasAskedEnough()) {
            Server lost = servers.get(lostAddress);
            if (lost != null && wasLinked) {
                lost.isChosen = true;
            }
            return Long.MAX_VALUE;
        }
        Predicate<Server> isPreferred = server -> !server.isChosen && server.link != null
                && !server.address.equals(lostAddress);
        boolean hasPreferred = count(isPreferred) > 0;
        for (Server server : servers.values()) {
            if (hasPreferred ? isPreferred.test(server) : !server.isChosen) {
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
            link = new Link(cell, server.address, target, route.tls(),
                    why -> attemptEnded(server, why));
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

    /** Tells whether a new link would probably fail, or would start a needless handshake. */
    private boolean needsCheck(Server server) {
        if (!session.isInCrowd() || server.check != null || server.race.hasBegun()
                || server.address.startsWith("unix:")) {
            return false;
        }
        // At a round-robin balancer, each check would skip a replica.
        boolean hasFailed = advertised.contains(server.address) && count(Server::hasFailed) > 0;
        return isRaced(server) || !server.isOwn
                && (hasFailed || count(other -> other.isUnreachable || other.isConnecting()) > 0);
    }

    /** Returns the address for a new link, or null if none is to be opened now. */
    private SocketAddress beginConnect(Server server) {
        if (server.link != null || !session.needsMaster()) {
            return null;
        }
        boolean needsCheck = needsCheck(server);
        server.check = null;
        Endpoint endpoint = cell.endpoint(server.address);
        server.target = needsCheck ? endpoint.target() : server.race.begin(endpoint);
        if (server.target == null) {
            ended(server, Link.error(Wire.Code.UNAVAILABLE, "cannot resolve the host name"));
        } else if (needsCheck) {
            server.check = new PathCheck(cell, endpoint.targets());
            limitConnect(server);
            return null;
        } else {
            server.isAsked = true;
            cell.isLoadingGrpc = !cell.hasLoadedGrpc;
        }
        return server.target;
    }

    /** The network thread measures this time, so that its own backlog is not taken for silence. */
    private void limitConnect(Server server) {
        server.connectTimeout = cell.threads.loop()
                .after(session.withinLease(QUESTION_MS + ANSWER_MS, 4), session::wake);
    }

    private void connected(Server server, Link link) {
        if (!cell.hasLoadedGrpc) {
            // A JVM with little processor time needs seconds for that.
            cell.hasLoadedGrpc = true;
            cell.isLoadingGrpc = false;
            session.progressMs = Deadline.nowMs();
            session.connectBy = Deadline.after(cell.settings.connectTimeout);
        }
        if (server.isAsked && server.link == null) {
            server.link = link;
            server.openedMs = Deadline.nowMs();
            if (Endpoint.hostName(server.address) != null) {
                server.race.headStart =
                        cell.threads.loop().after(Endpoint.DELAY_MS, session::wake);
            }
            limitConnect(server);
            ask(server);
        } else {
            // The connection has already failed, or has lost its race.
            link.close();
        }
    }

    private void ask(Server server) {
        Link link = server.link;
        // A short wait serves only to detect a dead connection, and this one has just answered.
        long limitMs = server.isOwn && link.hasAnswered() && isCalmCrowd()
                ? QUESTION_MS + ANSWER_MS : session.withinLease(QUESTION_MS + ANSWER_MS, 2);
        int heldMs = master == null ? (int) Math.min(QUESTION_MS, limitMs / 2) : 0;
        server.isAsked = true;
        server.dueMs = Deadline.nowMs() + (server.isUnproven ? limitMs * 3 / 4 : limitMs);
        link.send(ClientEnvelope.newBuilder().setFindMaster(FindMasterRequest.newBuilder()
                .setCell(cell.wantedName()).setCellId(cellId).setLostEpoch(session.epoch)
                .setWaitMs(heldMs)), answer -> answered(server, link, answer));
    }

    private static void hangUp(Server server) {
        server.isUnproven = false;
        server.race.end();
        if (server.check != null) {
            server.check.close();
            server.check = null;
        }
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
        server.wasNamed = false;
        if (server.target != null) {
            cell.endpoint(server.address).failed(server.target);
        }
        note(server, why, false);
    }

    private void note(Server server, Wire.Error why, boolean isOwn) {
        Wire.Error trouble = discount(server, why);
        pause(server, Math.max(AGAIN_MS << Math.min(server.attempts++ / 4, 4),
                isCalmCrowd() ? Math.max(1000, Math.min(session.returnWithinMs, QUEUE_MS)) : 0));
        server.isAsked = false;
        server.wasRedirected = false;
        server.isUnreachable = false;
        server.named = null;
        server.isOwn = isOwn;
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

    private void pause(Server server, long meanMs) {
        long mostMs = session.withinLease(meanMs * 3 / 2, 4);
        server.dueMs = Deadline.nowMs() + ThreadLocalRandom.current().nextLong(mostMs / 3, mostMs);
    }

    private void answered(Server server, Link link, ServerEnvelope answer) {
        endRace(server, link);
        workedMs = Deadline.nowMs();
        FindMasterReply found = answer.getFindMaster();
        server.isUnproven = false;
        server.cellId = answer.hasError() ? answer.getError().getCellId() : found.getCellId();
        if (answer.hasError()) {
            note(server, answer.getError(),
                    ChubbyException.codeOf(answer.getError()) == ErrorCode.UNAVAILABLE);
        } else if (!route.id().isEmpty() && !route.id().equals(found.getCellId())) {
            note(server, Link.error(Wire.Code.WRONG_CELL,
                    "its cell has not the id that the table of cells names"), false);
        } else if (isTakenOver(server, found)) {
            server.cellId = ByteString.EMPTY;
            note(server, Link.error(Wire.Code.UNAVAILABLE,
                    "another cell answers at its former address"), false);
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
                server.named = named;
                advertised = found.getServersList();
                if (needsRedial(server)) {
                    // A round-robin balancer needs many attempts.
                    pause(server, 2 * AGAIN_MS << Math.min(server.attempts / 16, 3));
                } else if (isCalmCrowd()) {
                    // The master is probably busy, so a late crowd must not ask more often.
                    server.dueMs = Math.max(server.dueMs, Deadline.nowMs() + firstStepMs);
                }
                if (!named.isAsked) {
                    named.dueMs = Math.min(named.dueMs,
                            named.attempts == 0 ? DUE_FIRST : Deadline.nowMs() + AGAIN_MS);
                }
            }
        }
        if (!server.isOwn && server != master && hasSeveralAddresses(server)) {
            hangUp(server);
            cell.endpoint(server.address).failed(server.target);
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
        if (count(Server::hasFailed) < servers.size()) {
            return;
        }
        // A stranger in the application's list says nothing about the session's cell.
        List<Server> refusing = given.stream().filter(server -> server.refusal != null
                && !(session.exists() && server.refusesWith(Wire.Code.WRONG_CELL))).toList();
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
            if (isReplaced || mostRefuse && session.leaseLeftMs() <= 0) {
                throw new ChubbyException(ErrorCode.SESSION_EXPIRED,
                        "the servers do not take this session any more: " + session.troubles);
            }
        } else if (mostRefuse || !refusing.isEmpty() && !cell.wasReached) {
            Server first = refusing.get(0);
            throw new ChubbyException(ChubbyException.codeOf(first.refusal),
                    first.address + ": " + first.refusal.getMessage());
        }
    }
}
