package app;

import chubby.ChubbyClient;
import chubby.FencedLock;
import java.nio.file.Files;
import java.nio.file.Path;

/** Takes a lock through each address in its arguments, and prints what it has observed. */
public class App {
    public static void main(String[] addresses) throws Exception {
        for (String address : addresses) {
            try (ChubbyClient client = ChubbyClient.builder().servers(address).build();
                    FencedLock lock = client.lock("/ls/local/job")) {
                System.out.println(address + " held: " + lock.isHeld());
            }
        }
        // Netty silently falls back to slower code if it cannot load a native library.
        String maps = Files.readString(Path.of("/proc/self/maps"));
        String prefix = "libchubby_internal_io_grpc_netty_shaded_netty_";
        System.out.println("native TLS: " + maps.contains(prefix + "tcnative"));
        System.out.println("module: " + ChubbyClient.class.getModule().getName());
    }
}
