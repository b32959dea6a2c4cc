package chubby;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** A step of the wall clock does not end a lease, and a suspend does. */
class MomentTest {
    private static final int LEASE_MS = 50_000;

    /** Tells whether a lease runs after these clocks have gained on the monotonic one. */
    private static boolean survives(long wallGainMs, long uptimeGainMs) {
        Moment end = Moment.now().plus(LEASE_MS);
        return new Lease(new Moment(end.monotonicMs(), end.unixMs() - wallGainMs,
                end.uptimeMs() == Uptime.UNKNOWN ? Uptime.UNKNOWN : end.uptimeMs() - uptimeGainMs))
                .leftMs() > 0;
    }

    @Test
    void aStepDoesNotEndTheLease() throws Exception {
        Path mounts = Path.of("/proc/self/mountinfo");
        assumeTrue(Files.exists(mounts) && !Files.readString(mounts).contains("/proc/uptime"));
        assertTrue(survives(LEASE_MS + 1000, 0));
        assertTrue(survives(-2 * LEASE_MS, 0));
    }

    @Test
    void aSuspendEndsTheLease() {
        assertFalse(survives(LEASE_MS, LEASE_MS));
        assertTrue(survives(1000, 1000));
    }

    @Test
    void aDoubtfulStepCountsAsASuspend() {
        assertFalse(survives(61_000, 0));
        Moment end = Moment.now().plus(LEASE_MS);
        assertEquals(0, new Lease(new Moment(end.monotonicMs(), end.unixMs() - LEASE_MS,
                Uptime.UNKNOWN)).leftMs());
    }

    @Test
    void onlyTheKernelsUptimeIsTrusted() {
        String proc = "22 28 0:21 / /proc rw,nosuid - proc proc rw\n";
        assertTrue(Uptime.isFromKernel(proc));
        assertFalse(Uptime.isFromKernel(""));
        assertFalse(Uptime.isFromKernel(
                proc + "90 22 0:45 /proc/uptime /proc/uptime rw - fuse.lxcfs lxcfs rw\n"));
    }
}
