package chubby;

import chubby.internal.Wire;
import chubby.internal.Wire.MultiOp;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * One attempt to get a slot of a semaphore, within one session. docs/recipes/node-layouts.md has
 * the steps. It never queues for the lock of a slot, because the cell would grant that even to a
 * paused process.
 */
final class Entrant {
    /** After a reduction, the file is closed: it has the prefix until the slots fit again. */
    private static final Pattern COUNT = Pattern.compile("(0 then )?(\\d{1,9})");
    private static final Pattern SLOT = Pattern.compile("slot-([1-9]\\d{0,2})");

    private final FencedSemaphore semaphore;
    private final Cell cell;
    private final Session session;
    private final Deadline deadline;
    private final long arrivedMs;
    private final String countPath;
    private boolean hasOlderWaiters;

    private record Count(int slots, boolean isClosed, long generation) {
    }

    private record Usage(Set<String> names, TreeSet<Integer> taken) {
    }

    Entrant(FencedSemaphore semaphore, Session session, Deadline deadline, long arrivedMs) {
        this.semaphore = semaphore;
        this.session = session;
        this.deadline = deadline;
        this.arrivedMs = arrivedMs;
        cell = semaphore.cell;
        countPath = semaphore.path + "/slots";
    }

    /** Returns null if all slots are still taken at the deadline. */
    FencedLock enter() throws InterruptedException {
        FencedLock agreement = lockCount();
        FencedLock slot = null;
        try {
            slot = agreement == null ? null : awaitSlot();
        } finally {
            if (slot == null && agreement != null) {
                agreement.release();
            }
        }
        if (slot != null) {
            List<Handle> companions = new ArrayList<>(List.of(agreement.handle));
            if (hasOlderWaiters) {
                // These waiters also poll, so the result does not matter.
                companions.add(Handle.beginOpen(session, Wire.OpenRequest.newBuilder()
                        .setPath(semaphore.path + "/held-" + slot.token()).setRead(true)
                        .setCreate(Wire.OpenRequest.Create.CREATE_MAY).setEphemeral(true),
                        new CompletableFuture<>()));
            }
            slot.companions = companions;
        }
        return slot;
    }

    /** A step may outlast the wait, so that even the shortest timeout gets a free slot. */
    private Deadline stepDeadline() {
        Deadline usual = cell.callDeadline();
        return deadline.leftNs() > usual.leftNs() ? deadline : usual;
    }

    private ChubbyException refusal(ErrorCode code, String why) {
        return new ChubbyException(code, "semaphore " + semaphore.path + ": " + why);
    }

    /** Takes a shared lock that prevents the deletion of the file "slots". */
    private FencedLock lockCount() throws InterruptedException {
        for (String initial = null;;) {
            Acquisition acquisition = new Acquisition(cell, countPath, semaphore.options);
            acquisition.onlySession = session;
            acquisition.acquire.setMode(Wire.LockMode.LOCK_SHARED).setTryOnly(deadline.hasPassed());
            if (initial == null) {
                acquisition.open.setCreate(Wire.OpenRequest.Create.CREATE_NEVER);
            } else {
                acquisition.open.setContents(ByteString.copyFromUtf8(initial));
            }
            try {
                return acquisition.start()
                        .await(acquisition.acquire.getTryOnly() ? stepDeadline() : deadline);
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.NOT_FOUND) {
                    prepareCreation();
                    initial = semaphore.slots + "\n";
                } else {
                    throwUnlessWorthRepeating(e);
                    initial = null;
                }
            }
        }
    }

    private void throwUnlessWorthRepeating(ChubbyException e) {
        if (session.ended != null) {
            throw session.ended.here();
        }
        if (e.code() != ErrorCode.NODE_DELETED && e.code() != ErrorCode.LOCK_LOST) {
            throw e;
        }
    }

    private void prepareCreation() throws InterruptedException {
        Nodes.ensureDirectory(cell, semaphore.path, stepDeadline());
        Usage usage = usage();
        if (usage.names.containsAll(List.of("shards", "members"))) {
            throw refusal(ErrorCode.INVALID_ARGUMENT,
                    "this is a group of shards: use another path");
        }
        // The count that the holder of a slot relies on is unknown.
        if (!usage.names.contains("slots") && !usage.taken.isEmpty()) {
            throw refusal(ErrorCode.LOCK_HELD, "its file \"slots\" was removed, and slot-"
                    + usage.taken.last() + " is in use: try again when all slots are free");
        }
    }

    private FencedLock awaitSlot() throws InterruptedException {
        for (long misses = 0, backoffMs = 10;;) {
            boolean waits = !deadline.hasPassed();
            FencedLock slot = null;
            Wire.OfferReply offer = null;
            try {
                offer = awaitOffer(waits, misses);
            } catch (ChubbyException e) {
                if (e.code() == ErrorCode.NOT_FOUND) {
                    readCount(); // The master has found another count, or none.
                } else {
                    e.unless(ErrorCode.UNIMPLEMENTED); // A master before 0.6 keeps no line.
                    slot = search();
                }
            }
            boolean isOffered = offer != null && offer.getNumber() != 0;
            if (isOffered) {
                slot = take((int) offer.getNumber());
                misses++;
            }
            hasOlderWaiters = offer == null || offer.getHasOlderWaiters();
            if (slot != null || !waits && !isOffered) {
                return slot;
            }
            if (offer == null) {
                TimeUnit.NANOSECONDS.sleep(Math.min(backoffMs * 1_000_000, deadline.leftNs()));
                backoffMs = Math.min(2 * backoffMs, 500);
            }
        }
    }

    private Wire.OfferReply awaitOffer(boolean waits, long misses) throws InterruptedException {
        // A slow client gets more time to take its slot, so that it does not starve.
        Wire.OfferRequest.Builder request = Wire.OfferRequest.newBuilder().setPath(semaphore.path)
                .setSlots(semaphore.slots).setOwner(semaphore.options.request().getOwner())
                .setTakeMs(200 << Math.min(misses, 4)).setWaitMs(waits ? 30_000 : 0);
        if (!waits) {
            return session.ask(Request.offer(request, arrivedMs), stepDeadline()).getOffer();
        }
        long waiter = cell.call(() -> ++session.lastHandleNumber);
        CompletableFuture<Wire.ServerEnvelope> result = new CompletableFuture<>();
        Calls.Call call = session.calls.submit(Request.offer(request.setWaiter(waiter), arrivedMs),
                deadline, Cell.completing(result));
        try {
            return deadline.await(result).getOffer();
        } catch (TimeoutException e) {
            return Wire.OfferReply.getDefaultInstance();
        } finally {
            if (!result.isDone()) {
                session.calls.abandon(call);
                cell.run(() -> session.calls.start(Request.offer(Wire.OfferRequest.newBuilder()
                        .setPath(semaphore.path).setWaiter(waiter).setWithdraw(true), arrivedMs),
                        (answer, failure) -> { }));
            }
        }
    }

    /** Tries the slots that look free. A listing does not show lock-delays. */
    private FencedLock search() throws InterruptedException {
        int slots = readCount().slots;
        Set<Integer> taken = usage().taken;
        FencedLock slot = null;
        for (int number = 1; slot == null && number <= slots && taken.size() < slots; number++) {
            slot = taken.contains(number) ? null : take(number);
        }
        return slot;
    }

    /** Returns null if another client was faster, or a reduction has left no room. */
    private FencedLock take(int number) throws InterruptedException {
        Acquisition acquisition =
                new Acquisition(cell, semaphore.path + "/slot-" + number, semaphore.options);
        acquisition.onlySession = session;
        acquisition.acquire.setTryOnly(true);
        FencedLock slot = null;
        boolean isAdmitted = false;
        try {
            slot = acquisition.start().await(stepDeadline());
        } catch (ChubbyException e) {
            throwUnlessWorthRepeating(e);
        }
        try {
            isAdmitted = slot != null && admits(number) && slot.isHeld();
        } finally {
            if (slot != null && !isAdmitted) {
                slot.close();
            }
        }
        return isAdmitted ? slot : null;
    }

    /**
     * Reads the count after the slot was locked. So of all holders, the one that has read it last
     * has seen the slots of all others.
     */
    private boolean admits(int number) throws InterruptedException {
        Count count = readCount();
        TreeSet<Integer> taken = count.isClosed ? usage().taken : new TreeSet<>();
        if (number > count.slots || taken.size() > count.slots) {
            return false;
        }
        if (count.isClosed && taken.higher(count.slots) == null) {
            try {
                session.ask(Request.multi(Request.op(MultiOp.Kind.WRITE, countPath)
                        .setNumber(count.generation)
                        .setContents(ByteString.copyFromUtf8(count.slots + "\n"))), stepDeadline());
            } catch (ChubbyException e) {
                e.unless(ErrorCode.GENERATION_MISMATCH);
            }
        }
        return true;
    }

    private Count readCount() throws InterruptedException {
        Wire.ReadReply file;
        try {
            file = session.ask(Request.read(countPath), stepDeadline()).getRead();
        } catch (ChubbyException e) {
            e.unless(ErrorCode.NOT_FOUND);
            throw refusal(ErrorCode.LOCK_LOST,
                    "its file \"slots\" was removed meanwhile: try again");
        }
        Matcher text = COUNT.matcher(file.getContents().toStringUtf8());
        int slots = text.lookingAt() ? Integer.parseInt(text.group(2)) : 0;
        long generation = file.getStat().getContentsGeneration();
        if (slots < 1 || slots > FencedSemaphore.MAX_SLOTS) {
            throw refusal(ErrorCode.INVALID_ARGUMENT,
                    "its file \"slots\" holds no number from 1 to 256: use another path");
        }
        boolean isResized = generation != file.getStat().getInstance();
        if (!isResized && slots != semaphore.slots) {
            throw refusal(ErrorCode.INVALID_ARGUMENT, "its number of slots is " + slots + ", not "
                    + semaphore.slots + ". All users must name the same number; "
                    + "`chubby semaphore PATH N` changes it");
        }
        return new Count(slots, text.group(1) != null, generation);
    }

    private Usage usage() throws InterruptedException {
        List<Wire.DirEntry> entries = Nodes.list(session, semaphore.path, stepDeadline());
        TreeSet<Integer> taken = new TreeSet<>();
        for (Wire.DirEntry entry : entries) {
            Matcher name = SLOT.matcher(entry.getName());
            if (name.matches() && entry.getStat().getLockMode() != Wire.LockMode.LOCK_FREE) {
                taken.add(Integer.parseInt(name.group(1)));
            }
        }
        return new Usage(entries.stream().map(Wire.DirEntry::getName).collect(Collectors.toSet()),
                taken);
    }
}
