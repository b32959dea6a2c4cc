package chubby;

import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import java.time.Duration;

/** Logs the start and the end of an outage of background work, whose calls wait without failing. */
final class OutageLog {
    static final Duration CHECK_TIME = Duration.ofSeconds(2);

    private final Cell cell;
    private final String subject;
    private boolean wasConnected = true;
    private boolean hasWarned;

    OutageLog(Cell cell, String subject) {
        this.cell = cell;
        this.subject = subject;
    }

    /** Takes the last attempt's failure, or null. A brief reconnection is not an outage. */
    void check(Throwable failure) {
        boolean isConnected = cell.state() == ConnectionState.CONNECTED;
        if (!hasWarned && (failure != null || !isConnected && !wasConnected)) {
            Threads.LOG.log(WARNING, subject + " is retrying: "
                    + (failure != null ? failure : "the cell is unreachable"));
            hasWarned = true;
        } else if (hasWarned && failure == null && isConnected) {
            Threads.LOG.log(INFO, subject + " has recovered");
            hasWarned = false;
        }
        wasConnected = isConnected;
    }
}
