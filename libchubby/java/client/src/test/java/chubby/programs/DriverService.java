package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.ErrorCode;
import chubby.FencedLock;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** The driver's service mode. A shutdown hook closes the client, as Spring does. */
record DriverService(ChubbyClient client, BufferedReader in, String checkpoint) {
    private static final long STEP_NS = 20_000_000;

    void run(String recipe, String path) throws IOException, InterruptedException {
        Runtime.getRuntime().addShutdownHook(new Thread(client::close));
        try {
            if (recipe.equals("shards")) {
                client.shards(path, 1).withLockDelay(Duration.ZERO)
                        .run(shard -> work(shard.lock(), shard::isActive));
            } else {
                client.election(path).lead("driver", Driver.OPTIONS,
                        term -> work(term.lock(), term::isActive));
            }
        } catch (ChubbyException e) {
            if (e.code() != ErrorCode.CLOSED) {
                throw e;
            }
        }
    }

    /** Like a computation, this work never clears its thread's interrupt flag. */
    private void work(FencedLock lock, BooleanSupplier isActive) throws IOException {
        System.out.println("work granted " + lock.token());
        while (isActive.getAsBoolean()) {
            LockSupport.parkNanos(STEP_NS);
        }
        System.out.println("work stopping");
        Driver.write(client, "work", checkpoint, in.readLine());
    }
}
