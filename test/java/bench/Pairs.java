import chubby.ChubbyClient;
import java.util.Scanner;
import java.util.StringJoiner;

/**
 * For each number on its input, takes and releases a lock so many times, and prints a line with the
 * nanoseconds of each pair.
 *
 * <p>usage: Pairs SERVERS
 */
class Pairs {
    public static void main(String[] words) throws Exception {
        try (ChubbyClient client = ChubbyClient.builder().servers(words[0]).build()) {
            for (Scanner input = new Scanner(System.in); input.hasNextInt(); ) {
                StringJoiner line = new StringJoiner(" ");
                for (int left = input.nextInt(); left > 0; left--) {
                    long beganNs = System.nanoTime();
                    client.lock("/ls/local/java").close();
                    line.add(Long.toString(System.nanoTime() - beganNs));
                }
                System.out.println(line);
            }
        }
    }
}
