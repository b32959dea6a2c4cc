package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.MultiOp;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/** Files and directories. The generation of a file is the revision of its last write. */
final class Nodes {
    private static final int CONTENTS_MAX_BYTES = 256 * 1024;

    /** Sends a request, either plainly or guarded by a lock, and waits for the answer. */
    interface Sender {
        Wire.ServerEnvelope ask(Request request, Deadline deadline) throws InterruptedException;
    }

    private Nodes() {
    }

    static Request directory(String path) {
        return Request.multi(
                Request.op(MultiOp.Kind.CREATE, path).setNodeKind(Wire.NodeKind.NODE_DIRECTORY));
    }

    static ByteString contents(byte[] bytes) {
        if (bytes.length > CONTENTS_MAX_BYTES) {
            throw new ChubbyException(ErrorCode.TOO_LARGE, "a file may have at most 256 KiB, not "
                    + bytes.length + " bytes: keep larger data elsewhere, and its name here");
        }
        return ByteString.copyFrom(bytes);
    }

    static Optional<Contents> read(Cell cell, String path, Deadline deadline)
            throws InterruptedException {
        try {
            Wire.ReadReply file = cell.ask(Request.read(path), deadline).getRead();
            return Optional.of(
                    new Contents(file.getContents(), file.getStat().getContentsGeneration()));
        } catch (ChubbyException e) {
            e.unless(ErrorCode.NOT_FOUND);
            return Optional.empty();
        }
    }

    static long change(Sender sender, MultiOp.Builder op, Deadline deadline)
            throws InterruptedException {
        return change(sender, List.of(op), deadline);
    }

    static long change(Sender sender, List<MultiOp.Builder> ops, Deadline deadline)
            throws InterruptedException {
        try {
            return sender.ask(Request.multi(ops.toArray(MultiOp.Builder[]::new)), deadline)
                    .getMulti().getRevision();
        } catch (InterruptedException e) {
            Job.changeWasInterrupted(ops.get(ops.size() - 1).getPath());
            throw e;
        }
    }

    static long create(Sender sender, String path, ByteString contents, Deadline deadline)
            throws InterruptedException {
        MultiOp.Builder op = Request.op(MultiOp.Kind.CREATE, path).setContents(contents);
        try {
            return change(sender, op, deadline);
        } catch (ChubbyException e) {
            e.unless(ErrorCode.NOT_FOUND);
        }
        makeDirectories(sender, Names.parentOf(path), deadline);
        return change(sender, op, deadline);
    }

    static long write(Sender sender, String path, ByteString contents, Deadline deadline)
            throws InterruptedException {
        while (true) {
            try {
                return change(sender, Request.op(MultiOp.Kind.WRITE, path).setContents(contents),
                        deadline);
            } catch (ChubbyException e) {
                e.unless(ErrorCode.NOT_FOUND);
            }
            try {
                return create(sender, path, contents, deadline);
            } catch (ChubbyException e) {
                e.unless(ErrorCode.EXISTS);
            }
        }
    }

    static long compareAndWrite(Sender sender, String path, ByteString contents, long generation,
            Deadline deadline) throws InterruptedException {
        if (generation <= 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "no file has the generation " + generation + ": use create() for a new one");
        }
        return change(sender, Request.op(MultiOp.Kind.WRITE, path).setNumber(generation)
                .setContents(contents), deadline);
    }

    /** Creates a directory only if it is missing, because that needs write access to its parent. */
    static void ensureDirectory(Cell cell, String path, Deadline deadline)
            throws InterruptedException {
        try {
            if (read(cell, path, deadline).isEmpty()) {
                makeDirectories(cell::ask, path, deadline);
            }
        } catch (ChubbyException e) {
            e.unless(ErrorCode.IS_DIRECTORY);
        }
    }

    /** Makes a directory with its parents. Null stands for the root. */
    static void makeDirectories(Sender sender, String path, Deadline deadline)
            throws InterruptedException {
        while (path != null) {
            try {
                sender.ask(directory(path), deadline);
                return;
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.EXISTS) {
                    return;
                }
                e.unless(ErrorCode.NOT_FOUND);
                makeDirectories(sender, Names.parentOf(path), deadline);
            }
        }
    }

    static Wire.Stat stat(Session session, String path, Deadline deadline)
            throws InterruptedException {
        CompletableFuture<Wire.ServerEnvelope> result = new CompletableFuture<>();
        Handle handle = Handle.beginOpen(session,
                Wire.OpenRequest.newBuilder().setPath(path).setRead(true), result);
        try {
            return deadline.await(result).getOpen().getStat();
        } catch (TimeoutException e) {
            throw session.unavailable();
        } finally {
            handle.close();
        }
    }

    static List<Wire.DirEntry> list(Session session, String path, Deadline deadline)
            throws InterruptedException {
        Handle directory = Handle.open(session,
                Wire.OpenRequest.newBuilder().setPath(path).setRead(true), deadline);
        try {
            List<Wire.DirEntry> entries = new ArrayList<>();
            Wire.ReadDirReply page;
            do {
                String after = entries.isEmpty() ? "" : entries.get(entries.size() - 1).getName();
                page = session.ask(Request.readDir(directory.id, after), deadline).getReadDir();
                entries.addAll(page.getEntriesList());
            } while (page.getMore());
            return entries;
        } finally {
            directory.close();
        }
    }
}
