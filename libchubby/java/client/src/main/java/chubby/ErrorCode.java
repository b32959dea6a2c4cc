package chubby;

/** The cause of a {@link ChubbyException}. Later versions may add causes. */
public enum ErrorCode {
    /** A setting, a file with settings or certificates, or an argument is wrong. */
    INVALID_ARGUMENT,
    /** The path is not of the form {@code /ls/CELL/NAME...}. */
    INVALID_PATH,
    /** The servers belong to another cell, or no servers are known for this one. */
    WRONG_CELL,
    /** Contents or a text are longer than their limit. */
    TOO_LARGE,
    /** There is no such node. */
    NOT_FOUND,
    /** The node exists already. */
    EXISTS,
    /** The directory has children. */
    NOT_EMPTY,
    /** A directory is needed, and the node is a file. */
    NOT_DIRECTORY,
    /** A file is needed, and the node is a directory. */
    IS_DIRECTORY,
    /** The node does not allow this. A znode can only be read, listed and watched. */
    WRONG_KIND,
    /** The file has been written since the given generation. */
    GENERATION_MISMATCH,
    /** The node was deleted while the call used it. */
    NODE_DELETED,
    /** The node cannot be deleted or used, because somebody holds a lock. */
    LOCK_HELD,
    /** The lock is taken. */
    BUSY,
    /** A lock on which the call depends is not held any more. */
    LOCK_LOST,
    /** The cell has ended the wait, as after an operator has revoked a grant that was unheard. */
    CANCELLED,
    /** The wait would close a cycle of sessions that wait for each other. */
    DEADLOCK,
    /** The session has ended. The client makes a new one for the next call. */
    SESSION_EXPIRED,
    /** No master answered in time. The call had no effect. */
    UNAVAILABLE,
    /** A change was sent, and its answer did not come in time. It may take effect, at most once. */
    OUTCOME_UNKNOWN,
    /** A wait in the cell has timed out. */
    DEADLINE_EXCEEDED,
    /** A limit of the cell is reached. The message names it. */
    RESOURCE_EXHAUSTED,
    /** An ACL does not let this principal in. */
    PERMISSION_DENIED,
    /** The cell refuses the client's certificate, or the client refuses that of the cell. */
    UNAUTHENTICATED,
    /** The cell is too old for this call. */
    UNIMPLEMENTED,
    /** The client is closed. */
    CLOSED,
    /** Another failure, which the message describes. */
    OTHER,
    /**
     * The cell's capacity or a directory's quota has no room for a change, which had no effect. The
     * client does not retry it.
     */
    STORAGE_FULL,
    /** A guard of a transaction does not hold, so nothing was changed. */
    GUARD_FAILED
}
