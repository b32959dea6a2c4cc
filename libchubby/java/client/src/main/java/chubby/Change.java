package chubby;

/**
 * A change that a {@link Watch} reports. Changes of one kind and node may be reported as one.
 *
 * @param kind what happened
 * @param path the node that changed
 * @param revision reads show the change from this revision on
 */
public record Change(Kind kind, String path, long revision) {
    /** What happened to a node. */
    public enum Kind {
        /** The node was made. */
        CREATED,
        /** The file was written. */
        MODIFIED,
        /** The node was deleted. */
        DELETED,
        /** Anything may have changed, so read again. */
        UNKNOWN
    }
}
