package chubby.programs;

import chubby.FencedLock;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.locks.LockSupport;

/** The driver's command {@code fill}, which keeps the heap full until an empty line arrives. */
final class DriverHeap {
    private static final long REFILL_NS = 500_000_000;

    private static Object[] ballast;

    private DriverHeap() {
    }

    static void fill(String id, FencedLock lock) {
        FileOutputStream out = new FileOutputStream(FileDescriptor.out);
        byte[] answer = (id + " full\n").getBytes(StandardCharsets.UTF_8);
        boolean isHeld;
        try {
            // Linking a call needs memory, so these calls are made once beforehand.
            out.write(new byte[0]);
            System.in.available();
            LockSupport.parkNanos(1);
            lock.isHeld();

            allocateAll(1 << 16);
            out.write(answer);
            while (System.in.available() == 0) {
                LockSupport.parkNanos(REFILL_NS);
                allocateAll(1); // Threads that fail leave garbage behind.
            }
            isHeld = lock.isHeld();
            ballast = null;
            System.in.read();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        System.out.println(id + " held " + isHeld);
    }

    private static void allocateAll(int largest) {
        for (int length = largest; length > 0;) {
            try {
                Object[] block = new Object[length];
                block[0] = ballast;
                ballast = block;
            } catch (OutOfMemoryError full) {
                length /= 16;
            }
        }
    }
}
