package chubby;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.INFO;

import chubby.internal.Wire;
import chubby.internal.Wire.ClientEnvelope;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * A session: its link to the master, and its lease. Its state belongs to the {@link Owner}. The
 * session also has a thread for the steps of a search that may block, such as reading files.
 *
 * <p>The lease is renewed after a sixth of its length, by a KeepAlive that is answered at once. So
 * a silent master is noticed while most of the lease is left. The session then looks for the master
 * beside its link, which it keeps in case the master is only slow.
 *
 * <p>An unexpected Throwable is treated like a broken connection. A new link repeats the open calls
 * and asks about the held locks, so it repairs whatever was half done.
 */
final class Session extends Recoverable {
    private static final int SILENCE_MS = 2000;
    private static final int RENEWAL_MIN_MS = 2000;
    private static final int WAIT_MIN_MS = 200;
    private static final int PROBE_INTERVAL_MS = 500;
    private static final int PROBE_TIMEOUT_MS = 4500;
    /** A KeepAlive with this hash asks for the members, because no list has it. */
    private static final long UNKNOWN_MEMBERS_HASH = 1;
    /** A search starts over after this time, with all settings of the current route. */
    private static final Duration SEARCH_TIME = Duration.ofSeconds(15);

    final Cell cell;
    final Calls calls = new Calls(this);
    final Map<Long, Handle> handles = new HashMap<>();
    final SpareHandles spares = new SpareHandles(this);
    final Deletions deletions = new Deletions(this);
    final Standbys standbys;
    /** What each server said last, for the message of a timeout. */
    final Map<String, String> troubles = new TreeMap<>();
    /** Why the lease cannot be renewed, while a certificate is rejected; otherwise null. */
    volatile String certificateRefusal;
    List<String> members = List.of();
    private long membersHash = UNKNOWN_MEMBERS_HASH;
    /** The servers of the route through which a master was last found. */
    List<String> reachedBy = List.of();
    volatile ByteString cellId = ByteString.EMPTY;
    /** The cell that has answered at a given address which it does not advertise, if any. */
    ByteString mappedCellId = ByteString.EMPTY;
    long epoch;
    long returnWithinMs;
    long lastHandleNumber;
    volatile ChubbyException ended;
    /** Until the cell has answered once, the settings may be wrong, and so the wait is limited. */
    volatile Deadline connectBy;
    /** When connecting last made progress, or the master last answered a probe. */
    long progressMs;
    /** Replaced by the first renewal after an expiry. */
    volatile Lease lease = new Lease(null);

    private final long leaseMs;
    private volatile long id;
    /** The latest state that an answer has shown. The next master checks that it has it. */
    private long bookmarkSlot;
    private long bookmarkMark;
    private Link link;
    private String lastAddress;
    /** The address that the last master gave as its own. */
    private String masterAddress;
    /** The limit of the cell that keeps the session from beginning, or null. */
    private ChubbyException limit;
    private volatile boolean isReady;
    private final long nonce;
    private SessionFile file;
    /** Calls wait for the session file, but lease renewal does not. */
    private boolean awaitsFile;
    private volatile boolean needsMaster = true;
    /** Number of links since the last one on which the master has answered. */
    private int vainLinks;
    /** By this time, a responsive master has answered the next KeepAlive. */
    private long overdueMs;
    private Link probed;
    /** False once the handles have been told that the lease has expired. */
    private boolean isSafe;
    private Owner.Timer nextStep;
    private Owner.Timer leaseTimer;
    private Owner.Timer lookupTimer;
    private long createdMs;
    private volatile Thread thread;
    private volatile boolean hasNews;

    Session(Cell cell) {
        this.cell = cell;
        standbys = new Standbys(this);
        nonce = cell.settings.newNonce();
        leaseMs = cell.settings.lease.toMillis();
        connectBy = Deadline.after(cell.settings.connectTimeout);
    }

    boolean exists() {
        return id != 0;
    }

    boolean needsMaster() {
        return needsMaster && ended == null && (cell.wasReached || !connectBy.hasPassed());
    }

    /** Tells whether the cell has so many clients that handshakes may wait in a queue. */
    boolean isInCrowd() {
        return returnWithinMs > 0;
    }

    /** Tells whether no caller expects an answer soon. */
    boolean isCalm() {
        return exists() && calls.areAllHeld();
    }

    /** Tells whether the session has a link to this server, though perhaps a silent one. */
    boolean isLinkedTo(String address) {
        return link != null && (address.equals(link.address) || address.equals(masterAddress));
    }

    ConnectionState state() {
        if (ended != null) {
            return ended.code() == ErrorCode.SESSION_EXPIRED ? ConnectionState.IDLE
                    : ConnectionState.CONNECTING;
        }
        return isReady && !needsMaster && leaseLeftMs() > 0 ? ConnectionState.CONNECTED
                : ConnectionState.CONNECTING;
    }

    Link readyLink() {
        return isReady && !awaitsFile ? link : null;
    }

    Wire.Header.Builder header() {
        return Wire.Header.newBuilder().setSessionId(id).setEpoch(epoch);
    }

    /** Sends a request from another thread than the owner, and waits for its answer. */
    ServerEnvelope ask(Request request, Deadline deadline) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        CompletableFuture<ServerEnvelope> result = new CompletableFuture<>();
        Calls.Call call = calls.submit(request, deadline, Cell.completing(result));
        try {
            return deadline.await(result);
        } catch (TimeoutException e) {
            // The call is past its deadline, so it is not sent after this.
            try {
                throw cell.call(() -> givenUp(call, unavailable())).here();
            } finally {
                calls.abandon(call);
            }
        } catch (ChubbyException e) {
            throw e.code() == ErrorCode.CLOSED || ended != null && e.code() == ended.code()
                    ? cell.call(() -> givenUp(call, e)).here() : e;
        } catch (Throwable e) {
            calls.abandon(call);
            throw e;
        }
    }

    private static ChubbyException givenUp(Calls.Call call, ChubbyException why) {
        return call.request.kind() != Request.Kind.CHANGE || !call.wasSent() ? why
                : new ChubbyException(ErrorCode.OUTCOME_UNKNOWN, "the change was sent, and no "
                        + "answer came: it may still take effect, so use a generation", why);
    }

    /** Tells whether the master has been out of reach for longer than a brief failover. */
    boolean isOverdue() {
        return exists() && (Deadline.nowMs() > overdueMs || leaseLeftMs() <= 0);
    }

    /** Tells whether a call that began at this time can still expect an answer soon. */
    boolean isResponsive(long beganMs) {
        return (exists() ? calls.limit() : limit) == null && !isOverdue() && (cell.isLoadingGrpc
                || Deadline.nowMs() < Math.max(beganMs, progressMs) + SILENCE_MS);
    }

    /** Asks the master for a sign of life, which distinguishes a slow cell from a silent one. */
    void probe() {
        if (link == null || link == probed) {
            return;
        }
        try {
            probed = link;
            link.send(ClientEnvelope.newBuilder().setFindMaster(
                    Wire.FindMasterRequest.getDefaultInstance()), answer -> {
                        probed = null;
                        if (answer.getFindMaster().getSelf()) {
                            progressMs = Deadline.nowMs();
                        }
                    });
        } catch (Throwable e) {
            failed(e);
        }
    }

    /** Explains a timeout. Any thread may call this. */
    ChubbyException unavailable() {
        return cell.call(() -> {
            ChubbyException reached = exists() ? calls.limit() : limit;
            if (reached != null) {
                return reached;
            }
            return new ChubbyException(ErrorCode.UNAVAILABLE, "no master of the cell " + cell.name
                    + " answered in time: check the addresses, that most replicas run, and whether"
                    + " they need TLS or are overloaded"
                    + (troubles.isEmpty() ? "" : " " + troubles));
        }).here();
    }

    // ---- the lease ----

    long leaseLeftMs() {
        return lease.leftMs();
    }

    /** Shortens a wait to a fraction of the remaining lease, as long as that runs. */
    long withinLease(long waitMs, int parts) {
        long leftMs = leaseLeftMs();
        return leftMs > 0 ? Math.min(waitMs, Math.max(WAIT_MIN_MS, leftMs / parts)) : waitMs;
    }

    /** Tells whether the lease runs. If it has just expired, all held locks are lost. */
    boolean checkLease() {
        if (isSafe && leaseLeftMs() <= 0) {
            isSafe = false;
            try {
                new ArrayList<>(handles.values()).forEach(Handle::checkHeld);
            } catch (Throwable e) {
                failed(e);
            }
        }
        return isSafe;
    }

    /** Three quarters of the lease are always left for an outage. Short leases are exempt. */
    private static long renewalIntervalMs(long leaseMs) {
        return Math.min(leaseMs / 4, Math.max(leaseMs / 6, RENEWAL_MIN_MS));
    }

    /** The factor allows both clocks to be wrong by 1 %. */
    private void renew(Moment sent, long lastsMs) {
        long sentMs = sent.monotonicMs();
        overdueMs = sentMs + renewalIntervalMs(leaseMs) + SILENCE_MS;
        Moment end = sent.plus(lastsMs * 98 / 100);
        if (!lease.extend(end)) {
            checkLease();
            lease = new Lease(end);
        }
        boolean wasSafe = isSafe && isReady;
        boolean hasReturned = isSafe && !isReady;
        isSafe = isSafe || leaseLeftMs() > 0;
        watchLease();
        vainLinks = 0;
        if (needsMaster) {
            needsMaster = false;
            wake();
        }
        troubles.clear();
        certificateRefusal = null;
        long intervalMs = renewalIntervalMs(Math.min(leaseMs, lastsMs));
        if (hasReturned && isInCrowd()) {
            // A crowd that has returned to a new master together must not renew in lockstep.
            intervalMs = ThreadLocalRandom.current().nextLong(intervalMs + 1);
        }
        schedule(sentMs + intervalMs - Deadline.nowMs(), this::keepAlive);
        if (!isReady) {
            isReady = true;
            calls.sendAll();
            new ArrayList<>(handles.values()).forEach(Handle::glance);
        }
        if (isSafe && !wasSafe) {
            new ArrayList<>(handles.values()).forEach(Handle::deliver);
        }
        standbys.review();
    }

    /** A timer does not notice that the machine has slept, so it looks once a second. */
    private void watchLease() {
        cell.owner.cancel(leaseTimer);
        if (checkLease()) {
            leaseTimer = cell.later(Math.min(leaseLeftMs(), 1000), this::watchLease);
        }
    }

    /** Replaces the step that comes next on this link. */
    private void schedule(long delayMs, Runnable step) {
        cell.owner.cancel(nextStep);
        nextStep = cell.later(delayMs, step);
    }

    /**
     * Returns the time after which a silent master is suspected. It doubles with each unanswered
     * link, but leaves most of a running lease for the search.
     */
    static long patienceMs(long leastMs, int vainLinks, long leaseLeftMs) {
        long doubledMs = leastMs << Math.min(Math.max(vainLinks - 1, 0), 3);
        return leaseLeftMs > 0 ? Math.min(doubledMs, Math.max(leastMs, leaseLeftMs / 4))
                : doubledMs;
    }

    private void expectAnswer(long withinMs) {
        long waitMs = withinLease(patienceMs(withinMs, vainLinks, leaseLeftMs()), 2);
        long dueMs = Deadline.nowMs() + waitMs;
        // If this process is late itself, the answer may only be waiting to be read.
        schedule(waitMs, () -> schedule(
                withinLease(Math.min(Deadline.nowMs() - dueMs, waitMs), 4), () -> {
                    troubles.put(link.address, "no answer");
                    needsMaster = true;
                    wake();
                }));
    }

    private void create() {
        Moment sent = Moment.now();
        CompletableFuture<Void> answered = new CompletableFuture<>();
        schedule(PROBE_INTERVAL_MS, () -> probeUntil(answered));
        link.send(ClientEnvelope.newBuilder().setCreateSession(Wire.CreateSessionRequest
                .newBuilder().setCell(cell.wantedName()).setCellId(cellId).setLeaseMs((int) leaseMs)
                .setHost(Host.NAME).setPid((int) Host.PID).setCommand(cell.settings.command)
                .setNonce(nonce).setWithinSessionId(cell.settings.enclosingSession(cellId))),
                answer -> {
                    answered.complete(null);
                    Wire.CreateSessionReply reply = answer.getCreateSession();
                    if (answer.hasError()) {
                        refused(answer.getError(), this::create);
                        return;
                    }
                    id = reply.getSessionId();
                    epoch = reply.getEpoch();
                    returnWithinMs = reply.getReturnWithinMs();
                    cell.wasReached = true;
                    keepFile();
                    renew(sent, reply.getLeaseMs());
                    createdMs = Deadline.nowMs();
                    keepResolving();
                });
    }

    private void keepFile() {
        String name = cell.settings.sessionFile(cellId, nonce, id);
        if (name != null && ended == null) {
            file = new SessionFile(name);
            cell.later(SessionFile.WAIT_MS, this::endFileWait);
            cell.threads.run(() -> file.keep(() -> cell.later(0, this::endFileWait)));
            awaitsFile = true;
        }
    }

    private void endFileWait() {
        if (awaitsFile) {
            awaitsFile = false;
            calls.sendAll();
        }
    }

    /**
     * CreateSession needs the disks of a quorum, and repeating it would only add to the work of a
     * slow cell. The session keeps waiting while the server confirms that it is the master.
     */
    private void probeUntil(Future<?> answered) {
        expectAnswer(PROBE_TIMEOUT_MS);
        link.send(ClientEnvelope.newBuilder().setFindMaster(
                Wire.FindMasterRequest.newBuilder().setCell(cell.wantedName())), answer -> {
                    if (!answered.isDone() && answer.getFindMaster().getSelf()) {
                        troubles.put(link.address, "it is the master, but did not complete the "
                                + "request in time: run `chubby status`");
                        needsMaster = false;
                        schedule(PROBE_INTERVAL_MS, () -> probeUntil(answered));
                    }
                });
    }

    private void keepAlive() {
        Moment sent = Moment.now();
        Wire.KeepAliveRequest.Builder request = Wire.KeepAliveRequest.newBuilder()
                .setHeader(header()).setImmediate(true).setCellId(cellId)
                .setServersHash(membersHash);
        if (!isReady) {
            // The news of a lost lock may have been lost with the old link.
            handles.values().forEach(handle -> handle.nameIfHeld(request));
            request.setBookmarkSlot(bookmarkSlot).setBookmarkMark(bookmarkMark);
        }
        expectAnswer(Math.min(SILENCE_MS, leaseMs / 4));
        link.send(ClientEnvelope.newBuilder().setKeepAlive(request), answer -> {
            Wire.KeepAliveReply reply = answer.getKeepAlive();
            if (answer.hasError()) {
                refused(answer.getError(), this::keepAlive);
                return;
            }
            if (isReady && reply.getFailedOver()) {
                dropLink(Link.error(Wire.Code.UNAVAILABLE, "pushes may have been lost"));
                return;
            }
            epoch = reply.getEpoch();
            returnWithinMs = reply.getReturnWithinMs();
            reply.getEventsList().forEach(this::heard);
            renew(sent, (long) reply.getHeldMs() + reply.getLeftMs());
            if (reply.getServersCount() > 0) {
                members = reply.getServersList();
                membersHash = reply.getServersHash();
                keepResolving();
            }
        });
    }

    private void refused(Wire.Error error, Runnable again) {
        ErrorCode code = ChubbyException.codeOf(error);
        troubles.put(link.address, error.getMessage());
        if (code == ErrorCode.RESOURCE_EXHAUSTED) {
            limit = ChubbyException.of(error);
            schedule(withinLease(Math.max(50, error.getRetryAfterMs()), 4), again);
        } else if (code == ErrorCode.SESSION_EXPIRED
                || !exists() && code != ErrorCode.UNAVAILABLE) {
            end(ChubbyException.of(error));
        } else if (code != ErrorCode.UNAVAILABLE && !checkLease()) {
            end(new ChubbyException(ErrorCode.SESSION_EXPIRED, error.getMessage()));
        } else {
            dropLink(error);
        }
    }

    private void noteBookmark(ServerEnvelope envelope) {
        if (envelope.getBookmarkSlot() > bookmarkSlot) {
            bookmarkSlot = envelope.getBookmarkSlot();
            bookmarkMark = envelope.getBookmarkMark();
        }
    }

    private void pushed(ServerEnvelope push) {
        push.getWatch().getEventsList().forEach(this::heard);
        if (push.getWatch().getMore()) {
            calls.start(Request.acknowledge(push.getWatch().getRevision()),
                    (answer, failure) -> { });
        }
        Wire.WaitEnded wait = push.getWaitEnded();
        Handle waiter = handles.get(wait.getHandleNumber());
        if (wait.getError().getCode() == Wire.Code.SESSION_EXPIRED) {
            end(ChubbyException.of(wait.getError()));
        } else if (waiter != null && wait.hasGrant()) {
            waiter.endWait(push, null);
        } else if (waiter != null) {
            waiter.endWait(null, wait.hasError() ? ChubbyException.of(wait.getError())
                    : new ChubbyException(ErrorCode.CANCELLED, "the wait was cancelled"));
        }
        if (push.hasSessionEnded()) {
            end(new ChubbyException(ErrorCode.SESSION_EXPIRED,
                    push.getSessionEnded().getError().getMessage()));
        }
    }

    private void heard(Wire.Event event) {
        Handle handle = handles.get(event.getHandleNumber());
        if (handle != null && event.getKind() == Wire.EventKind.EVENT_LOCK_LOST) {
            handle.hasLapsed = false;
            handle.lose(event.getMessage());
            if (handle.isEphemeralLock) {
                // An open handle would keep the node.
                handle.close();
            }
        } else if (handle != null && handle.waiterWatch != null) {
            handle.waiterWatch.ask();
        }
    }

    // ---- the link ----

    void adopt(Link found, Wire.FindMasterReply reply) {
        try {
            if (link != null && isInCrowd() && link.isUsable() && !isLinkedTo(found.address)
                    && !isLinkedTo(reply.getAddress())) {
                // The former master may only be late. A new standby would cost a handshake.
                standbys.keep(link.reopen());
            }
            closeLink();
        } finally {
            link = found;
        }
        if (vainLinks == 0) {
            progressMs = Deadline.nowMs();
        }
        link.onPush = this::pushed;
        link.onEnvelope = this::noteBookmark;
        link.onEnd = this::dropLink;
        lastAddress = link.address;
        masterAddress = reply.getAddress();
        if (!members.equals(reply.getServersList())) {
            membersHash = UNKNOWN_MEMBERS_HASH;
        }
        members = reply.getServersList();
        epoch = reply.getEpoch();
        needsMaster = false;
        vainLinks++;
        if (exists()) {
            keepAlive();
            keepResolving();
        } else {
            cellId = reply.getCellId();
            create();
        }
    }

    /** Resolves the configured servers and the members in the background: see HostTable. */
    private void keepResolving() {
        cell.owner.cancel(lookupTimer);
        List<String> hosts = Stream.concat(cell.route.servers().stream(), members.stream())
                .map(Endpoint::hostName).filter(Objects::nonNull).toList();
        if (hosts.isEmpty() || ended != null) {
            return;
        }
        long waitMs = createdMs + HostTable.RESOLVE_AFTER_MS - Deadline.nowMs();
        if (waitMs <= 0) {
            waitMs = HostTable.RESOLVE_INTERVAL_MS;
            for (String host : hosts) {
                waitMs = Math.min(waitMs, HostTable.shared.entry(host).refresh(returnWithinMs));
            }
        }
        lookupTimer = cell.owner.later(waitMs, this::keepResolving);
    }

    void dropLink(Wire.Error why) {
        troubles.put(link.address, why.getMessage());
        if (isInCrowd() && (why.getCode() == Wire.Code.NOT_MASTER
                || why.getCode() == Wire.Code.EPOCH_CHANGED)) {
            // The connection is sound, and its replica may be the next master too.
            standbys.keep(link.reopen());
        }
        closeLink();
        // A master that takes no session must not be asked without a pause.
        schedule(withinLease(Math.min(50L * vainLinks, 1000), 4), () -> {
            needsMaster = true;
            wake();
        });
    }

    private void closeLink() {
        isReady = false;
        if (link != null) {
            link.close();
            link = null;
        }
        cell.owner.cancel(nextStep);
    }

    /** Gives up the link after an unexpected Throwable, without allocating. */
    void failed(Throwable cause) {
        isReady = false;
        if (link != null) {
            link.abandon(cause);
        }
        cell.owner.recoverLater(this, cause);
    }

    @Override
    void recover() {
        if (ended != null) {
            finishEnd();
            return;
        }
        new ArrayList<>(handles.values()).forEach(Handle::checkHeld);
        watchLease();
        closeLink();
        standbys.close();
        spares.endPeriod();
        needsMaster = true;
        wake();
    }

    /** A session that the master is creating is ended too, and carries out no other call. */
    void beginClose(Calls.Outcome outcome) {
        if (!exists() && (link == null || limit != null)) {
            end(Cell.closed());
        } else if (!exists()) {
            calls.failAll(Cell.closed());
        }
        checkLease();
        new ArrayList<>(handles.values())
                .forEach(handle -> handle.lose(Cell.closed().getMessage()));
        calls.start(Request.endSession(handles.values()), outcome);
    }

    void end(ChubbyException why) {
        if (ended != null) {
            return;
        }
        ended = why;
        lease.end();
        isSafe = false;
        try {
            finishEnd();
        } catch (Throwable e) {
            failed(e);
        }
    }

    private void finishEnd() {
        if (file != null) {
            file.end();
        }
        wake();
        closeLink();
        standbys.close();
        cell.owner.cancel(leaseTimer);
        cell.owner.cancel(lookupTimer);
        new ArrayList<>(handles.values()).forEach(handle -> handle.lose(ended.getMessage()));
        calls.failAll(ended);
    }

    // ---- the session's thread ----

    /** Makes the session's thread look at the state again. */
    void wake() {
        hasNews = true;
        LockSupport.unpark(thread);
    }

    /** Runs a step on the owner, and waits for it. If it fails, the session reconnects. */
    <T> T step(Supplier<T> step) {
        return cell.call(() -> {
            try {
                return step.get();
            } catch (ChubbyException e) {
                throw e;
            } catch (Throwable e) {
                failed(e);
                throw e;
            }
        });
    }

    /** Called before the state is inspected, so that {@link #awaitNews} misses no later change. */
    void clearNews() {
        hasNews = false;
    }

    void awaitNews(long mostNs) throws InterruptedException {
        long beganNs = System.nanoTime();
        for (long leftNs = mostNs; !hasNews && leftNs > 0;
                leftNs = mostNs - (System.nanoTime() - beganNs)) {
            LockSupport.parkNanos(this, leftNs);
            if (Thread.interrupted()) {
                throw new InterruptedException();
            }
        }
    }

    /** Returns only when the session has ended. */
    void keep() {
        thread = Thread.currentThread();
        Throwable failure = null;
        while (true) {
            try {
                if (failure != null) {
                    resumeAfter(failure);
                }
                searchWhenNeeded();
                break;
            } catch (Throwable e) {
                failure = e;
                if (ended != null) {
                    break;
                }
                cell.owner.recoverLater(this, e);
                LockSupport.parkNanos(2 * Owner.RECOVERY_PAUSE_NS);
            }
        }
        Threads.LOG.log(ended.code() == ErrorCode.OTHER ? INFO : DEBUG,
                "the session in the cell {0} has ended: {1}", cell.name, ended.getMessage());
    }

    /** A missing class is permanent, so the callers hear of it once no lock is at stake. */
    private void resumeAfter(Throwable failure) {
        Owner.requireHeadroom();
        cell.run(() -> {
            troubles.put("this client", failure.toString());
            if (failure instanceof LinkageError && !checkLease()
                    || failure instanceof RuntimeException && !cell.wasReached) {
                end(new ChubbyException(ErrorCode.OTHER, "the session's thread failed: " + failure,
                        failure));
            }
        });
    }

    private void searchWhenNeeded() throws InterruptedException {
        try {
            Route route = exists() ? cell.route : null;
            while (awaitNeed()) {
                Owner.requireHeadroom();
                Route listed = findRoute(route);
                route = cell.route;
                Search search = beginSearch(route);
                if (listed != null) {
                    cell.threads.run(() -> resolve(listed, search));
                }
                search.run(Deadline.after(SEARCH_TIME));
            }
        } catch (ChubbyException e) {
            cell.run(() -> end(e));
        }
    }

    private Search beginSearch(Route route) {
        if (Threads.LOG.isLoggable(DEBUG)) {
            // A log handler has a lock, which the application's threads take too.
            cell.threads.run(() ->
                    Threads.LOG.log(DEBUG, "looking for the master of {0}", route.servers()));
        }
        return step(() -> new Search(this, route, lastAddress));
    }

    private boolean awaitNeed() throws InterruptedException {
        for (clearNews(); ended == null; clearNews()) {
            if (!cell.wasReached && connectBy.hasPassed()) {
                throw unavailable();
            }
            if (needsMaster) {
                return true;
            }
            standbys.openWanted();
            awaitNews(cell.wasReached ? Long.MAX_VALUE : connectBy.leftNs());
        }
        return false;
    }

    /**
     * Sets the cell's route. A table or DNS that fails now is no reason to leave servers that are
     * known. A silent DNS must not use up the lease, so this returns a route that is to be resolved
     * beside the search, or null.
     */
    private Route findRoute(Route known) {
        try {
            Route listed = Route.find(cell.settings, cell.name);
            if (cell.route != null && cell.route.isListed() && !listed.isListed()) {
                // The table may be empty for a moment while it is being rewritten.
                throw new ChubbyException(ErrorCode.WRONG_CELL, "the table of cells no longer has "
                        + "the cell " + cell.name + ": add it again");
            }
            if (known != null && listed.service() != null) {
                return listed;
            }
            cell.route = listed.resolved();
        } catch (ChubbyException e) {
            if (known == null && !cell.wasReached
                    && (cell.route == null || e.code() != ErrorCode.UNAVAILABLE)) {
                throw e;
            }
        }
        return null;
    }

    /** Passes the current servers of the table of cells or DNS to a running search. */
    void reread(Search search) {
        Route listed = findRoute(cell.route);
        resolve(listed != null ? listed : cell.route, search);
    }

    private void resolve(Route listed, Search search) {
        try {
            cell.route = listed.resolved();
            search.learn(cell.route.servers());
        } catch (ChubbyException e) {
            Threads.LOG.log(DEBUG, e.getMessage());
        }
    }
}
