package chubby;

/** The state of a client's connection, from {@link ChubbyClient#connectionState()}. */
public enum ConnectionState {
    /** The client has no session because no call has needed one. The next call connects. */
    IDLE,
    /** The session's lease is valid, and the master answers. */
    CONNECTED,
    /**
     * The client is looking for the master, or its last attempt to connect failed. Locks remain
     * held until the lease expires.
     */
    CONNECTING,
    /** The client is closed. */
    CLOSED
}
