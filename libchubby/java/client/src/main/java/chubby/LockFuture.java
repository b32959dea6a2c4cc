package chubby;

import static java.util.Objects.requireNonNull;

import java.util.Queue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The future of {@link ChubbyClient#lockAsync}. Java skips the callback of a stage that has already
 * failed, so nobody would close the lock. This future therefore cancels itself when all of its
 * <em>takers</em>, the stages whose callback receives the lock, have failed, and no other stage or
 * thread waits for it.
 *
 * <p>A taker can also fail after the grant, for example in the queue of its executor. Takers
 * therefore depend on {@link #offer}, and this future stays incomplete until a callback starts or
 * somebody else asks for the result. Its completion is the only decision: the application can
 * reach the lock only if this future has completed with it, and the lock is released only if not.
 */
final class LockFuture extends CompletableFuture<FencedLock> {
    private final Threads threads;
    /** Completes with the grant when it arrives, or like this future if that gets no grant. */
    private final CompletableFuture<FencedLock> offer = new CompletableFuture<>();
    private final Queue<CompletableFuture<?>> takers = new ConcurrentLinkedQueue<>();
    private final AtomicInteger waitingThreads = new AtomicInteger();
    private volatile FencedLock grant;

    /** Runs {@code giveUp} if the future completes with anything but its grant. */
    LockFuture(Threads threads, Runnable giveUp) {
        this.threads = threads;
        super.whenComplete((lock, failure) -> {
            if (!isGrant(lock)) {
                giveUp.run();
                relayTo(offer);
            }
            takers.clear();
        });
    }

    /** Returns false if the future has another result. It may be repeated after an Error. */
    boolean grant(FencedLock lock) {
        grant = lock;
        review();
        if (!super.isDone()) {
            // This comes first, because a taker's executor may block the offer.
            threads.pendingGrants.add(this);
        } else if (isCompletedExceptionally() || super.join() != lock) {
            return false;
        }
        offer.complete(lock);
        return true;
    }

    /** Lets a worker deliver the grant to a new stage. Returns false if that is not needed yet. */
    boolean recheck() {
        if (hasOtherStages() && !super.isDone()) {
            threads.signal(this::deliver);
            return true;
        }
        return super.isDone();
    }

    private boolean hasOtherStages() {
        // The constructor adds one dependent.
        return getNumberOfDependents() > 1;
    }

    /** Cancels the future or delivers the grant, unless that depends on a pending taker. */
    private void review() {
        if (super.isDone()) {
            return;
        }
        boolean isWanted = takers.isEmpty() || waitingThreads.get() > 0 || hasOtherStages();
        boolean isPending = false;
        for (CompletableFuture<?> taker : takers) {
            if (!taker.isDone()) {
                isPending = true;
            } else if (!taker.isCompletedExceptionally()) {
                isWanted = true;
            }
        }
        if (isWanted) {
            deliver();
        } else if (!isPending) {
            super.completeExceptionally(new CancellationException(
                    "the wait has ended, because every stage that takes the lock has failed"));
        }
    }

    void deliver() {
        if (grant != null && !super.isDone()) {
            super.complete(grant.handOver());
        }
    }

    private boolean isGrant(FencedLock lock) {
        return lock != null && lock == grant;
    }

    /** Unlike copy(), this does not wrap a failure in a CompletionException. */
    private CompletableFuture<FencedLock> relayTo(CompletableFuture<FencedLock> target) {
        super.handle((lock, failure) ->
                failure == null ? target.complete(lock) : target.completeExceptionally(failure));
        return target;
    }

    // ---- completion by the application, which has no effect once the grant has arrived ----

    @Override
    public boolean complete(FencedLock value) {
        return grant == null && super.complete(value);
    }

    @Override
    public boolean completeExceptionally(Throwable failure) {
        requireNonNull(failure);
        return grant == null && super.completeExceptionally(failure);
    }

    @Override
    public boolean cancel(boolean mayInterrupt) {
        return grant == null ? super.cancel(mayInterrupt) : isCancelled();
    }

    // ---- reading the result ----

    @Override
    public boolean isDone() {
        // A delivery would run the other stages on the polling thread, so a worker makes it.
        if (!hasOtherStages()) {
            review();
            deliver();
        }
        return super.isDone();
    }

    @Override
    public FencedLock getNow(FencedLock valueIfAbsent) {
        return isDone() ? super.join() : valueIfAbsent;
    }

    @Override
    public FencedLock get() throws InterruptedException, ExecutionException {
        beginWait();
        try {
            return super.get();
        } finally {
            endWait();
        }
    }

    @Override
    public FencedLock get(long timeout, TimeUnit unit)
            throws InterruptedException, ExecutionException, TimeoutException {
        beginWait();
        try {
            return super.get(timeout, unit);
        } finally {
            endWait();
        }
    }

    @Override
    public FencedLock join() {
        beginWait();
        try {
            return super.join();
        } finally {
            endWait();
        }
    }

    private void beginWait() {
        review();
        waitingThreads.incrementAndGet();
        deliver();
    }

    private void endWait() {
        waitingThreads.decrementAndGet();
        review();
    }

    // ---- timeouts, whose inherited forms would add a taker to stop their timer ----

    @Override
    public CompletableFuture<FencedLock> orTimeout(long timeout, TimeUnit unit) {
        return onTimeout(timeout, unit, this::completeExceptionally);
    }

    @Override
    public CompletableFuture<FencedLock> completeOnTimeout(FencedLock value, long timeout,
            TimeUnit unit) {
        return onTimeout(timeout, unit, failure -> complete(value));
    }

    private LockFuture onTimeout(long timeout, TimeUnit unit, Consumer<Throwable> action) {
        offer.copy().orTimeout(timeout, unit).whenComplete((lock, failure) -> {
            if (failure instanceof TimeoutException) {
                action.accept(failure);
            }
        });
        return this;
    }

    // ---- takers ----

    private <U> CompletableFuture<U> taker(
            Function<CompletableFuture<FencedLock>, CompletableFuture<U>> derive) {
        review();
        if (super.isDone()) {
            return derive.apply(relayTo(new CompletableFuture<>()));
        }
        CompletableFuture<U> stage = derive.apply(offer);
        takers.add(stage);
        stage.whenComplete((value, failure) -> review());
        return stage;
    }

    /** Returns the argument for a callback. It throws if the future has failed since the offer. */
    private FencedLock take(FencedLock offered) {
        if (!isGrant(offered)) {
            return offered;
        }
        deliver();
        return super.join();
    }

    private <U> Function<FencedLock, U> applying(Function<? super FencedLock, ? extends U> fn) {
        requireNonNull(fn);
        return lock -> fn.apply(take(lock));
    }

    private <U, V> BiFunction<FencedLock, U, V> applying(
            BiFunction<? super FencedLock, ? super U, ? extends V> fn) {
        requireNonNull(fn);
        return (lock, other) -> fn.apply(take(lock), other);
    }

    private Consumer<FencedLock> accepting(Consumer<? super FencedLock> action) {
        requireNonNull(action);
        return lock -> action.accept(take(lock));
    }

    private <U> BiConsumer<FencedLock, U> accepting(
            BiConsumer<? super FencedLock, ? super U> action) {
        requireNonNull(action);
        return (lock, other) -> action.accept(take(lock), other);
    }

    /** These callbacks also receive failures, so they get this future's result, not the offer's. */
    private <U> BiFunction<FencedLock, Throwable, U> handling(
            BiFunction<? super FencedLock, Throwable, ? extends U> fn) {
        requireNonNull(fn);
        return (lock, failure) -> {
            deliver();
            return super.<U>handle(fn).join();
        };
    }

    private BiFunction<FencedLock, Throwable, FencedLock> observing(
            BiConsumer<? super FencedLock, ? super Throwable> action) {
        requireNonNull(action);
        return (lock, failure) -> {
            deliver();
            return super.whenComplete(action).join();
        };
    }

    @Override
    public <U> CompletableFuture<U> thenApply(Function<? super FencedLock, ? extends U> fn) {
        return taker(source -> source.thenApply(applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> thenApplyAsync(Function<? super FencedLock, ? extends U> fn) {
        return taker(source -> source.thenApplyAsync(applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> thenApplyAsync(Function<? super FencedLock, ? extends U> fn,
            Executor executor) {
        return taker(source -> source.thenApplyAsync(applying(fn), executor));
    }

    @Override
    public CompletableFuture<Void> thenAccept(Consumer<? super FencedLock> action) {
        return taker(source -> source.thenAccept(accepting(action)));
    }

    @Override
    public CompletableFuture<Void> thenAcceptAsync(Consumer<? super FencedLock> action) {
        return taker(source -> source.thenAcceptAsync(accepting(action)));
    }

    @Override
    public CompletableFuture<Void> thenAcceptAsync(Consumer<? super FencedLock> action,
            Executor executor) {
        return taker(source -> source.thenAcceptAsync(accepting(action), executor));
    }

    @Override
    public <U> CompletableFuture<U> thenCompose(
            Function<? super FencedLock, ? extends CompletionStage<U>> fn) {
        return taker(source -> source.thenCompose(applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> thenComposeAsync(
            Function<? super FencedLock, ? extends CompletionStage<U>> fn) {
        return taker(source -> source.thenComposeAsync(applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> thenComposeAsync(
            Function<? super FencedLock, ? extends CompletionStage<U>> fn, Executor executor) {
        return taker(source -> source.thenComposeAsync(applying(fn), executor));
    }

    @Override
    public <U> CompletableFuture<U> handle(
            BiFunction<? super FencedLock, Throwable, ? extends U> fn) {
        return taker(source -> source.handle(handling(fn)));
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(
            BiFunction<? super FencedLock, Throwable, ? extends U> fn) {
        return taker(source -> source.handleAsync(handling(fn)));
    }

    @Override
    public <U> CompletableFuture<U> handleAsync(
            BiFunction<? super FencedLock, Throwable, ? extends U> fn, Executor executor) {
        return taker(source -> source.handleAsync(handling(fn), executor));
    }

    @Override
    public CompletableFuture<FencedLock> whenComplete(
            BiConsumer<? super FencedLock, ? super Throwable> action) {
        return taker(source -> source.handle(observing(action)));
    }

    @Override
    public CompletableFuture<FencedLock> whenCompleteAsync(
            BiConsumer<? super FencedLock, ? super Throwable> action) {
        return taker(source -> source.handleAsync(observing(action)));
    }

    @Override
    public CompletableFuture<FencedLock> whenCompleteAsync(
            BiConsumer<? super FencedLock, ? super Throwable> action, Executor executor) {
        return taker(source -> source.handleAsync(observing(action), executor));
    }

    @Override
    public <U, V> CompletableFuture<V> thenCombine(CompletionStage<? extends U> other,
            BiFunction<? super FencedLock, ? super U, ? extends V> fn) {
        return taker(source -> source.thenCombine(other, applying(fn)));
    }

    @Override
    public <U, V> CompletableFuture<V> thenCombineAsync(CompletionStage<? extends U> other,
            BiFunction<? super FencedLock, ? super U, ? extends V> fn) {
        return taker(source -> source.thenCombineAsync(other, applying(fn)));
    }

    @Override
    public <U, V> CompletableFuture<V> thenCombineAsync(CompletionStage<? extends U> other,
            BiFunction<? super FencedLock, ? super U, ? extends V> fn, Executor executor) {
        return taker(source -> source.thenCombineAsync(other, applying(fn), executor));
    }

    @Override
    public <U> CompletableFuture<Void> thenAcceptBoth(CompletionStage<? extends U> other,
            BiConsumer<? super FencedLock, ? super U> action) {
        return taker(source -> source.thenAcceptBoth(other, accepting(action)));
    }

    @Override
    public <U> CompletableFuture<Void> thenAcceptBothAsync(CompletionStage<? extends U> other,
            BiConsumer<? super FencedLock, ? super U> action) {
        return taker(source -> source.thenAcceptBothAsync(other, accepting(action)));
    }

    @Override
    public <U> CompletableFuture<Void> thenAcceptBothAsync(CompletionStage<? extends U> other,
            BiConsumer<? super FencedLock, ? super U> action, Executor executor) {
        return taker(source -> source.thenAcceptBothAsync(other, accepting(action), executor));
    }

    @Override
    public <U> CompletableFuture<U> applyToEither(CompletionStage<? extends FencedLock> other,
            Function<? super FencedLock, U> fn) {
        return taker(source -> source.applyToEither(other, applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> applyToEitherAsync(CompletionStage<? extends FencedLock> other,
            Function<? super FencedLock, U> fn) {
        return taker(source -> source.applyToEitherAsync(other, applying(fn)));
    }

    @Override
    public <U> CompletableFuture<U> applyToEitherAsync(CompletionStage<? extends FencedLock> other,
            Function<? super FencedLock, U> fn, Executor executor) {
        return taker(source -> source.applyToEitherAsync(other, applying(fn), executor));
    }

    @Override
    public CompletableFuture<Void> acceptEither(CompletionStage<? extends FencedLock> other,
            Consumer<? super FencedLock> action) {
        return taker(source -> source.acceptEither(other, accepting(action)));
    }

    @Override
    public CompletableFuture<Void> acceptEitherAsync(CompletionStage<? extends FencedLock> other,
            Consumer<? super FencedLock> action) {
        return taker(source -> source.acceptEitherAsync(other, accepting(action)));
    }

    @Override
    public CompletableFuture<Void> acceptEitherAsync(CompletionStage<? extends FencedLock> other,
            Consumer<? super FencedLock> action, Executor executor) {
        return taker(source -> source.acceptEitherAsync(other, accepting(action), executor));
    }
}
