package chubby;

import chubby.internal.Wire;

/**
 * The options of a {@link Claim}. They are immutable, as in
 * {@code ClaimOptions.exclusive().withId(runId)}.
 */
public final class ClaimOptions {
    final Wire.ClaimRequest request;

    private ClaimOptions(Wire.ClaimRequest.Builder request) {
        this.request = request.build();
    }

    /**
     * Requests an exclusive lock. This is the default.
     *
     * @return the options
     */
    public static ClaimOptions exclusive() {
        return new ClaimOptions(
                Wire.ClaimRequest.newBuilder().setMode(Wire.LockMode.LOCK_EXCLUSIVE));
    }

    /**
     * Requests a shared lock, as {@link LockOptions#shared()} does.
     *
     * @return the options
     */
    public static ClaimOptions shared() {
        return new ClaimOptions(Wire.ClaimRequest.newBuilder().setMode(Wire.LockMode.LOCK_SHARED));
    }

    /**
     * Sets the claim's id, which makes the call idempotent. The default is a random id.
     *
     * @param id 1 to 128 bytes that are used for only one hold, such as a job's run and attempt
     * @return the changed options
     */
    public ClaimOptions withId(String id) {
        return new ClaimOptions(request.toBuilder().setId(ClaimCall.checkedId(id)));
    }

    /**
     * Sets a text that {@code chubby who} shows.
     *
     * @param owner at most 256 bytes
     * @return the changed options
     */
    public ClaimOptions withOwner(String owner) {
        return new ClaimOptions(
                request.toBuilder().setOwner(Names.text("an owner", owner, Names.OWNER_MAX_BYTES)));
    }

    /**
     * Creates the lock's node as an ephemeral file, as {@link LockOptions#ephemeral()} does.
     *
     * @return the changed options
     */
    public ClaimOptions ephemeral() {
        return new ClaimOptions(request.toBuilder().setEphemeral(true));
    }
}
