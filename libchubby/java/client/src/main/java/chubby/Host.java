package chubby;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** What operators see of this process. */
final class Host {
    static final String NAME = Names.cut(name(), 64);
    static final long PID = ProcessHandle.current().pid();

    private Host() {
    }

    /** InetAddress.getLocalHost() is not used, because it may wait for DNS. */
    private static String name() {
        try {
            return Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        } catch (IOException e) {
            return System.getenv().getOrDefault("COMPUTERNAME",
                    System.getenv().getOrDefault("HOSTNAME", "java"));
        }
    }

    /** Returns the main class or jar, without the arguments, which may hold secrets. */
    static String command() {
        return Names.cut(System.getProperty("sun.java.command", "java").split(" ", 2)[0], 256);
    }
}
