package chubby;

import static java.lang.System.Logger.Level.DEBUG;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;

/**
 * One call of {@code JdbcFence.transact}. The work gets a proxy of the connection, which tracks the
 * running statement and prevents the work from ending the transaction.
 */
final class FencedTransaction {
    /** A cancellation that overtakes its statement has no effect, so it is repeated. */
    private static final int CANCEL_ATTEMPTS = 5;
    private static final int CANCEL_INTERVAL_MS = 200;

    private final Connection db;
    private final FencedLock lock;
    private final TransactionOptions options;
    private final Connection guarded;
    private final SqlDialect dialect;
    private final boolean hadAutoCommit;
    private Integer oldIsolation;
    private boolean isCommitted;
    private volatile boolean mayBeRolledBack;
    private volatile Statement running;
    private volatile boolean isOver;

    FencedTransaction(Connection db, FencedLock lock, TransactionOptions options)
            throws SQLException {
        this.db = db;
        this.lock = lock;
        this.options = options;
        guarded = guard(Connection.class, db);
        dialect = SqlDialect.of(db, lock);
        hadAutoCommit = db.getAutoCommit();
    }

    <T, E extends Exception> T run(JdbcFence.Work<T, E> work) throws SQLException, E {
        requireLock(null);
        if (!hadAutoCommit) {
            dialect.requireNoTransaction();
        }
        Runnable onLoss = this::cancel;
        lock.addListener(onLoss);
        try {
            T result = prepare(work);
            commit();
            return result;
        } finally {
            cleanUp();
            // After this, no cancellation can reach the next user of a pooled connection.
            synchronized (this) {
                isOver = true;
                notifyAll();
            }
            lock.removeListener(onLoss);
        }
    }

    private <T, E extends Exception> T prepare(JdbcFence.Work<T, E> work) throws SQLException, E {
        T result;
        try {
            if (options.isolation != null) {
                oldIsolation = db.getTransactionIsolation();
                db.setTransactionIsolation(options.isolation);
            }
            db.setAutoCommit(false);
            dialect.begin(guarded, options.idleTimeout != null ? options.idleTimeout
                    : lock.handle.session.cell.settings.lease);
            result = runWork(work);
            dialect.requireSameTransaction();
        } catch (StaleTokenException | CommitUnknownException e) {
            throw e;
        } catch (SQLException e) {
            requireLock(e);
            throw e;
        }
        requireLock(null);
        return result;
    }

    /** A failure means "not committed" only if the work has not already ended the transaction. */
    private <T, E extends Exception> T runWork(JdbcFence.Work<T, E> work) throws SQLException, E {
        try {
            T result = work.run(guarded);
            requireLock(null);
            return result;
        } catch (Exception failure) {
            try {
                // A failure can also come from a result set, which has no proxy.
                if (!mayBeRolledBack
                        && !(failure instanceof SQLException sql && dialect.mayRollBack(sql))) {
                    dialect.requireSameTransaction();
                }
            } catch (CommitUnknownException e) {
                throw SqlDialect.endedEarly(failure);
            } catch (SQLException | RuntimeException e) {
                Threads.LOG.log(DEBUG, "cannot check the state of a failed transaction", e);
            }
            throw failure;
        }
    }

    private void commit() throws SQLException {
        try {
            db.commit();
            isCommitted = true;
        } catch (SQLException | RuntimeException e) {
            if (e instanceof SQLException refusal && dialect.isRefusal(refusal)) {
                throw refusal;
            }
            throw new CommitUnknownException("the database did not confirm the commit", e);
        }
    }

    private void requireLock(SQLException cause) throws StaleTokenException {
        if (!lock.isHeld()) {
            throw new StaleTokenException(lock, cause);
        }
    }

    /** A failure here does not change the outcome, but makes the connection unsafe to reuse. */
    private void cleanUp() {
        try {
            if (!isCommitted) {
                db.rollback();
            }
            dialect.restore();
            db.setAutoCommit(hadAutoCommit);
            if (oldIsolation != null) {
                db.setTransactionIsolation(oldIsolation);
            }
        } catch (SQLException | RuntimeException e) {
            Threads.LOG.log(DEBUG, "closing a connection that could not be reset", e);
            disconnect();
        }
    }

    /** Ends the transaction after a loss. If the work does not react, its connection is closed. */
    private synchronized void cancel() {
        for (int i = 0; i < CANCEL_ATTEMPTS && !isOver; i++) {
            Statement statement = running;
            if (statement != null) {
                quietly(statement::cancel);
            }
            quietly(() -> wait(CANCEL_INTERVAL_MS));
        }
        if (!isOver) {
            disconnect();
        }
    }

    /** A pool needs abort() to discard the connection, and SQLite implements only close(). */
    private void disconnect() {
        quietly(() -> db.abort(Runnable::run));
        quietly(db::close);
    }

    static void quietly(Job.Callback step) {
        try {
            step.run();
        } catch (Exception e) {
            Threads.LOG.log(DEBUG, "a cleanup step of a fenced transaction failed", e);
        }
    }

    private <T> T guard(Class<T> type, Object target) {
        return type.cast(Proxy.newProxyInstance(FencedTransaction.class.getClassLoader(),
                new Class<?>[] {type}, (proxy, method, arguments) -> switch (method.getName()) {
                    case "equals" -> proxy == arguments[0];
                    case "getConnection" -> guarded;
                    default -> target == db ? callConnection(method, arguments)
                            : callStatement((Statement) target, method, arguments);
                }));
    }

    private Object callConnection(Method method, Object[] arguments) throws Throwable {
        String name = method.getName();
        if (name.equals("close")) {
            return null;
        }
        if (name.equals("commit") || name.equals("rollback") && arguments == null
                || name.equals("setAutoCommit") && arguments[0].equals(true)) {
            throw new SQLException("the work of a fenced transaction must not call " + name
                    + "(): return to commit, or throw to roll back", "2D000");
        }
        Object result = call(db, method, arguments);
        return Statement.class.isAssignableFrom(method.getReturnType())
                ? guard(method.getReturnType(), result) : result;
    }

    private Object callStatement(Statement statement, Method method, Object[] arguments)
            throws Throwable {
        if (!method.getName().startsWith("execute")) {
            return call(statement, method, arguments);
        }
        if (isOver) {
            throw new SQLException("the fenced transaction has ended: use its connection only "
                    + "inside the work", "CHF02");
        }
        running = statement;
        try {
            requireLock(null);
            return call(statement, method, arguments);
        } catch (SQLException e) {
            mayBeRolledBack |= dialect.mayRollBack(e);
            throw e;
        } finally {
            running = null;
        }
    }

    private static Object call(Object target, Method method, Object[] arguments) throws Throwable {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
