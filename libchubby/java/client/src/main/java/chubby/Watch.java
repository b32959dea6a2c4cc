package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.ServerEnvelope;
import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/**
 * A cursor in the changes of a node and of its children. It misses nothing through failovers and
 * new sessions. It has no thread and need not be closed. One thread at a time may use it.
 *
 * <pre>{@code
 * Watch watch = client.watch(path);
 * while (true) {
 *     apply(client.read(path));
 *     watch.take();
 * }
 * }</pre>
 */
public final class Watch {
    private final Cell cell;
    private final String path;
    private ByteString cellId;
    private long revision;
    /** The call that waits. It outlives a timeout, so that short polls do not pile calls up. */
    private CompletableFuture<ServerEnvelope> pending;
    private Calls.Call call;
    private Session session;
    private boolean isCheckingCell;

    Watch(Cell cell, String path) throws InterruptedException {
        this.cell = cell;
        this.path = path;
        Deadline deadline = cell.callDeadline();
        cell.inSession(current -> {
            Wire.WatchReply first = current.ask(Request.watch(path, 0), deadline).getWatch();
            revision = Math.max(1, first.getRevision());
            cellId = current.cellId;
            return first;
        });
    }

    /**
     * Waits for the next changes, also while the cell is down.
     *
     * @return at least one change, the oldest first
     * @throws InterruptedException if the thread is interrupted; no change is lost by that
     */
    public List<Change> take() throws InterruptedException {
        return await(Deadline.NEVER);
    }

    /**
     * Waits for the next changes for a limited time.
     *
     * @param timeout the longest wait
     * @return the changes, the oldest first; none after the timeout
     * @throws InterruptedException if the thread is interrupted; no change is lost by that
     */
    public List<Change> poll(Duration timeout) throws InterruptedException {
        return await(Deadline.after(timeout));
    }

    List<Change> await(Deadline deadline) throws InterruptedException {
        while (true) {
            try {
                List<Change> changes = next(deadline);
                if (!changes.isEmpty()) {
                    return changes;
                }
            } catch (TimeoutException e) {
                return List.of();
            } catch (ChubbyException e) {
                pending = null;
                e.unless(ErrorCode.SESSION_EXPIRED);
            }
        }
    }

    private void ask() {
        CompletableFuture<ServerEnvelope> result = new CompletableFuture<>();
        session = cell.session();
        // The revisions of a cell that was made again say nothing about the old ones.
        isCheckingCell = !session.cellId.equals(cellId) || !session.exists();
        call = session.calls.start(Request.watch(path, isCheckingCell ? 0 : revision),
                Cell.completing(result));
        pending = result;
    }

    private List<Change> next(Deadline deadline) throws InterruptedException, TimeoutException {
        if (pending == null) {
            cell.run(this::ask);
        }
        call.isIdle = false;
        ServerEnvelope answer;
        try {
            answer = deadline.await(pending);
        } finally {
            call.isIdle = true;
        }
        Wire.WatchReply reply = answer.getWatch();
        pending = null;
        if (answer == Calls.CANCELLED || isCheckingCell && session.cellId.equals(cellId)) {
            return List.of();
        }
        long reached = Math.max(1, reply.getRevision());
        List<Change> changes = isCheckingCell
                ? List.of(new Change(Change.Kind.UNKNOWN, path, reached))
                : reply.getEventsList().stream().map(this::changeOf).toList();
        // The cursor moves last, so that an OutOfMemoryError does not skip changes.
        revision = reached;
        cellId = session.cellId;
        return changes;
    }

    private Change changeOf(Wire.Event event) {
        Change.Kind kind = switch (event.getKind()) {
            case EVENT_CREATED, EVENT_CHILD_ADDED -> Change.Kind.CREATED;
            case EVENT_CONTENTS_MODIFIED, EVENT_CHILD_MODIFIED -> Change.Kind.MODIFIED;
            case EVENT_DELETED, EVENT_CHILD_REMOVED -> Change.Kind.DELETED;
            default -> Change.Kind.UNKNOWN;
        };
        return new Change(kind, event.getName().isEmpty() ? path : path + "/" + event.getName(),
                event.getRevision());
    }
}
