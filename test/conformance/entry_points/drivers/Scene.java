import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.ErrorCode;
import chubby.FencedLock;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import net.javacrumbs.shedlock.core.SimpleLock;

/** The state of one trial, which has its own thread. README.md has the protocol. */
final class Scene {
    /** The arguments are in their order. */
    record Command(String verb, Map<String, String> arguments) {
        boolean has(String name) {
            return arguments.containsKey(name);
        }

        String text(String name) {
            return arguments.get(name);
        }

        long number(String name) {
            return Long.parseLong(text(name));
        }

        Duration time(String name) {
            return Duration.ofMillis(number(name));
        }

        String path() {
            return text("path");
        }

        String target() {
            return text("target");
        }

        byte[] data() {
            return text("data").getBytes(StandardCharsets.UTF_8);
        }
    }

    ChubbyClient client;
    SimpleLock shedLock;
    final List<FencedLock> locks = new ArrayList<>();
    /** These words follow the answer "ok". */
    String details = "";

    private final String name;
    private final BlockingQueue<Command> commands = new LinkedBlockingQueue<>();
    private final Thread thread = new Thread(this::run);
    /** The thread that is in a call, or null. */
    private Thread caller;
    private volatile boolean wasNoticed;

    private Scene(String name) {
        this.name = name;
        thread.start();
    }

    private void say(String answer) {
        System.out.println(name + " " + answer.replace('\n', ' '));
    }

    private synchronized void cancel() {
        if (caller != null) {
            caller.interrupt();
        }
    }

    private synchronized void setCaller(Thread current) {
        caller = current;
        Thread.interrupted();
    }

    /** Interrupts the call that runs the work of a leader or a shard. */
    void stopWork() {
        thread.interrupt();
    }

    /** "close" stays in the queue, so that it ends a hold and then the scene. */
    private Command next() {
        while (true) {
            try {
                Command c = commands.take();
                if (c.verb.equals("close")) {
                    commands.add(c);
                }
                return c;
            } catch (InterruptedException e) {
                continue; // A loss interrupts the work, which still has commands to answer.
            }
        }
    }

    private static String answerOf(Throwable failure) {
        if (failure instanceof NoSuchElementException || failure instanceof TimeoutException) {
            return "busy";
        }
        for (Throwable t = failure; t != null; t = t.getCause()) {
            if (t instanceof ChubbyException e && e.code() == ErrorCode.DEADLOCK) {
                return "deadlock";
            } else if (t instanceof ChubbyException e && e.code() == ErrorCode.LOCK_LOST) {
                return "lost";
            }
        }
        return "failed " + failure;
    }

    private void execute(Command c) {
        String answer;
        setCaller(Thread.currentThread());
        try {
            Rows.ALL.get(c.verb).run(this, c);
            answer = "ok " + details;
        } catch (Exception e) {
            answer = answerOf(e);
        }
        details = "";
        setCaller(null);
        say(answer);
    }

    /** Reports a grant, and runs commands until the hold is to end. */
    void serve(long token, String sequencer, String fence, String more, BooleanSupplier isHeld) {
        setCaller(null);
        say("granted token=" + token + " sequencer=" + sequencer + " fence=" + fence + " " + more);
        for (Command c = next(); !c.verb.equals("return") && !c.verb.equals("close"); c = next()) {
            if (c.verb.equals("held")) {
                say("ok held=" + (isHeld.getAsBoolean() ? 1 : 0) + " noticed="
                        + (wasNoticed ? 1 : 0));
            } else {
                execute(c);
            }
        }
        setCaller(thread);
    }

    void serve(Command c, FencedLock lock, BooleanSupplier isActive) {
        locks.add(lock);
        if (c.has("notice")) {
            lock.whenLost().thenRun(() -> wasNoticed = true);
        }
        serve(lock.token(), lock.sequencer(), lock.fenceName(), "",
                () -> lock.isHeld() || isActive.getAsBoolean());
    }

    FencedLock lock(Command c) {
        return locks.get(c.has("former") ? 0 : locks.size() - 1);
    }

    private void run() {
        for (Command c = next(); !c.verb.equals("close"); c = next()) {
            execute(c);
        }
        client.close();
        say("closed");
    }

    public static void main(String[] arguments) throws IOException {
        Map<String, Scene> scenes = new HashMap<>();
        BufferedReader input =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            Command c = new Command(words[1], new LinkedHashMap<>());
            for (int i = 2; i < words.length; i++) {
                String[] parts = words[i].split("=", 2);
                c.arguments.put(parts[0], parts[1]);
            }
            Scene scene = scenes.computeIfAbsent(words[0], Scene::new);
            if (c.verb.equals("cancel")) {
                scene.cancel();
            } else {
                scene.commands.add(c);
            }
            if (c.verb.equals("close")) {
                scenes.remove(words[0]);
            }
        }
        Runtime.getRuntime().halt(0); // After a failure, a scene may still run.
    }
}
