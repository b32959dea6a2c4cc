package chubby;

import chubby.internal.Wire;
import java.time.Duration;

/**
 * Describes a lock that is held for a time to live instead of by a session. Nothing renews it, and
 * closing the client does not release it. Any client of the same principal that knows its path and
 * id can extend it or {@linkplain ChubbyClient#release release} it. This object is immutable.
 */
public final class Claim {
    private final String path;
    private final String id;
    private final Wire.Grant grant;
    private final Moment end;
    private final boolean wasAlreadyHeld;

    /** Counts from the sending of the request, and allows both clocks to be wrong by 1 %. */
    Claim(String path, String id, Wire.ClaimReply reply, Moment sent, boolean wasAlreadyHeld) {
        long lastsMs = ((long) reply.getHeldMs() + reply.getLeftMs()) * 98 / 100;
        this.path = path;
        this.id = id;
        this.wasAlreadyHeld = wasAlreadyHeld;
        grant = reply.getGrant();
        end = sent.plus(lastsMs);
    }

    /**
     * Returns the path under which the lock was claimed.
     *
     * @return the path
     */
    public String path() {
        return path;
    }

    /**
     * Returns the id that is needed to extend or release the claim. Keep it out of logs.
     *
     * @return the id
     */
    public String id() {
        return id;
    }

    /**
     * Returns the fencing token. Extending the claim does not change it.
     *
     * @return the token
     */
    public long token() {
        return grant.getFencingToken();
    }

    /**
     * Returns a text that names this grant, for {@link ChubbyClient#checkSequencer}.
     *
     * @return the sequencer
     */
    public String sequencer() {
        return grant.getSequencer().toStringUtf8();
    }

    /**
     * Returns the name to give to a fence together with the token.
     *
     * @return the path with the real name of the cell
     */
    public String fenceName() {
        return Names.fence(path, sequencer());
    }

    /**
     * Returns a lower bound of the time until the claim expires, without asking the cell. It does
     * not reflect a later extension, release or revocation.
     *
     * @return the time, which is never negative
     */
    public Duration remaining() {
        return Duration.ofMillis(Math.max(0, end.leftMs()));
    }

    /**
     * Tells whether this id held the lock before it was claimed. Unless the call was a retry, two
     * jobs are using the same id and do not exclude each other.
     *
     * @return true if the first request found the claim
     */
    public boolean wasAlreadyHeld() {
        return wasAlreadyHeld;
    }

    /** Describes the claim without its id. */
    @Override
    public String toString() {
        return "claim of " + path + " with token " + token();
    }
}
