package chubby;

import static java.lang.System.Logger.Level.WARNING;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A file that stays open for writing while a session lasts. {@code chubby reap} reports the session
 * as dead if the file is not empty and no process has it open for writing.
 *
 * <p>Each file has its own thread, so a hung disk does not delay lease renewal. That thread also
 * keeps this class from being unloaded. No shutdown hook closes the file, because other threads may
 * work under a lock until the JVM halts.
 */
final class SessionFile {
    /** The longest time for which the calls of a new session wait for its file. */
    static final int WAIT_MS = 1000;

    /** The garbage collector would close an unreachable file, which would look like a crash. */
    private static final Set<RandomAccessFile> OPEN = ConcurrentHashMap.newKeySet();

    private final String name;
    private Path path;
    /** An interrupt would close a FileChannel. */
    private RandomAccessFile file;
    private boolean hasEnded;

    SessionFile(String name) {
        this.name = name;
    }

    /** Creates the file, runs {@code created} even if that fails, and waits for {@link #end}. */
    void keep(Runnable created) {
        try {
            try {
                create();
            } finally {
                created.run();
            }
            awaitEnd();
        } catch (IOException | RuntimeException e) {
            Threads.LOG.log(WARNING, "continuing without the session file {0}; run `chubby doctor`"
                    + " ({1})", name, e);
        } finally {
            remove();
        }
    }

    /** Has the file removed. This neither waits for the disk nor allocates. */
    synchronized void end() {
        hasEnded = true;
        notifyAll();
    }

    private synchronized void awaitEnd() {
        while (!hasEnded) {
            try {
                wait();
            } catch (InterruptedException | OutOfMemoryError e) {
                // Only the end of the session ends this wait.
            }
        }
    }

    private void create() throws IOException {
        String bootId = Files.readAllLines(Path.of("/proc/sys/kernel/random/boot_id")).get(0);
        Set<PosixFilePermission> mode = PosixFilePermissions.fromString("rw-------");
        path = Files.createFile(Path.of(name), PosixFilePermissions.asFileAttribute(mode));
        // Java cannot stat a descriptor, so the path must name one file before and after opening.
        Map<String, Object> identity = identity();
        RandomAccessFile opened = new RandomAccessFile(path.toFile(), "rw");
        try {
            if (!identity.equals(identity()) || !(boolean) identity.get("isRegularFile")
                    || opened.length() != 0) {
                throw new IOException("another process has replaced the file");
            }
            OPEN.add(opened);
        } catch (Throwable e) {
            opened.close();
            throw e;
        }
        file = opened;
        String line = bootId + " " + Long.toUnsignedString((long) identity.get("dev")) + " "
                + Long.toUnsignedString((long) identity.get("ino")) + "\n";
        file.write(line.getBytes(StandardCharsets.US_ASCII));
    }

    private Map<String, Object> identity() throws IOException {
        return Files.readAttributes(path, "unix:dev,ino,mode,isRegularFile",
                LinkOption.NOFOLLOW_LINKS);
    }

    /** A file that cannot be emptied stays open. */
    private void remove() {
        try {
            if (file != null) {
                file.setLength(0);
                OPEN.remove(file);
            }
            try {
                if (path != null) {
                    Files.deleteIfExists(path);
                }
            } finally {
                if (file != null) {
                    file.close();
                }
            }
        } catch (IOException e) {
            Threads.LOG.log(WARNING, "cannot remove the session file {0} ({1})", name, e);
        }
    }
}
