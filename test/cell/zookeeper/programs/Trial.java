import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;

/** Links a program to zookeeper_programs_test.py, which runs it in an empty directory. */
final class Trial {
    static final String GATEWAYS = System.getProperty("gateways");
    static final int PORT = Integer.getInteger("port");

    interface Steps {
        void run() throws Exception;
    }

    private Trial() {}

    /** Exits when the steps end, although the program's own threads still run. */
    static void run(Steps steps) {
        try {
            steps.run();
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    /** Asks the test to kill the cell's master, and waits until it has done so. */
    static void killMaster() throws Exception {
        Path request = Files.createFile(Path.of("kill-master"));
        await("the master's death", () -> Files.notExists(request));
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        long endNs = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
        while (!condition.call()) {
            assert System.nanoTime() - endNs < 0 : "timed out waiting for " + what;
            Thread.sleep(50);
        }
    }
}
