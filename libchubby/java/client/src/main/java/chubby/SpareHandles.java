package chubby;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The handles that stay open between two grants. A program that takes one lock again and again
 * saves a third of its calls by that. A lock that is taken once keeps no handle, since its release
 * and the later Close would be one call more. It belongs to the owner.
 */
final class SpareHandles {
    /** The cell checks rights when a handle is opened, so none is used again after this time. */
    static final Duration PERIOD = Duration.ofSeconds(1);
    /** Spare handles count for the cell's limit, so a session with more handles keeps none. */
    private static final int HANDLES_MAX = 1024;

    private final Session session;
    private final Map<String, Handle> spare = new HashMap<>();
    /** The paths that were opened in this period. */
    private final Set<String> opened = new HashSet<>();
    private Deadline periodEnd;

    SpareHandles(Session session) {
        this.session = session;
    }

    /** Returns the spare handle of the path, or a new one that has yet to be opened. */
    Handle take(String path) {
        Handle handle = spare.remove(path);
        if (handle != null && mayServeAgain(handle)) {
            return handle;
        } else if (handle != null) {
            handle.close();
        }
        if (periodEnd == null) {
            session.cell.later(PERIOD.toMillis(), this::endPeriod);
            periodEnd = Deadline.after(PERIOD);
        }
        handle = new Handle(session);
        if (session.handles.size() > HANDLES_MAX) {
            closeAll();
        } else if (opened.contains(path)) {
            handle.reuse = new Handle.Reuse(path, periodEnd);
        } else if (opened.size() < HANDLES_MAX) {
            opened.add(path);
        }
        return handle;
    }

    boolean mayServeAgain(Handle handle) {
        return handle.reuse != null && !handle.reuse.until().hasPassed()
                && handle.reuse.until() == periodEnd && session.handles.size() <= HANDLES_MAX;
    }

    /** Takes over a handle that holds no lock. */
    void keep(Handle handle) {
        if (!mayServeAgain(handle) || spare.putIfAbsent(handle.reuse.path(), handle) != null) {
            handle.close();
        }
    }

    /** Closes the spare handles of a node, because the cell counts them as a use of it. */
    void close(String path) {
        spare.keySet().stream().filter(key -> Names.areSameInCell(key, path)).toList()
                .forEach(key -> spare.remove(key).close());
    }

    void endPeriod() {
        periodEnd = null;
        opened.clear();
        closeAll();
    }

    private void closeAll() {
        List<Handle> all = new ArrayList<>(spare.values());
        spare.clear();
        all.forEach(Handle::close);
    }
}
