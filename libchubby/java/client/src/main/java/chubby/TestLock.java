package chubby;

import chubby.internal.Wire;
import com.google.protobuf.ByteString;
import java.util.Map;

/**
 * A held lock that belongs to no cell, for the unit tests of code that takes a {@link FencedLock}.
 * It excludes nobody, and its methods that need a cell fail with {@link ErrorCode#CLOSED}. To test
 * with a real cell, use {@link chubby.testing.DevCell}.
 */
public final class TestLock {
    private final FencedLock lock;

    /**
     * Makes a lock that is held.
     *
     * @param path such as {@code /ls/local/job}
     * @param token its fencing token
     */
    public TestLock(String path, long token) {
        Settings settings = new Settings(ChubbyClient.builder(), Map.of());
        // Closed threads run all work on the caller, so a test lock leaves no thread behind.
        Threads threads = new Threads();
        threads.close(Deadline.NEVER);
        Cell cell = new Cell(settings, threads, Names.cellOf(path));
        lock = cell.call(() -> {
            Session session = new Session(cell);
            session.ended = new ChubbyException(ErrorCode.CLOSED, "a test lock has no cell");
            Handle handle = new Handle(session);
            handle.lockPath = path;
            handle.grant = Wire.Grant.newBuilder().setFencingToken(token)
                    .setSequencer(ByteString.copyFromUtf8("test:" + token + ":" + path)).build();
            handle.holdUnder(
                    new Lease(new Moment(Long.MAX_VALUE, Long.MAX_VALUE, Uptime.UNKNOWN)));
            return new FencedLock(handle, path);
        });
    }

    /**
     * Returns the lock for the code under test.
     *
     * @return the same lock at each call
     */
    public FencedLock lock() {
        return lock;
    }

    /** Has the same effects as a real loss, but runs the actions of whenLost() on this thread. */
    public void lose() {
        lock.handle.session.cell.run(() -> lock.handle.lose("the test has triggered the loss"));
    }
}
