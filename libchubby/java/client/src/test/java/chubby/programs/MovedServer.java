package chubby.programs;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import chubby.LockOptions;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Security;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/**
 * Connects to each name while it moves from a silent address to the cell, and prints the result.
 * The JVM caches addresses forever. This program writes the name "listed" into the hosts file, and
 * is the DNS server for the domain "cell.test", so it needs a network namespace of its own.
 *
 * <p>usage: MovedServer HOSTS_FILE PORT NAME...
 */
final class MovedServer {
    private static volatile byte lastOctet;

    private MovedServer() {
    }

    public static void main(String[] words) throws Exception {
        Security.setProperty("networkaddress.cache.ttl", "-1");
        DatagramSocket dns = new DatagramSocket(53, InetAddress.getByName("127.0.0.1"));
        Thread server = new Thread(new FutureTask<>(() -> serve(dns)));
        server.setDaemon(true);
        server.start();
        for (int i = 2; i < words.length; i++) {
            System.out.println(follow(Path.of(words[0]), words[i], Integer.parseInt(words[1])));
        }
    }

    private static String follow(Path hosts, String name, int port) throws Exception {
        move(hosts, 2);
        // With both of its spellings in the cache, a name of one letter needs a direct query.
        InetAddress.getByName("N1");
        try (ServerSocket old = new ServerSocket(port, 9, InetAddress.getByName("127.0.0.2"));
                ChubbyClient client = ChubbyClient.builder().servers(name + ":" + port)
                        .lease(Duration.ofSeconds(3)).build()) {
            Future<String> result = client.lockAsync("/ls/local/" + name, LockOptions.exclusive())
                    .handle((lock, e) -> e == null ? "ok" : ((ChubbyException) e).code().name());
            Socket silent = old.accept();
            try (silent) {
                move(hosts, 1);
                return result.get();
            }
        }
    }

    private static void move(Path hosts, int octet) throws IOException {
        lastOctet = (byte) octet;
        Files.writeString(hosts, "127.0.0." + octet + " other listed # comment\n");
    }

    private static Void serve(DatagramSocket dns) throws IOException {
        while (true) {
            DatagramPacket packet = new DatagramPacket(new byte[512], 512);
            dns.receive(packet);
            String question = new String(packet.getData(), StandardCharsets.ISO_8859_1);
            boolean exists = question.matches("(?si).*(?<!listed)\4cell\4test\0.*");
            ByteBuffer answer = ByteBuffer.wrap(packet.getData()).position(packet.getLength())
                    .putShort(2, (short) (exists ? 0x8580 : 0x8583));
            if (exists && answer.getShort(packet.getLength() - 4) == 1) {
                answer.putShort(6, (short) 1).put(new byte[] {
                    (byte) 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, lastOctet});
            }
            packet.setLength(answer.position());
            dns.send(packet);
        }
    }
}
