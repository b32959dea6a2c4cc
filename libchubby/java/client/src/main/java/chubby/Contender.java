package chubby;

import chubby.internal.Wire;
import com.google.protobuf.ByteString;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/**
 * A holder of a lock, or a waiter for it.
 *
 * @param owner the text of {@link LockOptions#withOwner}
 * @param token the fencing token, or 0 for a waiter
 * @param isShared whether it holds or wants the lock in shared mode
 * @param since when the hold or the wait began, by the master's clock
 * @param principal the identity of its client
 * @param host the machine of its client
 * @param pid the process of its client
 * @param command the program of its client
 */
public record Contender(String owner, long token, boolean isShared, Instant since, String principal,
        String host, long pid, String command) {
    static List<Contender> list(Cell cell, String path) throws InterruptedException {
        Deadline deadline = cell.callDeadline();
        List<Contender> all = new ArrayList<>();
        ByteString next = ByteString.EMPTY;
        do {
            Wire.ContendersReply page;
            try {
                page = cell.ask(Request.contenders(path, next), deadline).getContenders();
            } catch (ChubbyException e) {
                // An older cell sees a request without a handle, and answers HANDLE_INVALID.
                e.unless(ErrorCode.OTHER);
                throw new ChubbyException(ErrorCode.UNIMPLEMENTED,
                        "listing contenders needs a cell of release 0.5 or later", e);
            }
            page.getContendersList().forEach(c -> all.add(new Contender(c.getOwner(),
                    c.getFencingToken(), c.getMode() == Wire.LockMode.LOCK_SHARED,
                    Instant.ofEpochMilli(c.getSinceUnixMs()), c.getPrincipal(), c.getHost(),
                    c.getPid(), c.getCommand())));
            next = page.getNext();
        } while (!next.isEmpty());
        return List.copyOf(all);
    }
}
