package chubby;

import chubby.internal.Wire;
import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** A worker's time in a group of shards, within one session. docs/recipes.md has the steps. */
final class Membership {
    private static final int MAX_WORKERS = 1024;
    /** The members are listed after a pause, so that workers which start together count once. */
    private static final int QUIET_MS = 50;

    boolean isRefused;

    private final Shards group;
    private final Cell cell;
    private final String name;
    private final LockOptions options;
    private final String numberPath;
    private final String membersPath;
    private final Semaphore news = new Semaphore(0);
    private final List<ShardSlot> slots = new ArrayList<>();
    private final List<Follower> followers = new ArrayList<>();
    private final ShardGate gate;
    private final ShardHealth health;
    private Session session;
    private FencedLock numberLock;
    private Handle ownFile;

    /** Notes the changes of a path, without a thread. */
    private final class Follower {
        final AtomicBoolean hasChanged = new AtomicBoolean(true);
        volatile ChubbyException failure;
        private final String path;
        private Calls.Call call;

        Follower(String path) throws InterruptedException {
            this.path = path;
            long revision = session.ask(Request.watch(path, 0), cell.callDeadline())
                    .getWatch().getRevision();
            followers.add(this);
            cell.run(() -> follow(revision));
        }

        private void follow(long after) {
            call = session.calls.start(Request.watch(path, after), (answer, refusal) -> {
                failure = refusal;
                if (answer != null) {
                    hasChanged.compareAndSet(false, answer.getWatch().getEventsCount() > 0);
                    follow(answer.getWatch().getRevision());
                }
                news.release();
            });
        }
    }

    Membership(Shards group, String name, String address, ShardHealth health) {
        this.group = group;
        this.name = name;
        this.health = health;
        cell = group.cell;
        options = group.options.withOwner(address);
        numberPath = group.path + "/shards";
        membersPath = group.path + "/members";
        gate = new ShardGate(group, name, () -> requestFor(group.path + "/gate"), news::release);
    }

    boolean wasAnswered() {
        return numberLock != null;
    }

    /** Works until the membership ends, and throws the reason. It returns after stepping aside. */
    void run(Shards.Work work) throws InterruptedException {
        Runnable onClose = news::release;
        group.lifecycle.addListener(onClose);
        try {
            refuseIfClosing();
            session = cell.session();
            lockNumber();
            Follower number = new Follower(numberPath);
            checkNumber();
            Nodes.ensureDirectory(cell, membersPath, cell.callDeadline());
            Follower members = new Follower(membersPath);
            join(members);
            long joinedMs = Deadline.nowMs();
            follow(number, members, work);
            standAside(members, health.nextBackoffMs(Deadline.nowMs() - joinedMs));
        } finally {
            group.lifecycle.removeListener(onClose);
            leave();
        }
    }

    private void refuseIfClosing() {
        if (group.lifecycle.isClosing()) {
            throw Cell.closed();
        }
    }

    private ChubbyException refusal(ErrorCode code, String why) {
        return new ChubbyException(code, "shards " + group.path + ": " + why);
    }

    /** The shared lock keeps anybody from making the file anew with another number. */
    private void lockNumber() throws InterruptedException {
        Deadline deadline = cell.callDeadline();
        Nodes.ensureDirectory(cell, group.path, deadline);
        List<Wire.DirEntry> entries = Nodes.list(session, group.path, deadline);
        Acquisition acquisition = new Acquisition(cell, numberPath, options);
        acquisition.onlySession = session;
        acquisition.acquire.setMode(Wire.LockMode.LOCK_SHARED).setTryOnly(true);
        if (entries.stream().anyMatch(entry -> entry.getName().equals("shards"))) {
            acquisition.open.setCreate(Wire.OpenRequest.Create.CREATE_NEVER);
        } else {
            acquisition.open.setContents(ByteString.copyFromUtf8(group.count + "\n"));
            entries.forEach(this::refuseIfInUse);
        }
        try {
            numberLock = acquisition.start().await(deadline);
        } catch (ChubbyException e) {
            e.unless(ErrorCode.NOT_FOUND);
            lockNumber();
            return;
        }
        if (numberLock == null) {
            throw refusal(ErrorCode.BUSY, "its file \"shards\" is locked: try again later");
        }
        numberLock.whenLost().thenRun(news::release);
    }

    private void refuseIfInUse(Wire.DirEntry entry) {
        if (entry.getName().matches("shard-\\d+") && (entry.getStat().getWaiterCount() > 0
                || entry.getStat().getLockMode() != Wire.LockMode.LOCK_FREE)) {
            throw refusal(ErrorCode.LOCK_HELD, "its file \"shards\" was removed, and "
                    + entry.getName() + " is in use: try again when all shards are free");
        }
    }

    private void checkNumber() throws InterruptedException {
        String text = Nodes.read(cell, numberPath, cell.callDeadline()).orElseThrow(() ->
                refusal(ErrorCode.LOCK_LOST, "its file \"shards\" was removed")).text().strip();
        if (!text.equals(Integer.toString(group.count))) {
            throw refusal(ErrorCode.INVALID_ARGUMENT, "the group has " + Names.cut(text, 20)
                    + " shards, not " + group.count + ". All workers must name the same number; to"
                    + " change it, stop them all, and remove the file \"shards\" here");
        }
    }

    private void join(Follower members) throws InterruptedException {
        if (Nodes.list(session, membersPath, cell.callDeadline()).stream()
                .anyMatch(entry -> entry.getName().equals(name))) {
            // The worker replaces this member and will receive the same shards, so it is not new.
            makeOwnFile(members);
            gate.skip();
        } else {
            gate.pass(session, this::awaitNews);
            makeOwnFile(members);
        }
    }

    /** A file of this name belongs to another session, and opening it would keep it alive. */
    private void makeOwnFile(Follower members) throws InterruptedException {
        for (boolean isFirst = true; ownFile == null; isFirst = false) {
            members.hasChanged.set(false);
            try {
                ownFile = Handle.open(session, Wire.OpenRequest.newBuilder().setWrite(true)
                        .setPath(membersPath + "/" + name).setEphemeral(true)
                        .setCreate(Wire.OpenRequest.Create.CREATE_MUST), cell.callDeadline());
            } catch (ChubbyException e) {
                e.unless(ErrorCode.EXISTS);
                if (isFirst) {
                    group.warn("the name " + name + " is taken; waiting until that worker has "
                            + "left, or its session has expired", null);
                }
                while (!members.hasChanged.get()) {
                    awaitNews(Long.MAX_VALUE);
                }
            }
        }
    }

    /** Throws if the worker is no member any more. */
    private void awaitNews(long untilMs) throws InterruptedException {
        if (news.tryAcquire(untilMs - Deadline.nowMs(), TimeUnit.MILLISECONDS)) {
            news.drainPermits();
        }
        refuseIfClosing();
        for (Follower follower : followers) {
            if (follower.failure != null) {
                throw follower.failure.here();
            }
        }
        if (!numberLock.isHeld()) {
            throw refusal(ErrorCode.LOCK_LOST,
                    "the lock of its file \"shards\" is lost: " + numberLock.handle.whyLost());
        }
        gate.advance();
    }

    /** Works on the assigned shards. It returns only if the worker should step aside. */
    private void follow(Follower number, Follower members, Shards.Work work)
            throws InterruptedException {
        Assignment assignment = new Assignment(group.count);
        for (int k = 0; k < group.count; k++) {
            String path = group.path + "/shard-" + k;
            slots.add(new ShardSlot(group, k, () -> requestFor(path).start(), news::release));
        }
        long listAtMs = Deadline.nowMs() + QUIET_MS;
        int memberCount = 0;
        while (true) {
            boolean readsNumber = number.hasChanged.getAndSet(false);
            try {
                if (readsNumber) {
                    checkNumber();
                }
                if (Deadline.nowMs() >= listAtMs) {
                    members.hasChanged.set(false);
                    listAtMs = Long.MAX_VALUE;
                    List<String> names = listMembers();
                    List<String> chosen = assignment.compute(names);
                    memberCount = names.size();
                    for (int k = 0; k < group.count; k++) {
                        slots.get(k).isWanted = chosen.get(k).equals(name);
                    }
                }
            } catch (ChubbyException e) {
                // The work goes on while the cell is slow, for as long as the lease runs.
                e.unless(ErrorCode.UNAVAILABLE);
                number.hasChanged.compareAndSet(false, readsNumber);
                listAtMs = Deadline.nowMs();
            }
            if (members.hasChanged.get()) {
                listAtMs = Math.min(listAtMs, Deadline.nowMs() + 2L * (QUIET_MS + memberCount));
            }
            long wakeMs = listAtMs;
            for (ShardSlot slot : slots) {
                wakeMs = Math.min(wakeMs, slot.advance(work));
            }
            if (health.review(session, slots)) {
                return;
            }
            awaitNews(wakeMs);
        }
    }

    /** Stays out of the group until the backoff has passed, or the group has no members. */
    private void standAside(Follower members, long backoffMs) throws InterruptedException {
        group.warn("the work keeps failing on most shards; stepping aside for " + backoffMs / 1000
                + " s", null);
        giveUpShards();
        long endMs = Deadline.nowMs() + backoffMs;
        long listAtMs = Deadline.nowMs();
        while (Deadline.nowMs() < endMs) {
            if (Deadline.nowMs() >= listAtMs && members.hasChanged.getAndSet(false)) {
                long count = Nodes.list(session, membersPath, cell.callDeadline()).stream()
                        .filter(entry -> entry.getStat().getEphemeral()).count();
                if (count == 0) {
                    return;
                }
                listAtMs = Deadline.nowMs() + 2 * (QUIET_MS + count);
            }
            awaitNews(members.hasChanged.get() ? Math.min(listAtMs, endMs) : endMs);
        }
    }

    private Acquisition requestFor(String path) {
        Acquisition acquisition = new Acquisition(cell, path, options);
        acquisition.onlySession = session;
        // If the lock of the number was revoked, the group may have another number by now.
        acquisition.guard = numberLock.handle.grant.getSequencer();
        // Two workers may wait for each other's shards, and that is no deadlock.
        acquisition.acquire.setProbe(true);
        acquisition.open.setRead(true);
        return acquisition;
    }

    private List<String> listMembers() throws InterruptedException {
        List<Wire.DirEntry> files = Nodes.list(session, membersPath, cell.callDeadline()).stream()
                .filter(entry -> entry.getStat().getEphemeral())
                .sorted(Comparator.comparingLong(entry -> entry.getStat().getInstance())).toList();
        int position = files.stream().map(entry -> entry.getStat().getInstance()).toList()
                .indexOf(ownFile.instance);
        if (position < 0) {
            throw refusal(ErrorCode.NODE_DELETED, "this worker's file in \"members\" was removed");
        }
        if (position >= MAX_WORKERS) {
            isRefused = true;
            throw refusal(ErrorCode.RESOURCE_EXHAUSTED, "the group has " + MAX_WORKERS
                    + " workers, which is the limit: stop one of them, or make a second group");
        }
        return files.stream().limit(MAX_WORKERS).map(Wire.DirEntry::getName).toList();
    }

    /** The file goes first, so that the others ask for the shards while the work stops. */
    private void giveUpShards() {
        cell.run(() -> {
            Handle file = ownFile;
            if (file != null) {
                // Closing would not do: a reader that has the file open keeps it alive.
                session.calls.start(Request.multi(Request.op(Wire.MultiOp.Kind.DELETE, "")
                        .setHandle(file.id)), (answer, failure) -> file.close());
                ownFile = null;
            }
        });
        gate.close();
        slots.forEach(ShardSlot::stop);
        slots.forEach(ShardSlot::awaitReturn);
    }

    private void leave() {
        cell.run(() -> followers.forEach(follower -> session.calls.withdraw(follower.call)));
        health.closeMarker();
        giveUpShards();
        if (numberLock != null) {
            numberLock.close();
        }
    }
}
