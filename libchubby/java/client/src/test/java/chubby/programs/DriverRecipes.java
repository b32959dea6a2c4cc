package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.FencedLock;
import chubby.FencedSemaphore;
import chubby.Keys;
import chubby.Members;
import chubby.Registration;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;

/** The driver's commands key, register, members and slot. An interrupt ends each of them. */
final class DriverRecipes {
    private DriverRecipes() {
    }

    static void obey(ChubbyClient client, String[] words) {
        String id = words[1];
        try {
            switch (words[0]) {
                case "key" -> say(id + " name " + Keys.nodeName(new String(
                        HexFormat.of().parseHex(words[2].substring(1)), StandardCharsets.UTF_8)));
                case "register" -> {
                    Registration registration = words[3].equals("-")
                            ? client.register(words[2], words[4])
                            : client.register(words[2], words[4], words[3]);
                    keep(id, "written", registration::close);
                }
                case "members" -> watch(id, client.watchMembers(words[2]));
                default -> takeSlot(client, words);
            }
        } catch (ChubbyException | InterruptedException e) {
            say(id + " failed " + e.toString().replace('\n', ' '));
        }
    }

    private static void say(String line) {
        System.out.writeBytes((line + "\n").getBytes(StandardCharsets.UTF_8));
        System.out.flush();
    }

    private static void keep(String id, String answer, Runnable close) {
        say(id + " " + answer);
        try {
            new CountDownLatch(1).await();
        } catch (InterruptedException e) {
            close.run();
            say(id + " released");
        }
    }

    private static void watch(String id, Members members) throws InterruptedException {
        for (Map<String, String> list = members.current();; list = members.take()) {
            StringBuilder line = new StringBuilder(id + " members");
            list.forEach((name, value) -> line.append(' ').append(name).append('=').append(value));
            say(line.toString());
        }
    }

    private static void takeSlot(ChubbyClient client, String[] words) throws InterruptedException {
        FencedSemaphore semaphore = client.semaphore(words[2], Integer.parseInt(words[3]),
                Driver.OPTIONS.withOwner(words[1]));
        Optional<FencedLock> slot = words.length > 4 ? semaphore.tryAcquire(Duration.ZERO)
                : Optional.of(semaphore.acquire());
        slot.ifPresentOrElse(lock -> keep(words[1], "granted " + lock.token(), lock::close),
                () -> say(words[1] + " busy"));
    }
}
