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
    /** These daemon threads are shared, so a test lock need not be closed. */
    private static final Threads THREADS = new Threads();

    private final FencedLock lock;

    /**
     * Makes a lock that is held.
     *
     * @param path such as {@code /ls/local/job}
     * @param token its fencing token
     */
    public TestLock(String path, long token) {
        Settings settings = new Settings(ChubbyClient.builder(), Map.of());
        Cell cell = new Cell(settings, THREADS, Names.cellOf(path));
        lock = cell.call(() -> {
            THREADS.start();
            Session session = new Session(cell);
            session.ended = new ChubbyException(ErrorCode.CLOSED, "a test lock has no cell");
            Handle handle = new Handle(session);
            handle.lockPath = path;
            handle.grant = Wire.Grant.newBuilder().setFencingToken(token)
                    .setSequencer(ByteString.copyFromUtf8("test:" + token + ":" + path)).build();
            handle.holdUnder(new Lease(Long.MAX_VALUE, Long.MAX_VALUE));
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

    /** Has the same effects as a real loss. The actions of whenLost() run on another thread. */
    public void lose() {
        lock.handle.session.cell.run(() -> lock.handle.lose("the test has triggered the loss"));
    }
}
