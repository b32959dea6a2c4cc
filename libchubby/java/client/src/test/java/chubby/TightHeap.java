package chubby;

import java.util.concurrent.Future;

/** Loses a lock while the heap has room to start an action of whenLost(), but not to finish it. */
final class TightHeap {
    private static final int BLOCK_LENGTH = 4096;
    private static final int FREE_BLOCKS = 4;
    private static final int ACTION_BYTES = 200_000;
    /** The time that a faulty client gets to run the action too early. */
    private static final int TIGHT_MS = 500;
    private static Object[] ballast;

    private TightHeap() {
    }

    public static void main(String[] words) throws Exception {
        try (ChubbyClient client = ChubbyClient.builder().lease(Checks.HANG).build()) {
            FencedLock lock = client.lock("/ls/local/tight");
            Future<byte[]> action =
                    lock.whenLost().thenApply(why -> new byte[ACTION_BYTES]).toCompletableFuture();
            lock.handle.session.cell.run(() -> {
                fillAlmost();
                lock.handle.lose("planted");
            });
            Thread.sleep(TIGHT_MS);
            ballast = null;
            action.get();
            System.out.println("notified");
        }
    }

    private static void fillAlmost() {
        // The collections before the first failure release soft references and cleaned objects.
        for (int failures = 0; failures < 3;) {
            try {
                Object[] block = new Object[BLOCK_LENGTH];
                block[0] = ballast;
                ballast = block;
            } catch (OutOfMemoryError full) {
                failures++;
            }
        }
        for (int i = 0; i < FREE_BLOCKS; i++) {
            ballast = (Object[]) ballast[0];
        }
    }
}
