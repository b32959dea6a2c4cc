package chubby;

import io.grpc.netty.shaded.io.netty.channel.SingleThreadIoEventLoop;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollIoHandler;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * A network thread that no Throwable ends. gRPC's default threads are never replaced, so one
 * OutOfMemoryError in them would make later connections fail. The clients of a process share at
 * most one of these threads for each processor.
 */
final class EventLoop extends SingleThreadIoEventLoop {
    private static final EventLoop[] SHARED =
            new EventLoop[Runtime.getRuntime().availableProcessors()];
    /** The time that gRPC gets to finish with closed connections. */
    private static final int LINGER_MS = 1000;
    private static int nextSlot;

    /** A failure may have lost a message, so connections that are older must be replaced. */
    volatile int failures;
    volatile Throwable lastFailure;

    private final int slot;
    private int users;

    private EventLoop(int slot) {
        super(null, new DefaultThreadFactory("chubby-network", true),
                Epoll.isAvailable() ? EpollIoHandler.newFactory() : NioIoHandler.newFactory());
        this.slot = slot;
    }

    /** Returns a loop whose thread is running. */
    static EventLoop acquire() {
        synchronized (SHARED) {
            if (SHARED[nextSlot] == null) {
                SHARED[nextSlot] = new EventLoop(nextSlot);
            }
            EventLoop loop = SHARED[nextSlot];
            // The first task starts the thread. If that fails, the next call tries again.
            loop.execute(() -> { });
            loop.users++;
            nextSlot = (nextSlot + 1) % SHARED.length;
            return loop;
        }
    }

    void release() {
        synchronized (SHARED) {
            if (--users == 0) {
                SHARED[slot] = null;
                shutdownGracefully(LINGER_MS, 5 * LINGER_MS, TimeUnit.MILLISECONDS);
            }
        }
    }

    /** Returns a timeout that starts once this thread has run the tasks that are queued now. */
    Future<?> after(long delayMs, Runnable onTimeout) {
        CompletableFuture<Void> timeout = new CompletableFuture<>();
        execute(() -> schedule(() -> {
            timeout.complete(null);
            onTimeout.run();
        }, delayMs, TimeUnit.MILLISECONDS));
        return timeout;
    }

    /** Netty would only log the failure of a task, such as one that writes a message. */
    @Override
    public void execute(Runnable task) {
        super.execute(() -> {
            try {
                task.run();
            } catch (Throwable e) {
                failed(e);
            }
        });
    }

    @Override
    protected void run() {
        while (true) {
            try {
                super.run();
                return;
            } catch (Throwable e) {
                failed(e);
                LockSupport.parkNanos(Owner.RECOVERY_PAUSE_NS);
            }
        }
    }

    private void failed(Throwable cause) {
        lastFailure = cause;
        failures++;
    }
}
