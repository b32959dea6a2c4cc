package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.Claim;
import chubby.ClaimOptions;
import chubby.ErrorCode;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** The driver's commands claim, extend, release and left. */
final class DriverClaims {
    /** The last claim that was granted with details. */
    private static volatile Claim latest;

    private DriverClaims() {
    }

    static long leftMs() {
        return latest.remaining().toMillis();
    }

    static void obey(ChubbyClient client, String[] words) {
        String answer;
        try {
            answer = words[0].equals("release") ? "released " + client.release(words[2], words[3])
                    : obtain(client, words).map(claim -> granted(claim, words)).orElse("busy");
        } catch (ChubbyException e) {
            answer = e.code() == ErrorCode.LOCK_LOST ? "lost" : "failed " + e;
        } catch (InterruptedException e) {
            answer = "failed " + e;
        }
        System.out.println(words[1] + " " + answer.replace('\n', ' '));
    }

    private static boolean has(String[] words, String option) {
        return List.of(words).subList(6, words.length).contains(option);
    }

    private static Optional<Claim> obtain(ChubbyClient client, String[] words)
            throws InterruptedException {
        Duration ttl = Duration.ofMillis(Long.parseLong(words[4]));
        long number = Long.parseLong(words[5]);
        if (words[0].equals("extend")) {
            return Optional.of(client.extend(words[2], words[3], ttl, number));
        }
        ClaimOptions options = (has(words, "shared") ? ClaimOptions.shared()
                : ClaimOptions.exclusive()).withOwner("driver");
        options = has(words, "ephemeral") ? options.ephemeral() : options;
        options = words[3].equals("-") ? options : options.withId(words[3]);
        return number < 0 ? Optional.of(client.claim(words[2], ttl, options))
                : client.tryClaim(words[2], ttl, Duration.ofMillis(number), options);
    }

    private static String granted(Claim claim, String[] words) {
        if (!has(words, "details")) {
            return "granted " + claim.token();
        }
        latest = claim;
        return "granted " + claim.token() + " " + claim.id() + " "
                + claim.remaining().toMillis() + " " + claim.wasAlreadyHeld() + " "
                + claim.fenceName() + " " + claim.sequencer();
    }
}
