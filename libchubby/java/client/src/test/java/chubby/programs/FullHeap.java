package chubby.programs;

import chubby.ChubbyClient;
import chubby.FencedLock;
import chubby.LockOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;

/**
 * Fills the heap until a lock is lost or two leases have passed. Afterwards the client must agree
 * with the cell, and every lock must be available again. A client that does not recover hangs.
 *
 * <p>usage: FullHeap ROUNDS BUSY_THREADS
 */
final class FullHeap {
    private static final LockOptions OPTIONS = LockOptions.exclusive().withLockDelay(Duration.ZERO);
    private static final long LEASE_NS = 2_000_000_000L;
    private static Object[] ballast;
    private static volatile boolean isBusy;

    private FullHeap() {
    }

    public static void main(String[] words) throws Exception {
        try (ChubbyClient client =
                ChubbyClient.builder().lease(Duration.ofNanos(LEASE_NS)).build()) {
            for (int round = Integer.parseInt(words[0]); round > 0; round--) {
                survive(client, Integer.parseInt(words[1]));
            }
        }
    }

    private static void survive(ChubbyClient client, int threads) throws Exception {
        FencedLock lock = client.lock("/ls/local/heap", OPTIONS);
        Future<String> lost = lock.whenLost().toCompletableFuture();
        Future<FencedLock> next = client.lockAsync("/ls/local/heap", OPTIONS);
        List<Thread> workers = new ArrayList<>();
        isBusy = true;
        while (workers.size() < threads) {
            String path = "/ls/local/busy" + workers.size() / 2;
            client.write(path, new byte[0]);
            workers.add(new Thread(() -> work(client, path)));
            workers.get(workers.size() - 1).start();
        }
        for (long end = System.nanoTime() + 2 * LEASE_NS;
                lock.isHeld() && System.nanoTime() < end; ) {
            Thread.sleep(20);
            fill();
        }
        ballast = null;
        isBusy = false;
        if (client.checkSequencer(lock.sequencer()).isEmpty() && lock.isHeld()) {
            throw new AssertionError("the lock is reported as held, and the cell disagrees");
        }
        System.out.println(lock.isHeld() ? "kept" : "lost: " + lost.get());
        lock.close();
        next.get().close();
        for (int i = 0; i < threads; i++) {
            workers.get(i).join();
            client.lock("/ls/local/busy" + i / 2, OPTIONS).close();
        }
    }

    private static void fill() {
        for (int size = 1 << 16; size > 0; size /= 16) {
            try {
                while (true) {
                    Object[] more = new Object[size];
                    more[0] = ballast;
                    ballast = more;
                }
            } catch (OutOfMemoryError e) {
                // Smaller arrays may still fit.
            }
        }
    }

    private static void work(ChubbyClient client, String path) {
        while (isBusy) {
            try {
                client.lock(path, OPTIONS).close();
                client.write(path, new byte[100]);
            } catch (Throwable e) {
                // The next attempt shows whether the client still works.
            }
        }
    }
}
