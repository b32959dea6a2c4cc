package chubby;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;

/** Linux's CLOCK_BOOTTIME, which advances during system suspend and cannot be set. */
final class Uptime {
    static final long UNKNOWN = Long.MIN_VALUE;
    static final int RESOLUTION_MS = 10;

    private static final String FILE = "/proc/uptime";
    private static final boolean IS_TRUSTED = isFromKernel(read("/proc/self/mountinfo"));

    private Uptime() {
    }

    /** A file that is mounted over the kernel's, as by lxcfs, may be out of date or may block. */
    static boolean isFromKernel(String mounts) {
        return mounts.contains(" /proc ") && !mounts.contains(" " + FILE + " ");
    }

    /** Returns the time since the machine started, rounded down, or UNKNOWN. It never throws. */
    static long nowMs() {
        try {
            String text = IS_TRUSTED ? read(FILE) : "";
            int point = text.indexOf('.');
            return point < 0 ? UNKNOWN : Long.parseLong(text, 0, point, 10) * 1000
                    + Long.parseLong(text, point + 1, point + 3, 10) * RESOLUTION_MS;
        } catch (RuntimeException | VirtualMachineError e) {
            return UNKNOWN;
        }
    }

    /** Unlike a channel, this stream also works on an interrupted thread. */
    private static String read(String file) {
        try (InputStream in = new FileInputStream(file)) {
            return new String(in.readNBytes(Integer.MAX_VALUE), StandardCharsets.ISO_8859_1);
        } catch (IOException | SecurityException e) {
            return "";
        }
    }
}
