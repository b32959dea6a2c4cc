package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.waitFor;
import static java.util.concurrent.TimeUnit.HOURS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The future of lockAsync() gives up only if no code has received the lock or can receive it. */
@Timeout(90)
class LockFutureTest {
    private final Threads threads = new Threads();
    private final FencedLock lock = new TestLock("/ls/local/job", 7).lock();
    private final List<Object> received = new CopyOnWriteArrayList<>();
    private final List<Runnable> queued = new ArrayList<>();
    private volatile boolean hasGivenUp;

    @AfterEach
    void stopThreads() {
        threads.close(Deadline.after(HANG));
    }

    private LockFuture begin() {
        hasGivenUp = false;
        received.clear();
        queued.clear();
        return new LockFuture(threads, () -> hasGivenUp = true);
    }

    /** The names come from the JDK, so a method that a later version adds is tested too. */
    private static List<Method> derivations() {
        return Arrays.stream(CompletionStage.class.getMethods())
                .filter(method -> method.getReturnType() == CompletionStage.class).toList();
    }

    private static boolean takesLock(Method method) {
        return !method.getName().matches("(thenRun|runAfter|exceptionally).*");
    }

    private CompletableFuture<?> derive(LockFuture future, Method method) throws Exception {
        Object[] arguments = Arrays.stream(method.getParameterTypes()).map(type -> {
            if (type == Executor.class) {
                return (Executor) Runnable::run;
            } else if (type == CompletionStage.class) {
                return method.getName().contains("Either") ? new CompletableFuture<>()
                        : CompletableFuture.completedFuture("other");
            }
            return Proxy.newProxyInstance(null, new Class<?>[] {type}, (proxy, called, values) -> {
                received.add(values == null ? "nothing" : values[0]);
                return CompletableFuture.completedFuture(null);
            });
        }).toArray();
        return (CompletableFuture<?>) method.invoke(future, arguments);
    }

    @Test
    void onlyAFailedStageThatTakesTheLockEndsTheWait() throws Exception {
        for (Method method : derivations()) {
            LockFuture future = begin();
            derive(future, method).cancel(false);
            assertEquals(takesLock(method), hasGivenUp, method.toString());
            assertEquals(!hasGivenUp, future.grant(lock), method.toString());
            if (hasGivenUp) {
                assertThrows(CancellationException.class, future::get);
            } else {
                assertSame(lock, future.get());
            }
        }
    }

    @Test
    void everyStageDeliversTheLock() throws Exception {
        for (Method method : derivations()) {
            LockFuture future = begin();
            CompletableFuture<?> stage = derive(future, method);
            assertTrue(future.grant(lock));
            stage.get();
            assertEquals(takesLock(method), received.contains(lock), method.toString());
            assertFalse(future.cancel(false), method.toString());
            assertFalse(hasGivenUp, method.toString());
        }
    }

    @Test
    void anyOtherStageKeepsTheWait() throws Exception {
        List<Function<LockFuture, CompletionStage<?>>> others = List.of(
                LockFuture::copy, LockFuture::minimalCompletionStage, CompletableFuture::allOf,
                future -> CompletableFuture.anyOf(new CompletableFuture<>(), future),
                future -> future.thenRun(() -> { }), future -> future.thenApply(held -> held),
                future -> new CompletableFuture<>().applyToEither(future, held -> held),
                future -> CompletableFuture.completedFuture(1).thenCombine(future, (a, b) -> b),
                future -> CompletableFuture.completedFuture(1).thenCompose(one -> future));
        for (Function<LockFuture, CompletionStage<?>> other : others) {
            LockFuture future = begin();
            CompletionStage<?> stage = other.apply(future);
            future.thenAccept(received::add).cancel(false);
            assertTrue(future.grant(lock));
            stage.toCompletableFuture().get();
            assertFalse(hasGivenUp);
        }
    }

    @Test
    void aFailedCopyEndsNothing() throws Exception {
        LockFuture future = begin();
        future.copy().cancel(false);
        future.thenAccept(received::add).cancel(false);
        assertTrue(future.grant(lock));
        assertSame(lock, future.get());
    }

    @Test
    void aWaitingThreadKeepsTheWaitUntilItLeaves() throws Exception {
        for (boolean leaves : new boolean[] {false, true}) {
            LockFuture future = begin();
            FutureTask<FencedLock> wait = new FutureTask<>(leaves ? future::get : future::join);
            Thread thread = new Thread(wait);
            thread.start();
            waitFor("the thread", () -> thread.getState() == Thread.State.WAITING);
            future.thenAccept(received::add).cancel(false);
            assertFalse(hasGivenUp);
            if (leaves) {
                thread.interrupt();
            } else {
                assertTrue(future.grant(lock));
                assertSame(lock, wait.get());
            }
            thread.join();
            assertEquals(leaves, hasGivenUp);
        }
    }

    @Test
    void aTimedOutGetEndsNothing() throws Exception {
        LockFuture future = begin();
        assertThrows(TimeoutException.class, () -> future.get(1, MILLISECONDS));
        assertTrue(future.grant(lock));
        assertSame(lock, future.get());
    }

    @Test
    void aStageCanFailBetweenTheGrantAndItsCallback() throws Exception {
        LockFuture future = begin();
        CompletableFuture<?> stage = future.thenAcceptAsync(received::add, queued::add);
        assertTrue(future.grant(lock));
        stage.cancel(false);
        queued.forEach(Runnable::run);
        waitFor("the release", () -> hasGivenUp);
        assertEquals(List.of(), received);
        assertThrows(CancellationException.class, future::join);
    }

    @Test
    void aLockThatWasSeenIsNeverReleased() {
        List<Function<LockFuture, Object>> readers = List.of(LockFuture::join, LockFuture::isDone,
                future -> future.getNow(null), future -> future.thenAccept(held -> { }),
                future -> CompletableFuture.anyOf(new CompletableFuture<>(), future).join());
        for (Function<LockFuture, Object> reader : readers) {
            LockFuture future = begin();
            CompletableFuture<?> stage = future.thenAcceptAsync(received::add, queued::add);
            assertTrue(future.grant(lock));
            reader.apply(future);
            stage.cancel(false);
            assertFalse(hasGivenUp);
            assertSame(lock, future.join());
        }
    }

    @Test
    void aCallbackThatThrowsKeepsItsLock() {
        LockFuture future = begin();
        CompletableFuture<?> stage = future.thenAccept(held -> {
            throw new IllegalStateException();
        });
        assertTrue(future.grant(lock));
        assertTrue(stage.isCompletedExceptionally());
        assertFalse(hasGivenUp);
    }

    @Test
    void completionAfterTheGrantChangesNothing() {
        LockFuture future = begin();
        future.thenAcceptAsync(received::add, queued::add);
        assertTrue(future.grant(lock));
        assertFalse(future.cancel(true));
        assertFalse(future.complete(null));
        assertFalse(future.completeExceptionally(new TimeoutException()));
        queued.forEach(Runnable::run);
        assertEquals(List.of(lock), received);
        assertFalse(hasGivenUp);
    }

    @Test
    void aBlockingExecutorCausesNoTimeoutAndDelaysNoOtherStage() {
        LockFuture future = begin();
        future.thenAcceptAsync(received::add, task -> {
            // The JDK has one timer thread, so the second timeout follows the first.
            future.orTimeout(1, MILLISECONDS);
            new CompletableFuture<>().completeOnTimeout(null, 2, MILLISECONDS).join();
            CompletableFuture.allOf(future).orTimeout(HANG.toMillis(), MILLISECONDS).join();
            task.run();
        });
        assertTrue(future.grant(lock));
        assertEquals(List.of(lock), received);
    }

    @Test
    void pollingRunsNoCallback() throws Exception {
        for (int round = 0; round < 400; round++) {
            LockFuture future = begin();
            CompletableFuture<Thread> stage = (round % 2 == 0 ? future : future.copy())
                    .thenApply(held -> Thread.currentThread());
            threads.run(() -> future.grant(lock));
            while (future.getNow(null) == null) {
                Thread.onSpinWait();
            }
            assertNotSame(Thread.currentThread(), stage.get());
        }
    }

    @Test
    void pollingLeavesALateStageToAWorker() throws Exception {
        LockFuture future = begin();
        future.thenAcceptAsync(received::add, queued::add);
        assertTrue(future.grant(lock));
        CompletableFuture<Thread> late = future.copy().thenApply(held -> Thread.currentThread());
        waitFor("the delivery", future::isDone);
        assertNotSame(Thread.currentThread(), late.get());
    }

    @Test
    void aLateStageCompletesAfterTheClientIsClosed() throws Exception {
        List<LockFuture> futures = List.of(begin(), begin(), begin());
        futures.forEach(future -> future.thenAcceptAsync(received::add, queued::add));
        futures.get(0).grant(lock);
        futures.get(1).grant(lock);
        CompletableFuture<?> before = CompletableFuture.allOf(futures.get(0));
        threads.close(Deadline.after(HANG));
        futures.get(2).grant(lock);
        CompletableFuture.allOf(before, futures.get(1), futures.get(2)).get();
    }

    @Test
    void aCallbackNeverReceivesAReleasedLock() {
        LockFuture future = begin();
        CompletableFuture<?> accepted = future.thenAcceptAsync(received::add, queued::add);
        CompletableFuture<?> handled = future.handleAsync((held, failure) -> failure, queued::add);
        assertTrue(future.grant(lock));
        // This stands for a cancellation that races with the grant.
        future.obtrudeException(new CancellationException());
        queued.forEach(Runnable::run);
        assertTrue(hasGivenUp && accepted.isCompletedExceptionally());
        assertEquals(List.of(), received);
        assertInstanceOf(CancellationException.class, handled.join());
    }

    @Test
    void theTimeoutsOfTheFutureItselfEndTheWait() {
        LockFuture future = begin();
        assertInstanceOf(TimeoutException.class,
                future.orTimeout(1, MILLISECONDS).handle((held, failure) -> failure).join());
        future = begin();
        CompletableFuture<?> stage = future.thenApply(held -> held);
        future.orTimeout(1, HOURS).completeOnTimeout(null, 1, MILLISECONDS);
        assertNull(stage.join());
        assertTrue(hasGivenUp);
        assertFalse(future.grant(lock));
    }
}
