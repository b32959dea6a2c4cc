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

    private final Cell cell;
    private final String path;
    private final String id;
    private volatile int sendings;
    private long sentMs;
    private long sentUnixMs;
    private boolean isAbandoned;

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
        // This id is not released after a failure: another process may have got the lock with it.
        Claim claim = new ClaimCall(cell, path, request.getId()).await(request, end);
        if (claim != null && claim.wasAlreadyHeld()) {
            Threads.LOG.log(WARNING, "this claim id already held {0}; unless this is a retry, give "
                    + "each job its own id", path);
        }
        return claim;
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
            if (sendings > 0 && !cell.isClosed) {
                cell.session().calls.start(unclaim(), (answer, failure) -> { });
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
                if (end.hasPassed()) {
                    return null;
                }
                // If the claim has just got the lock, the next request collects the grant.
                wasQueued = true;
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.BUSY) {
                    return null;
                } else if (e.code() == ErrorCode.NOT_FOUND && Names.parentOf(path) != null) {
                    Nodes.makeDirectories(cell::ask, Names.parentOf(path), deadline);
                } else {
                    e.unless(ErrorCode.NODE_DELETED);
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
            envelope.setClaim(request.setHeader(header).setId(id)
                    .setWaitMs(wasQueued ? (int) Math.min(WAIT_MAX_MS, ceilMs(end.leftNs())) : 0));
        });
    }

    Claim extend(Duration ttl, long token) throws InterruptedException {
        if (token < 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "a fencing token cannot be negative");
        }
        Wire.ExtendRequest.Builder request = Wire.ExtendRequest.newBuilder().setPath(path).setId(id)
                .setLifeMs(lifeMs(ttl)).setFencingToken(token);
        return granted(ask(new Request(Request.Kind.PLAIN, (envelope, header) -> {
            noteSending();
            envelope.setExtend(request.setHeader(header));
        }), cell.callDeadline()).getExtend(), false);
    }

    boolean release() throws InterruptedException {
        return ask(unclaim(), cell.callDeadline()).getUnclaim().getReleased();
    }

    private Request unclaim() {
        return new Request(Request.Kind.RELEASE, (envelope, header) -> {
            sendings++;
            envelope.setUnclaim(
                    Wire.UnclaimRequest.newBuilder().setHeader(header).setPath(path).setId(id));
        });
    }

    private void noteSending() {
        sendings++;
        sentMs = Deadline.nowMs();
        sentUnixMs = System.currentTimeMillis();
    }

    private Claim granted(Wire.ClaimReply reply, boolean wasHeld) {
        return new Claim(path, id, reply, sentMs, sentUnixMs, wasHeld && sendings == 1);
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
