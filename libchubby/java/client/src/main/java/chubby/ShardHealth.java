package chubby;

import chubby.internal.Wire;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * Decides when a worker whose work keeps failing leaves its shards to the others. See "Step aside"
 * in docs/recipes/node-layouts.md. It outlasts the worker's memberships, whose thread uses it.
 */
final class ShardHealth {
    private static final int FAILURES_TO_REPORT = 2;
    private static final int FAILURES_TO_STEP_ASIDE = 3;
    private static final int BACKOFF_FIRST_MS = 30_000;
    private static final int BACKOFF_MAX_MS = 480_000;

    private final Shards group;
    private final String name;
    private final String directory;
    /** The worker's file in "failing", or null. */
    private Handle marker;
    private boolean awaitsNextFailure;
    private long backoffMs;

    ShardHealth(Shards group, String name) {
        this.group = group;
        this.name = name;
        directory = group.path + "/failing";
    }

    /** Updates the worker's file in "failing", and returns whether it should step aside. */
    boolean review(Session session, List<ShardSlot> slots) throws InterruptedException {
        boolean hasNewFailure = false;
        for (ShardSlot slot : slots) {
            hasNewFailure |= slot.hasNewFailure;
            slot.hasNewFailure = false;
        }
        awaitsNextFailure &= !hasNewFailure;
        if (!mostFail(slots, FAILURES_TO_REPORT)) {
            closeMarker();
            return false;
        }
        Deadline deadline = group.cell.callDeadline();
        try {
            if (marker == null && !awaitsNextFailure) {
                Nodes.ensureDirectory(group.cell, directory, deadline);
                marker = Handle.open(session, Wire.OpenRequest.newBuilder().setWrite(true)
                        .setPath(directory + "/" + name).setEphemeral(true)
                        .setCreate(Wire.OpenRequest.Create.CREATE_MAY), deadline);
            }
            return hasNewFailure && mostFail(slots, FAILURES_TO_STEP_ASIDE)
                    && hasHealthyMember(session, deadline);
        } catch (ChubbyException e) {
            awaitsNextFailure = true;
            group.warn("cannot report that the work keeps failing: " + e.getMessage(), null);
            return false;
        }
    }

    private static boolean mostFail(List<ShardSlot> slots, int times) {
        int assigned = 0;
        int failing = 0;
        for (ShardSlot slot : slots) {
            assigned += slot.isWanted ? 1 : 0;
            failing += slot.failures >= times ? 1 : 0;
        }
        return failing > 0 && 4 * failing >= 3 * assigned;
    }

    private boolean hasHealthyMember(Session session, Deadline deadline)
            throws InterruptedException {
        Set<String> failing = new HashSet<>(Set.of(name));
        Nodes.list(session, directory, deadline).forEach(entry -> failing.add(entry.getName()));
        return Nodes.list(session, group.path + "/members", deadline).stream().anyMatch(
                entry -> entry.getStat().getEphemeral() && !failing.contains(entry.getName()));
    }

    /** Returns how long the worker steps aside after it has been a member for the given time. */
    long nextBackoffMs(long memberMs) {
        backoffMs = backoffMs == 0 || memberMs > BACKOFF_MAX_MS ? BACKOFF_FIRST_MS
                : Math.min(2 * backoffMs, BACKOFF_MAX_MS);
        return backoffMs;
    }

    void closeMarker() {
        if (marker != null) {
            marker.close();
            marker = null;
        }
    }
}
