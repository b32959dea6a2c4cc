package chubby.programs;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import chubby.JdbcFence;
import chubby.StaleTokenException;
import chubby.TestLock;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;

/** Tries the fence in each database whose URL is an argument. The first one has no fence. */
final class FenceCheck {
    private static final String LOCK = "/ls/berlin/job";
    private static final long TOKEN = (1L << 52) + 1;

    public static void main(String[] urls) throws SQLException {
        for (String url : urls) {
            try (Connection db = DriverManager.getConnection(url)) {
                assertEquals("CHF02", assertThrows(SQLException.class,
                        () -> JdbcFence.enter(db, LOCK, TOKEN)).getSQLState());
                db.setAutoCommit(false);
                if (url.equals(urls[0])) {
                    assertFalse(assertThrows(SQLException.class, () ->
                            JdbcFence.enter(db, LOCK, TOKEN)) instanceof StaleTokenException);
                    continue;
                }
                for (long token : new long[] {TOKEN, TOKEN, TOKEN + 1}) {
                    JdbcFence.enter(db, LOCK, token);
                    db.commit();
                }
                assertThrows(StaleTokenException.class, () -> JdbcFence.enter(db, LOCK, TOKEN));
                db.rollback();
                JdbcFence.enter(db, LOCK + "-other", TOKEN);
                db.commit();
            }
            loseBeforeCommit(url);
        }
    }

    /** A commit would record the newer token, so that the fence would refuse the older one. */
    private static void loseBeforeCommit(String url) throws SQLException {
        TestLock newer = new TestLock(LOCK + "-lost", TOKEN + 1);
        try (Connection db = DriverManager.getConnection(url)) {
            assertThrows(StaleTokenException.class, () ->
                    JdbcFence.transact(db, newer.lock(), tx -> {
                        // A test lock runs its listeners, which close the connection, in lose().
                        new Thread(newer::lose).start();
                        while (newer.lock().isHeld()) {
                            Thread.yield();
                        }
                        return null;
                    }));
        }
        try (Connection db = DriverManager.getConnection(url)) {
            db.setAutoCommit(false);
            JdbcFence.enter(db, newer.lock().fenceName(), TOKEN);
        }
    }
}
