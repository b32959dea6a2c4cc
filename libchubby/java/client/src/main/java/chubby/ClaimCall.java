package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.UUID;

/**
 * One call that acquires, extends or releases a claim. A session only carries its requests, so the
 * call continues with the same id in the next session. Only the owner changes the fields.
 */
final class ClaimCall {
    private static final int ID_MAX_BYTES = 128;
    /** The master holds a request for at most this long. Repeating it keeps the queue position. */
    private static final long WAIT_MAX_MS = 5000;

    /** No lock has this token, so an extension with it only ends a wait. */
    private static final long LEAVE_TOKEN = Long.MAX_VALUE;
    private static final int LEAVE_LIFE_MS = 1000;

    private final Cell cell;
    private final String path;
    private final String id;
    private volatile int sendings;
    private Moment sent;
    private boolean isAbandoned;
    /** The caller, who chose the id, has returned without the lock. */
    private boolean hasLeft;
    /** The stamp of the reply by which this call acquired the lock, or null. */
    private Wire.Stamp grantStamp;
    /** The hold time of the latest request. */
    private volatile long waitMs;

    ClaimCall(Cell cell, String path, String id) {
        this.cell = cell;
        this.path = path;
        this.id = checkedId(id);
    }

    /** UTF-8 cannot express half of a surrogate pair, so two such ids could become one. */
    static String checkedId(String id) {
        if (id == null || id.isEmpty() || Names.size(id) > ID_MAX_BYTES || id.indexOf('\0') >= 0
                || !StandardCharsets.UTF_8.newEncoder().canEncode(id)) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a claim id must be 1 to " + ID_MAX_BYTES + " bytes of UTF-8 without NUL");
        }
        return id;
    }

    private static int lifeMs(Duration ttl) {
        if (ttl.compareTo(Duration.ofSeconds(1)) < 0 || ttl.compareTo(Duration.ofDays(7)) > 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a claim's time to live must be 1 second to 7 days, not " + ttl);
        }
        return (int) ceilMs(ttl.toNanos());
    }

    private static long ceilMs(long ns) {
        return (Math.max(ns, 0) + 999_999) / 1_000_000;
    }

    /** Returns the claim, or null if the lock is still taken at the end of the timeout. */
    static Claim claim(Cell cell, String path, Duration ttl, Duration timeout, ClaimOptions options)
            throws InterruptedException {
        Wire.ClaimRequest.Builder request = options.request.toBuilder().setPath(path)
                .setLifeMs(lifeMs(ttl)).setTryOnly(timeout.isZero() || timeout.isNegative())
                .setHost(Host.NAME).setPid((int) Host.PID).setCommand(cell.settings.command);
        Deadline end = Deadline.after(timeout);
        if (request.getId().isEmpty()) {
            return new ClaimCall(cell, path, UUID.randomUUID().toString())
                    .awaitOrAbandon(request, end);
        }
        Claim claim = new ClaimCall(cell, path, request.getId()).awaitOrLeave(request, end);
        if (claim != null && claim.wasAlreadyHeld()) {
            Threads.LOG.log(WARNING, "this claim id already held {0}; unless this is a retry, give "
                    + "each job its own id", path);
        }
        return claim;
    }

    /**
     * Does not release the application's id after a failure, because another process may have got
     * the lock with it. The master only learns that this caller has stopped waiting.
     */
    private Claim awaitOrLeave(Wire.ClaimRequest.Builder request, Deadline end)
            throws InterruptedException {
        boolean isSettled = false;
        try {
            Claim claim = await(request, end);
            isSettled = claim != null || waitMs > 0 && waitMs < WAIT_MAX_MS;
            return claim;
        } finally {
            if (!isSettled) {
                cell.run(() -> leave(!request.getTryOnly() && sendings > 0));
            }
        }
    }

    /**
     * Ends the wait, or gives back a grant that came too late for the caller. The master keeps that
     * grant if anyone has used the id since.
     */
    private void leave(boolean mayBeQueued) {
        hasLeft = true;
        if (mayBeQueued || grantStamp != null) {
            sendInBackground(extension(LEAVE_LIFE_MS, LEAVE_TOKEN));
        }
    }

    private void sendInBackground(Request request) {
        if (!cell.isClosed) {
            cell.session().calls.start(request, (answer, failure) -> { });
        }
    }

    /** Releases a random id after a failure, because nobody else could. */
    private Claim awaitOrAbandon(Wire.ClaimRequest.Builder request, Deadline end)
            throws InterruptedException {
        boolean isSettled = false;
        try {
            cell.run(() -> cell.pendingClaims.add(this));
            Claim claim = await(request, end);
            isSettled = cell.call(() -> {
                if (isAbandoned) {
                    throw Cell.closed();
                }
                return (claim != null || request.getTryOnly() && sendings == 1)
                        && cell.pendingClaims.remove(this);
            });
            return claim;
        } finally {
            if (!isSettled) {
                cell.run(this::abandon);
            }
        }
    }

    /** Starts the release of a pending claim, and does not wait for it. */
    void abandon() {
        if (cell.pendingClaims.remove(this)) {
            isAbandoned = true;
            if (sendings > 0) {
                sendInBackground(unclaim());
            }
        }
    }

    private Claim await(Wire.ClaimRequest.Builder request, Deadline end)
            throws InterruptedException {
        Duration extra =
                Collections.min(List.of(cell.settings.connectTimeout, cell.settings.callTimeout));
        Deadline deadline = request.getTryOnly() ? cell.callDeadline()
                : new Deadline(end.atNs() + Deadline.after(extra).leftNs());
        boolean wasQueued = false;
        while (true) {
            try {
                Wire.ClaimReply reply = ask(attempt(request, wasQueued, end), deadline).getClaim();
                if (reply.hasGrant()) {
                    return granted(reply, reply.getAlreadyHeld());
                }
                // If the claim has just got the lock, the next request collects the grant.
                if (end.hasPassed() && !reply.getIsNext()) {
                    return null;
                }
                wasQueued = true;
                if (reply.getPlace() != 0) {
                    request.setPlace(reply.getPlace());
                }
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.BUSY) {
                    return null;
                } else if (e.code() == ErrorCode.NOT_FOUND && Names.parentOf(path) != null) {
                    Nodes.makeDirectories(cell::ask, Names.parentOf(path), deadline);
                } else if (e.code() == ErrorCode.NODE_DELETED || e.code() == ErrorCode.LOCK_LOST) {
                    request.clearPlace();
                } else {
                    throw e;
                }
            }
        }
    }

    /** The first request does not wait, so it can count toward the limit of calls in flight. */
    private Request attempt(Wire.ClaimRequest.Builder request, boolean wasQueued, Deadline end) {
        Request.Kind kind = wasQueued ? Request.Kind.QUEUED : Request.Kind.PLAIN;
        return new Request(kind, (envelope, header) -> {
            if (isAbandoned) {
                // The client is closing, and a request after the release would claim again.
                unclaim().writer().accept(envelope, header);
                return;
            }
            noteSending();
            waitMs = wasQueued ? Math.max(1, Math.min(WAIT_MAX_MS, ceilMs(end.leftNs()))) : 0;
            envelope.setClaim(request.setHeader(header).setStamp(stamp(header)).setId(id)
                    .setWaitMs((int) waitMs));
        }, this::noteAnswer);
    }

    Claim extend(Duration ttl, long token) throws InterruptedException {
        if (token < 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a fencing token cannot be negative");
        }
        return granted(ask(extension(lifeMs(ttl), token), cell.callDeadline()).getExtend(), false);
    }

    private Request extension(int lifeMs, long token) {
        return new Request(Request.Kind.PLAIN, (envelope, header) -> {
            noteSending();
            envelope.setExtend(Wire.ExtendRequest.newBuilder().setHeader(header)
                    .setStamp(stamp(header)).setPath(path).setId(id).setLifeMs(lifeMs)
                    .setFencingToken(token));
            if (grantStamp != null) {
                envelope.setExtend(envelope.getExtend().toBuilder().setUndoes(grantStamp));
            }
        }, this::noteAnswer);
    }

    boolean release() throws InterruptedException {
        return ask(unclaim(), cell.callDeadline()).getUnclaim().getReleased();
    }

    private Request unclaim() {
        return new Request(Request.Kind.RELEASE, (envelope, header) -> {
            sendings++;
            Wire.UnclaimRequest.Builder request =
                    Wire.UnclaimRequest.newBuilder().setHeader(header).setPath(path).setId(id);
            // A closing client could not repeat the request, and an abandoned id is never reused.
            envelope.setUnclaim(isAbandoned ? request : request.setStamp(stamp(header)));
        }, this::noteAnswer);
    }

    /** The stamp lets the master refuse a copy of the request that arrives late. */
    private Wire.Stamp stamp(Wire.Header.Builder header) {
        return cell.claimStamp.getEpoch() >= header.getEpoch() ? cell.claimStamp
                : Wire.Stamp.newBuilder().setEpoch(header.getEpoch()).build();
    }

    private void noteAnswer(Wire.ServerEnvelope answer) {
        Wire.ClaimReply reply = answer.getClaim();
        if (answer.getError().hasStamp()) {
            sendings--; // It had no effect, and is repeated with the new stamp.
        } else if (reply.hasGrant() && !reply.getAlreadyHeld() && reply.hasStamp()) {
            grantStamp = reply.getStamp();
            if (hasLeft) {
                leave(false);
            }
        }
    }

    private void noteSending() {
        sendings++;
        sent = Moment.now();
    }

    private Claim granted(Wire.ClaimReply reply, boolean wasHeld) {
        return new Claim(path, id, reply, sent, wasHeld && sendings == 1);
    }

    private Wire.ServerEnvelope ask(Request request, Deadline deadline)
            throws InterruptedException {
        try {
            return cell.ask(request, deadline);
        } catch (ChubbyException e) {
            if (cell.isClosed) {
                throw Cell.closed();
            } else if (e.code() == ErrorCode.UNIMPLEMENTED) {
                throw new ChubbyException(e.code(), "the cell does not support claims yet: "
                        + "upgrade all replicas, and run `chubby upgrade finish`", e);
            } else if (e.code() == ErrorCode.UNAVAILABLE && sendings > 0) {
                throw new ChubbyException(ErrorCode.OUTCOME_UNKNOWN, "the request was sent, "
                        + "but no answer came; it is safe to repeat the call", e);
            }
            throw e;
        }
    }
}
