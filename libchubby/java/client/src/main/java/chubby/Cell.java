package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Supplier;

/**
 * A client's use of one cell: one session after the other. Their state belongs to the
 * {@link Owner}. Other threads enqueue tasks, and read only final and volatile fields.
 */
final class Cell {
    private static final int ENDPOINTS_MAX = 256;
    private static final int PING_RETRY_MS = 50;
    private static final Request PING = new Request(Request.Kind.PLAIN, (envelope, header) ->
            envelope.setFindMaster(Wire.FindMasterRequest.getDefaultInstance()));

    final Settings settings;
    final Threads threads;
    final Owner owner;
    final String name;
    volatile Route route;
    boolean hasLoadedGrpc;
    boolean isLoadingGrpc;
    volatile boolean wasReached;
    volatile boolean isClosed;
    /** The cell to which all given servers were found to belong. */
    ByteString surveyedId;
    /** The claims whose random id the application has not received yet. */
    final Set<ClaimCall> pendingClaims = new HashSet<>();
    /** The number of registrations that have an open watch. */
    int watchedRegistrations;
    /** The latest stamp that a master has given about claims. */
    Wire.Stamp claimStamp = Wire.Stamp.getDefaultInstance();

    private final Map<String, Endpoint> endpoints = new HashMap<>();
    private volatile Session session;

    /** Steps that use one session, and may be repeated in the next one. */
    interface Steps<T> {
        T run(Session session) throws InterruptedException;
    }

    Cell(Settings settings, Threads threads, String name) {
        this.settings = settings;
        this.threads = threads;
        this.name = name;
        owner = threads.owner;
    }

    static ChubbyException closed() {
        return new ChubbyException(ErrorCode.CLOSED, "the client is closed");
    }

    static Calls.Outcome completing(CompletableFuture<ServerEnvelope> result) {
        return (answer, failure) -> {
            if (failure != null) {
                result.completeExceptionally(failure);
            } else {
                result.complete(answer);
            }
        };
    }

    /** Returns the name that servers check. With none, they accept whatever they are called. */
    String wantedName() {
        return name.equals("local") ? "" : name;
    }

    /** Runs a task on the owner, and waits for it. */
    void run(Runnable task) {
        owner.call(() -> {
            task.run();
            return null;
        });
    }

    /** Runs a task on the owner, and returns its result. */
    <T> T call(Supplier<T> task) {
        return owner.call(task);
    }

    /** Runs a step of the session later. If it throws, the session reconnects. */
    Owner.Timer later(long delayMs, Runnable step) {
        return owner.later(delayMs, () -> {
            try {
                step.run();
            } catch (Throwable e) {
                failed(e);
            }
        });
    }

    void failed(Throwable cause) {
        if (session != null) {
            session.failed(cause);
        }
    }

    /** Makes a search for the master look at its state again. */
    void wake() {
        if (session != null) {
            session.wake();
        }
    }

    Endpoint endpoint(String address) {
        if (endpoints.size() >= ENDPOINTS_MAX) {
            endpoints.clear();
        }
        return endpoints.computeIfAbsent(address, key -> new Endpoint(this, key));
    }

    Deadline callDeadline() {
        return Deadline.after(settings.callTimeout);
    }

    /** Returns the current session, or null if it has ended or the client is closed. */
    Session liveSession() {
        Session current = session;
        return isClosed || current == null || current.ended != null ? null : current;
    }

    /** Returns the current session, and starts one if necessary. Any thread may call this. */
    Session session() {
        Session live = liveSession();
        return live != null ? live : call(this::ensureSession);
    }

    private Session ensureSession() {
        if (isClosed) {
            throw closed();
        }
        if (session == null || session.ended != null) {
            threads.start();
            Session next = new Session(this);
            threads.run(next::keep);
            session = next;
        }
        return session;
    }

    boolean isInUse() {
        return session != null;
    }

    ConnectionState state() {
        if (isClosed) {
            return ConnectionState.CLOSED;
        }
        Session current = session;
        return current == null ? ConnectionState.IDLE : current.state();
    }

    /** Waits until the server of the session confirms that it is the master. */
    void ping(Deadline deadline) throws InterruptedException {
        while (!ask(PING, deadline).getFindMaster().getSelf()) {
            Thread.sleep(PING_RETRY_MS);
        }
    }

    /** Runs the steps, and again whenever their session expires. */
    <T> T inSession(Steps<T> steps) throws InterruptedException {
        while (true) {
            try {
                return steps.run(session());
            } catch (ChubbyException e) {
                e.unless(ErrorCode.SESSION_EXPIRED);
            }
        }
    }

    ServerEnvelope ask(Request request, Deadline deadline) throws InterruptedException {
        return inSession(current -> current.ask(request, deadline));
    }

    /** All locks count as lost before the cell hears that they are free. */
    Future<?> beginClose() {
        CompletableFuture<ServerEnvelope> result = new CompletableFuture<>();
        List.copyOf(pendingClaims).forEach(ClaimCall::abandon);
        isClosed = true;
        if (session == null) {
            result.complete(null);
        } else {
            session.beginClose(completing(result));
        }
        return result;
    }

    /** Leaves all queues, and marks the held locks as lost without releasing them. */
    Future<?> beginAbandon() {
        List<CompletableFuture<Void>> closing = new ArrayList<>();
        List.copyOf(pendingClaims).forEach(ClaimCall::abandon);
        isClosed = true;
        if (session != null) {
            for (Handle handle : List.copyOf(session.handles.values())) {
                boolean isQueued = handle.isQueued();
                handle.lose(closed().getMessage());
                if (isQueued) {
                    closing.add(handle.close());
                }
            }
        }
        return CompletableFuture.allOf(closing.toArray(CompletableFuture<?>[]::new));
    }

    void finishClose() {
        if (session != null) {
            session.end(closed());
        }
    }
}
