package chubby;

import static java.lang.System.Logger.Level.WARNING;

import chubby.internal.Wire;
import chubby.internal.Wire.MultiOp;
import java.util.ArrayList;
import java.util.List;

/**
 * The deletions of a session. The cell lets a session delete a node whose lock it holds, and
 * another client can then acquire a new lock at the same path. The session's holds are therefore
 * marked as lost before the request is sent, and grants that arrive while it is pending are
 * withheld from the application.
 */
final class Deletions {
    private final Session session;
    /** The paths that are being deleted. This list belongs to the owner. */
    private final List<String> pending = new ArrayList<>();

    Deletions(Session session) {
        this.session = session;
    }

    boolean withholds(Handle handle) {
        return !pending.isEmpty() && pending.stream().anyMatch(path -> locks(handle, path));
    }

    /** Both paths may name the cell either as "local" or by its real name. */
    private static boolean locks(Handle handle, String path) {
        if (handle.lockPath == null || !Names.areSameInCell(handle.lockPath, path)) {
            return false;
        }
        String cell = Names.cellOf(path);
        return handle.grant == null || cell.equals("local")
                || cell.equals(Names.cellOfSequencer(handle.grant.getSequencer().toStringUtf8()));
    }

    private List<Handle> handlesOf(String path) {
        return session.handles.values().stream().filter(handle -> locks(handle, path)).toList();
    }

    /** Returns false if the node does not exist. The guard may be null. */
    boolean delete(String path, FencedLock guard, Deadline deadline) throws InterruptedException {
        try {
            multi(List.of(Request.op(MultiOp.Kind.DELETE, path)), guard, deadline);
            return true;
        } catch (ChubbyException e) {
            e.unless(ErrorCode.NOT_FOUND);
            return false;
        }
    }

    /** Applies ops of which any may be a deletion, and returns their revision. */
    long multi(List<MultiOp.Builder> ops, FencedLock guard, Deadline deadline)
            throws InterruptedException {
        List<Ending> endings = ops.stream().filter(op -> op.getKind() == MultiOp.Kind.DELETE)
                .map(op -> new Ending(op.getPath())).toList();
        boolean mayBeDeleted = false;
        try {
            for (Ending ending : endings) {
                List<Handle> holds = session.cell.call(ending::begin);
                // In a transaction, earlier ops may empty the directory.
                if (!holds.isEmpty() && ops.size() == 1) {
                    refuseIfNotEmpty(ending.path, deadline);
                }
                if (!holds.isEmpty()) {
                    giveUp(holds, ending.path, guard);
                }
            }
            mayBeDeleted = true;
            return Nodes.change(guard == null ? session::ask : guard::ask, ops, deadline);
        } catch (ChubbyException e) {
            mayBeDeleted &= e.code() == ErrorCode.OUTCOME_UNKNOWN;
            throw e;
        } finally {
            for (int i = 0; i < endings.size(); i++) {
                endings.get(i).mayBeDeleted = mayBeDeleted;
                session.cell.owner.advance(endings.get(i));
            }
        }
    }

    /** Settles the grants that a deletion has withheld. */
    private final class Ending extends Recoverable {
        private final String path;
        private boolean mayBeDeleted;
        private boolean isPending;

        Ending(String path) {
            this.path = path;
        }

        /** Starts to withhold grants, and returns those that the application has. */
        List<Handle> begin() {
            pending.add(path);
            isPending = true;
            return handlesOf(path).stream().filter(Handle::isHeldByApplication).toList();
        }

        @Override
        void recover() {
            if (isPending) {
                if (mayBeDeleted) {
                    // An acquisition starts again if its grant is lost before it is delivered.
                    handlesOf(path).forEach(Deletions::lose);
                }
                pending.remove(path);
                isPending = false;
            }
            handlesOf(path).forEach(Handle::deliver);
        }
    }

    /** A deletion that the cell will refuse anyway must not depose the leader of an election. */
    private void refuseIfNotEmpty(String path, Deadline deadline) throws InterruptedException {
        try {
            if (Nodes.list(session, path, deadline).isEmpty()) {
                return;
            }
        } catch (ChubbyException e) {
            if (e.code() == ErrorCode.UNAVAILABLE) {
                throw e;
            }
            return;
        }
        throw new ChubbyException(ErrorCode.NOT_EMPTY, path + " has children: delete them first");
    }

    private void giveUp(List<Handle> holds, String path, FencedLock guard) {
        boolean isSurprising = session.cell.call(() -> {
            if (guard != null && holds.contains(guard.handle)) {
                guard.endOnPurpose();
            }
            boolean hasHolder = holds.stream().anyMatch(Handle::isHeldByApplication);
            holds.forEach(Deletions::lose);
            return hasHolder;
        });
        if (isSurprising) {
            Threads.LOG.log(WARNING, "deleting " + path + " takes its lock from a holder in this "
                    + "client: use an ephemeral lock, or deleteIfUnused()");
        }
    }

    private static void lose(Handle handle) {
        handle.lose("this client asked to delete the lock's node");
    }

    boolean deleteIfUnused(String path, Deadline deadline) throws InterruptedException {
        session.cell.run(() -> session.spares.close(path));
        Handle handle = null;
        try {
            handle = Handle.open(session,
                    Wire.OpenRequest.newBuilder().setPath(path).setWrite(true), deadline);
            session.ask(Request.deleteIfUnused(handle.id), deadline);
            return true;
        } catch (ChubbyException e) {
            return switch (e.code()) {
                // The cell reports a node in use as GUARD_FAILED.
                case NOT_FOUND, NODE_DELETED, GUARD_FAILED, LOCK_HELD, NOT_EMPTY -> false;
                // An older cell sees a request without a handle, and answers HANDLE_INVALID.
                case OTHER -> throw handle == null ? e : new ChubbyException(
                        ErrorCode.UNIMPLEMENTED, "the cell did not accept deleteIfUnused(): "
                        + "upgrade it, and run `chubby upgrade finish`", e);
                default -> throw e;
            };
        } finally {
            if (handle != null) {
                handle.close();
            }
        }
    }
}
