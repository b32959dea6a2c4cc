package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The Lock view keeps the contract of java.util.concurrent, also at a loss and at shutdown. */
@Timeout(120)
class LockViewTest {
    private static final LockOptions OPTIONS = LockOptions.exclusive().withLockDelay(Duration.ZERO);
    @AutoClose
    private static final DevCell CELL = DevCell.start("--cell", "named");
    @AutoClose
    private static final ChubbyClient OTHER = settings().build();

    @AutoClose
    private final ChubbyClient client = settings().build();
    private final String path = "/ls/local/" + UUID.randomUUID();
    private final ReentrantFencedLock lock = client.asLock(path, OPTIONS);

    private static ChubbyClient.Builder settings() {
        return CELL.client().lease(HANG).connectTimeout(HANG).stopTimeout(HANG);
    }

    private static <T> Future<T> spawn(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    private static boolean isFree(ReentrantFencedLock view) throws Exception {
        return spawn(() -> {
            boolean isAcquired = view.tryLock();
            if (isAcquired) {
                view.unlock();
            }
            return isAcquired;
        }).get();
    }

    private void awaitWaiter() throws Exception {
        waitFor("a waiter", () -> run(Checks.TOOL, "--servers", CELL.servers(), "who", path)
                .contains("second"));
    }

    @Test
    void isReentrantAcrossViewsAndOwnedByAThread() throws Exception {
        ReentrantFencedLock alias = client.asLock(path.replace("local", "named"));
        lock.lock();
        assertTrue(alias.tryLock());
        assertEquals(lock.token(), alias.token());
        lock.unlock();
        assertFalse(isFree(lock));
        spawn(() -> assertThrows(IllegalMonitorStateException.class, lock::unlock)).get();
        assertFalse(spawn(lock::isHeld).get());
        alias.unlock();
        assertThrows(IllegalMonitorStateException.class, lock::token);
        assertTrue(lock.tryLock(Long.MAX_VALUE, TimeUnit.DAYS));
        lock.unlock();
    }

    @Test
    void readersShareButCannotUpgrade() throws Exception {
        ReentrantFencedLock reader = client.asLock(path, LockOptions.shared());
        reader.lock();
        assertTrue(isFree(reader));
        assertFalse(isFree(lock));
        refused(ErrorCode.DEADLOCK, "shared mode", lock::lock);
        reader.unlock();
    }

    @Test
    void onlyInterruptibleCallsEndAtAnInterrupt() throws Exception {
        Thread self = Thread.currentThread();
        self.interrupt();
        assertTrue(lock.tryLock());
        lock.unlock();
        assertThrows(InterruptedException.class, lock::lockInterruptibly);

        FencedLock held = OTHER.lock(path);
        spawn(() -> {
            awaitWaiter();
            self.interrupt();
            return held.release();
        });
        client.asLock(path, OPTIONS.withOwner("second")).lock();
        assertTrue(Thread.interrupted());
        lock.unlock();
    }

    @Test
    void aLostLockExcludesOtherThreadsUntilItIsUnlocked() throws Exception {
        lock.lock();
        lock.lock();
        long token = lock.token();
        run(Checks.TOOL, "--servers", CELL.servers(), "revoke", "--yes", path);
        waitFor("the loss", () -> !lock.isHeld());
        refused(ErrorCode.LOCK_LOST, "unlock it", lock::tryLock);
        Future<Long> next = spawn(() -> {
            lock.lock();
            long later = lock.token();
            lock.unlock();
            return later;
        });
        OTHER.lock(path).close();
        lock.unlock();
        assertFalse(isFree(lock));
        assertFalse(next.isDone());
        refused(ErrorCode.LOCK_LOST, path, lock::unlock);
        assertTrue(next.get() > token);
    }

    @Test
    void aClosingClientLetsOnlyHoldersContinue() throws Exception {
        lock.lock();
        Future<?> waiter = spawn(Executors.callable(() -> refused(ErrorCode.CLOSED, "closed",
                client.asLock(path, OPTIONS.withOwner("second"))::lock)));
        awaitWaiter();
        client.close();
        ReentrantFencedLock inner = client.asLock(path + "-inner");
        spawn(Executors.callable(() -> refused(ErrorCode.CLOSED, "closed", inner::lock))).get();
        inner.lock();
        assertTrue(OTHER.tryLock(path).isEmpty());
        lock.unlock();
        waiter.get();
        inner.unlock();
        waitFor("the shutdown", () -> client.connectionState() == ConnectionState.CLOSED);
    }

    @Test
    void closingNeverReleasesALockUnderItsHolder() throws Exception {
        ChubbyClient hasty = settings().stopTimeout(Duration.ofMillis(1)).build();
        hasty.asLock(path).lock();
        spawn(Executors.callable(hasty::close)).get();
        assertTrue(OTHER.tryLock(path).isEmpty());
        refused(ErrorCode.LOCK_LOST, path, hasty.asLock(path)::unlock);
    }
}
