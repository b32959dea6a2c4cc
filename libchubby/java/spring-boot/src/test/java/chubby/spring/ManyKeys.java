package chubby.spring;

import java.io.PrintWriter;
import java.lang.management.ManagementFactory;
import java.util.Collections;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/**
 * An application for spring_test.py. For each input line "FIRST END", it locks that range of keys,
 * logs each hold to a file, and prints the size of its live heap.
 */
@EnableAutoConfiguration
class ManyKeys {
    private static final int THREADS = 32;

    public static void main(String[] args) throws Exception {
        ExecutorService pool = Executors.newFixedThreadPool(THREADS);
        try (var context = SpringApplication.run(ManyKeys.class);
             PrintWriter log = new PrintWriter(args[0])) {
            ChubbyLockRegistry locks = context.getBean(ChubbyLockRegistry.class);
            for (Scanner input = new Scanner(System.in); input.hasNextInt();) {
                AtomicInteger next = new AtomicInteger(input.nextInt());
                int end = input.nextInt();
                Callable<Void> work = () -> {
                    for (int i = next.getAndIncrement(); i < end; i = next.getAndIncrement()) {
                        hold(locks, i, log);
                        // These keys are contended even if one application runs ahead.
                        if (i % 10 == 0) {
                            hold(locks, -1 - i % 3, log);
                        }
                    }
                    return null;
                };
                for (Future<Void> result : pool.invokeAll(Collections.nCopies(THREADS, work))) {
                    result.get();
                }
                System.gc();
                System.out.println("heap " + ManagementFactory.getMemoryPoolMXBeans().stream()
                        .filter(memory -> memory.getCollectionUsage() != null)
                        .mapToLong(memory -> memory.getCollectionUsage().getUsed()).sum());
            }
        } finally {
            pool.shutdownNow();
        }
    }

    /** On Linux, nanoTime() is the same clock in all processes. */
    private static void hold(ChubbyLockRegistry locks, int number, PrintWriter log)
            throws InterruptedException {
        String key = "order/" + number;
        locks.executeLocked(key, () -> {
            long start = System.nanoTime();
            long token = locks.fencedLock(key).token();
            Thread.sleep(1);
            log.println(number + " " + start + " " + System.nanoTime() + " " + token);
            log.flush();
        });
    }
}
