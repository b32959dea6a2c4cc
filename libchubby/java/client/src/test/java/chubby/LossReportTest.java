package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.TOOL;
import static chubby.Checks.run;
import static chubby.Checks.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.testing.DevCell;
import java.nio.file.Files;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** After an outage that the sessions survive, the history agrees with what each holder was told. */
@Timeout(120)
class LossReportTest {
    private static final String ROOT = "/ls/local/";

    @AutoClose
    private final DevCell cell = DevCell.start();
    @AutoClose
    private final ChubbyClient first = connect();
    @AutoClose
    private final ChubbyClient second = connect();

    private ChubbyClient connect() {
        return cell.client().lease(Duration.ofSeconds(4)).connectTimeout(HANG).build();
    }

    private void signalCell(String signal) throws Exception {
        String pid = Files.readString(cell.data().resolve("1/pid")).strip();
        assertEquals("", run("sh", "-c", "kill -" + signal + " " + pid));
    }

    private void assertHistory(boolean isAbnormal, boolean isReported, String... names)
            throws Exception {
        for (String name : names) {
            String said = run(TOOL, "--servers", cell.servers(), "history", "--json", ROOT + name);
            assertTrue(said.contains("reported_lost"), said);
            assertEquals(isAbnormal, Pattern.compile("abnormal\": *true").matcher(said).find(),
                    said);
            assertEquals(isReported, Pattern.compile("reported_lost\": *true").matcher(said).find(),
                    said);
        }
    }

    @Test
    void onlyTheHoldsThatOutlastedTheLeaseAreReported() throws Exception {
        first.lock(ROOT + "normal").close();
        FencedLock inTime = first.lock(ROOT + "in-time");
        FencedLock during = first.tryLock(ROOT + "during").orElseThrow();
        FencedLock after = first.lockAsync(ROOT + "after", LockOptions.exclusive()).get();
        FencedLock slot = first.semaphore(ROOT + "pool", 1).acquire();
        FencedLock term = first.election(ROOT + "term").campaign("address");
        first.lock(ROOT + "kept");
        FencedLock revoked = second.lock(ROOT + "revoked");

        FencedLock blocker = second.lock(ROOT + "unseen");
        CompletableFuture<Runnable> queued = new CompletableFuture<>();
        CompletableFuture<?> unseen = first.lockAsync(ROOT + "unseen", LockOptions.exclusive())
                .thenAcceptAsync(FencedLock::close, queued::complete);
        blocker.close();
        queued.get();

        signalCell("STOP");
        try {
            inTime.release();
            waitFor("the losses", () -> !during.isHeld() && !revoked.isHeld());
            during.release();
            unseen.cancel(false);
        } finally {
            signalCell("CONT");
        }
        first.lock(ROOT + "unseen").close();
        after.close();
        slot.close();
        term.close();
        first.lock(ROOT + "recovered").close();
        first.lock(ROOT + "beside-kept");
        first.close();
        run(TOOL, "--servers", cell.servers(), "revoke", "--yes", revoked.path());
        second.lock(ROOT + "beside-revoked");
        second.close();

        assertHistory(false, false, "normal", "in-time", "unseen", "recovered", "beside-revoked");
        assertHistory(true, true, "during", "after", "pool/slot-1", "term", "kept");
        assertHistory(true, false, "revoked");
    }
}
