package chubby;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Records which threads of a client own which {@link ReentrantFencedLock}s. An entry exists only
 * from the first lock to the last unlock, so an idle path uses no memory.
 */
final class ThreadHolds {
    /** A lock's path. One lock can be addressed through /ls/local and through its cell's name. */
    record Target(Cell cell, String cellName, String node) {
        static Target of(Cell cell, String path) {
            String name = Names.cellOf(path);
            return new Target(cell, name, path.substring("/ls/".length() + name.length()));
        }
    }

    /** One thread's ownership of a grant. It continues after a loss, until the thread unlocks. */
    static final class Hold {
        final Thread thread = Thread.currentThread();
        final CompletableFuture<Void> ended = new CompletableFuture<>();
        final Target target;
        final FencedLock grant;
        final boolean isShared;
        /** Only the owning thread uses the count. */
        long count = 1;

        Hold(Target target, FencedLock grant, boolean isShared) {
            this.target = target;
            this.grant = grant;
            this.isShared = isShared;
        }

        private boolean isInCellOf(Target other) {
            return other.cellName.equals("local") ? other.cell == target.cell
                    : other.cellName.equals(Names.cellOfSequencer(grant.sequencer()));
        }
    }

    private final Map<String, List<Hold>> byNode = new HashMap<>();
    private final Lifecycle lifecycle;
    private boolean isClosed;

    ThreadHolds(Lifecycle lifecycle) {
        this.lifecycle = lifecycle;
    }

    synchronized List<Hold> of(Target target) {
        return byNode.getOrDefault(target.node, List.of()).stream()
                .filter(hold -> hold.isInCellOf(target)).toList();
    }

    private synchronized List<Hold> all() {
        return byNode.values().stream().flatMap(List::stream).toList();
    }

    boolean includeCurrentThread() {
        return all().stream().anyMatch(hold -> hold.thread == Thread.currentThread());
    }

    /** A closing client grants further locks only to the work that it is waiting for. */
    synchronized void checkOpen() {
        if (isClosed || lifecycle.wasCloseCalled() && !lifecycle.isCalledFromJob()) {
            throw Cell.closed();
        }
    }

    /** Adds the hold and returns null, or returns a conflicting hold, whose grant was lost. */
    synchronized Hold addUnlessBlocked(Hold hold) {
        checkOpen();
        for (Hold other : of(hold.target)) {
            if (!other.isShared || !hold.isShared) {
                return other;
            }
        }
        byNode.computeIfAbsent(hold.target.node, node -> new ArrayList<>(1)).add(hold);
        return null;
    }

    synchronized void remove(Hold hold) {
        List<Hold> holds = byNode.get(hold.target.node);
        holds.remove(hold);
        if (holds.isEmpty()) {
            byNode.remove(hold.target.node);
        }
        hold.ended.complete(null);
    }

    /** Waits until all threads have unlocked, and returns the grants that are still in use. */
    List<FencedLock> close(Deadline deadline) {
        for (List<Hold> left = all(); !left.isEmpty() && !deadline.hasPassed(); left = all()) {
            left.forEach(hold -> Lifecycle.await(hold.ended, deadline));
        }
        synchronized (this) {
            isClosed = true;
            // This wakes the threads that these holds block, so that they fail with CLOSED.
            all().forEach(hold -> hold.ended.complete(null));
            return all().stream().map(hold -> hold.grant).toList();
        }
    }
}
