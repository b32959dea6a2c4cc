package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.MultiOp;
import java.util.List;

/** A guard or a change for {@link ChubbyClient#multi}. */
public final class Op {
    private static final int MAX_OPS = 64;
    private static final int MAX_BYTES = 768 * 1024;

    private final MultiOp request;

    private Op(MultiOp.Builder request) {
        this.request = request.build();
    }

    String path() {
        return request.getPath();
    }

    static List<MultiOp.Builder> requestsOf(List<Op> ops) {
        if (ops.isEmpty()) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "pass at least one op");
        }
        if (ops.size() > MAX_OPS
                || ops.stream().mapToInt(op -> op.request.getContents().size()).sum() > MAX_BYTES) {
            throw new ChubbyException(ErrorCode.TOO_LARGE,
                    "a transaction has at most 64 ops, with 768 KiB of contents in total");
        }
        return ops.stream().map(op -> op.request.toBuilder()).toList();
    }

    /**
     * Requires that a node exists.
     *
     * @param path the node
     * @return the guard
     */
    public static Op ifExists(String path) {
        return new Op(Request.op(MultiOp.Kind.GUARD_EXISTS, path));
    }

    /**
     * Requires that a node does not exist.
     *
     * @param path the node
     * @return the guard
     */
    public static Op ifAbsent(String path) {
        return new Op(Request.op(MultiOp.Kind.GUARD_ABSENT, path));
    }

    /**
     * Requires that a file has not changed.
     *
     * @param path the file
     * @param generation that of the last read or write
     * @return the guard
     */
    public static Op ifGeneration(String path, long generation) {
        return new Op(Request.op(MultiOp.Kind.GUARD_GENERATION, path).setNumber(generation));
    }

    /**
     * Requires that a lock is still held.
     *
     * @param path the lock
     * @param token the holder's fencing token
     * @return the guard
     */
    public static Op ifToken(String path, long token) {
        return new Op(Request.op(MultiOp.Kind.GUARD_TOKEN, path).setNumber(token));
    }

    /**
     * Creates a file. Its directory must exist, or be created by an earlier op.
     *
     * @param path the file
     * @param contents at most 256 KiB
     * @return the change
     */
    public static Op create(String path, byte[] contents) {
        return new Op(Request.op(MultiOp.Kind.CREATE, path).setContents(Nodes.contents(contents)));
    }

    /**
     * Creates a directory.
     *
     * @param path the directory
     * @return the change
     */
    public static Op mkdir(String path) {
        return new Op(
                Request.op(MultiOp.Kind.CREATE, path).setNodeKind(Wire.NodeKind.NODE_DIRECTORY));
    }

    /**
     * Replaces the contents of an existing file.
     *
     * @param path the file
     * @param contents at most 256 KiB
     * @return the change
     */
    public static Op write(String path, byte[] contents) {
        return new Op(Request.op(MultiOp.Kind.WRITE, path).setContents(Nodes.contents(contents)));
    }

    /**
     * Deletes a file or an empty directory. A lock that this client holds on it is lost, as with
     * {@link ChubbyClient#delete}, even if the transaction fails.
     *
     * @param path the node
     * @return the change
     */
    public static Op delete(String path) {
        return new Op(Request.op(MultiOp.Kind.DELETE, path));
    }
}
