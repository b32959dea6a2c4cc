package chubby;

import static chubby.Checks.HANG;
import static chubby.Checks.refused;
import static chubby.Checks.run;
import static chubby.Checks.utf8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.internal.Wire;
import chubby.testing.DevCell;
import com.sun.management.ThreadMXBean;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Settings, the table of cells, and TLS. */
@Timeout(180)
class ConnectTest {
    @TempDir
    static Path sockets;

    @AutoClose
    private static final DevCell BERLIN = DevCell.start("--cell", "berlin");
    @AutoClose
    private static final DevCell TOKYO = DevCell.start("--cell", "tokyo", "--tls");

    @TempDir
    Path home;

    private ChubbyClient.Builder builder(String... variable) {
        ChubbyClient.Builder builder = ChubbyClient.builder().connectTimeout(HANG);
        builder.environment = variable.length == 0 ? Map.of("XDG_CONFIG_HOME", home.toString())
                : Map.of("XDG_CONFIG_HOME", home.toString(), variable[0], variable[1]);
        return builder;
    }

    private static List<String> list(ChubbyClient.Builder builder, String path) throws Exception {
        try (ChubbyClient client = builder.build()) {
            return client.list(path);
        }
    }

    private static Path certificates() {
        return Path.of(TOKYO.client().texts.get("tls"));
    }

    @Test
    void aSilentAddressFailsWithinTheCallersTime() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 9, InetAddress.getByName("127.0.0.1"))) {
            ChubbyClient.Builder builder = builder().servers("127.0.0.1:" + silent.getLocalPort());
            try (ChubbyClient client = builder.connectTimeout(Duration.ofDays(1)).build()) {
                refused(ErrorCode.UNAVAILABLE, "check the addresses",
                        () -> client.tryLock("/ls/local/job", Duration.ofMillis(100)));
            }
            try (ChubbyClient client = builder.connectTimeout(Duration.ofMillis(100)).build()) {
                refused(ErrorCode.UNAVAILABLE, "check", () -> client.lock("/ls/local/job"));
            }
        }
        assertEquals(List.of("a:7401", "[::1]:7401", "10.0.0.1:7401", "b:1"),
                Route.parseServers("a,[::1],10.0.0.1,b:1"));
        for (String bad : List.of("", "7402", "host:0", "host:65536", "http://a:1", "unix:x")) {
            refused(ErrorCode.INVALID_ARGUMENT, "host:port", () -> builder().servers(bad));
        }
    }

    @Test
    void anotherCellIsRefused() throws Exception {
        refused(ErrorCode.WRONG_CELL, "berlin",
                () -> list(BERLIN.client().cell("paris"), "/ls/local"));
        try (DevCell twin = DevCell.start("--cell", "berlin", "--", "--listen-unix",
                sockets + "/twin")) {
            refused(ErrorCode.WRONG_CELL, "different cells", () ->
                    list(builder().servers(BERLIN.servers() + "," + twin.servers()), "/ls/local"));
            list(builder().servers("unix:" + sockets + "/twin"), "/ls/berlin");
        }
    }

    @Test
    void aSocketBesideOtherServersDoesNotChangeThePrincipal() throws Exception {
        try (DevCell cell = DevCell.start("--tls", "--", "--listen-unix", sockets + "/mixed")) {
            String socket = "unix:" + sockets + "/mixed";
            List<String> names = new ArrayList<>();
            for (String servers : List.of(socket, socket + "," + cell.servers(), cell.servers())) {
                ChubbyClient.Builder builder = cell.client().servers(servers).lease(HANG);
                try (ChubbyClient client = builder.connectTimeout(HANG).build()) {
                    client.lock("/ls/local/job");
                    names.add(run(Checks.TOOL, "who", "--json", "--servers", cell.servers(),
                            "--tls", builder.texts.get("tls"), "/ls/local/job")
                            .replaceFirst("(?s).*\"principal\": *\"(.*?)\".*", "$1"));
                }
            }
            assertNotEquals(names.get(2), names.get(0));
            assertEquals(names.get(2), names.get(1));
        }
    }

    @Test
    void thePathChoosesTheCell() throws Exception {
        Files.write(home.resolve("chubby.conf"), ("\ufeff[other]\n?\n[Chubby]\r\n Servers :  # c\n"
                + "  " + BERLIN.servers() + "\ntimeout = '1m 30s'").getBytes(
                        StandardCharsets.UTF_16LE));
        Path table = home.resolve("chubby-cells.conf");
        String entry = "[Tokyo]\nservers = " + TOKYO.servers() + "\ntls = " + certificates() + "\n";
        Files.writeString(table, entry);
        try (ChubbyClient client = builder().build()) {
            client.write("/ls/tokyo/east", utf8(""));
            client.write("/ls/local/west", utf8(""));
            assertTrue(client.read("/ls/berlin/west").isPresent());
            assertFalse(client.read("/ls/berlin/east").isPresent());
            assertTrue(client.checkSequencer(client.lock("/ls/tokyo/job").sequencer()).isPresent());
        }
        assertTrue(list(builder("CHUBBY_CELL", "tokyo"), "/ls/local").contains("east"));
        refused(ErrorCode.WRONG_CELL, "",
                () -> list(builder().servers(BERLIN.servers()), "/ls/tokyo"));
        Files.writeString(table, entry + "id = " + "0".repeat(32));
        refused(ErrorCode.WRONG_CELL, "", () -> list(builder(), "/ls/tokyo"));
        for (String bad : List.of("tls = none", "port = 1", "id = 5", "???", "[tokyo]\nid = 5")) {
            Files.writeString(table, entry + bad);
            refused(ErrorCode.INVALID_ARGUMENT, "chubby-cells.conf, line",
                    () -> list(builder(), "/ls/tokyo"));
        }
    }

    @Test
    void aSemicolonSeparatesOnlyAddresses() throws Exception {
        Files.writeString(home.resolve("chubby.conf"), String.join("\n",
                "servers = unix:/a ; b:1 ;[::1]:2, c:3 ; spare ; x:4",
                "servers = d:1 ; e:1,", " \t\f\u00a0", " ; x:1", "  f:1 ; g:1 # x:1",
                "servers = h:1 ; was x:1", "servers = i:1 ; 10:30", "servers = j:1 ; x",
                "servers = k:1 ;", "servers = ; x:1", "tls = /c ; x:1"));
        Settings settings = new Settings(builder(), builder().environment);
        assertEquals("unix:/a b:1 [::1]:2 c:3 d:1 e:1 f:1 g:1 h:1 i:1 j:1 k:1",
                String.join(" ", settings.servers));
        assertEquals("/c", settings.usualTls);
    }

    @Test
    void serversOfAnotherCellEndNoSession() throws Exception {
        Path table = home.resolve("chubby-cells.conf");
        try (DevCell own = DevCell.start("--cell", "berlin");
                DevCell twin = DevCell.start("--cell", "berlin", "--", "--listen-unix",
                        sockets + "/stranger");
                ChubbyClient client = builder().lease(HANG).build()) {
            String entry = "[berlin]\nservers = " + own.servers();
            Files.writeString(table, entry);
            FencedLock lock = client.lock("/ls/berlin/job");
            Files.writeString(table, entry + "," + twin.servers() + ",unix:" + sockets
                    + "/stranger");
            long pid = Long.parseLong(Files.readString(own.data().resolve("1/pid")).strip());
            ProcessHandle.of(pid).orElseThrow().destroyForcibly(); // It is started again.
            assertTrue(client.read("/ls/berlin/job").isPresent());
            assertTrue(lock.isHeld());
        }
    }

    @Test
    void dnsNamesTheServers() throws Exception {
        Files.writeString(home.resolve("chubby-cells.conf"), "domain = example.test\n");
        try (DatagramSocket dns = new DatagramSocket(0, InetAddress.getByName("127.0.0.1"))) {
            FutureTask<String> question = new FutureTask<>(() -> answerOnce(dns));
            new Thread(question).start();
            System.setProperty("java.naming.provider.url", "dns://127.0.0.1:" + dns.getLocalPort());
            try (ChubbyClient client = builder().lease(HANG).build()) {
                FencedLock lock = client.lock("/ls/berlin/dns");
                assertTrue(question.get().contains("\7_chubby\4_tcp\6berlin\7example\4test"));
                // DNS is silent now. The client finds the master while its question is open.
                lock.handle.session.cell.run(() -> {
                    lock.handle.session.dropLink(Wire.Error.getDefaultInstance());
                });
                dns.receive(new DatagramPacket(new byte[512], 512));
                assertTrue(Thread.getAllStackTraces().values().stream().map(Arrays::toString)
                        .noneMatch(stack -> stack.matches(".*Route.resolved.*Session.keep.*")));
                assertTrue(client.checkSequencer(lock.sequencer()).isPresent());
                // An answer ends the question, for which close() would wait.
                answerOnce(dns);
            }
        } finally {
            System.clearProperty("java.naming.provider.url");
        }
    }

    @Test
    void aNewSessionUsesTheLastGoodDnsAnswer() throws Exception {
        Files.writeString(home.resolve("chubby-cells.conf"), "domain = example.test\n");
        try (DatagramSocket dns = new DatagramSocket(0, InetAddress.getByName("127.0.0.1"));
                ChubbyClient client = builder().lease(HANG).build()) {
            new Thread(new FutureTask<>(() -> answerOnce(dns))).start();
            System.setProperty("java.naming.provider.url", "dns://127.0.0.1:" + dns.getLocalPort());
            Session session = client.lock("/ls/berlin/remembered").handle.session;
            new Thread(new FutureTask<>(() -> denyUntilClosed(dns))).start();
            session.cell.run(() -> {
                session.end(new ChubbyException(ErrorCode.SESSION_EXPIRED, "ended by the test"));
            });
            assertTrue(client.read("/ls/berlin/remembered").isPresent());
        } finally {
            System.clearProperty("java.naming.provider.url");
        }
    }

    /** Answers every question with NXDOMAIN. */
    private static Void denyUntilClosed(DatagramSocket dns) throws IOException {
        while (true) {
            DatagramPacket packet = new DatagramPacket(new byte[512], 512);
            dns.receive(packet);
            ByteBuffer.wrap(packet.getData()).putShort(2, (short) 0x8583);
            dns.send(packet);
        }
    }

    private static String answerOnce(DatagramSocket dns) throws IOException {
        DatagramPacket packet = new DatagramPacket(new byte[512], 512);
        dns.receive(packet);
        String question = new String(packet.getData(), StandardCharsets.ISO_8859_1);
        byte[] target = utf8("\11localhost\0");
        ByteBuffer answer = ByteBuffer.wrap(packet.getData()).putShort(2, (short) 0x8580)
                .putShort(6, (short) 1).position(packet.getLength())
                .put(new byte[] {(byte) 0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 0})
                .putShort((short) (6 + target.length)).putInt(0)
                .putShort((short) Integer.parseInt(BERLIN.servers().split(":")[1])).put(target);
        packet.setLength(answer.position());
        dns.send(packet);
        return question;
    }

    @Test
    void keysAreReadInAllFormsAndAgainForEachConnection() throws Exception {
        String key = home.resolve("tls.key").toString();
        Files.copy(certificates().resolve("ca.crt"), home.resolve("ca.crt"));
        try (ChubbyClient client = TOKYO.client().tls(home).connectTimeout(HANG).build()) {
            refused(ErrorCode.INVALID_ARGUMENT, "tls.crt", () -> client.list("/ls/local"));
            // The cell can only refuse a stranger if the client has read its key.
            run("openssl", "genrsa", "-traditional", "-out", key, "2048");
            run("openssl", "req", "-x509", "-key", key, "-subj", "/CN=stranger", "-out",
                    home + "/tls.crt");
            assertTrue(Files.readString(Path.of(key)).contains("BEGIN RSA PRIVATE KEY"));
            refused(ErrorCode.UNAUTHENTICATED, "certificate", () -> client.list("/ls/local"));
            Path stranger = Files.move(home.resolve("tls.crt"), home.resolve("stranger.crt"));
            Files.copy(certificates().resolve("tls.crt"), home.resolve("tls.crt"));
            run("openssl", "ecparam", "-genkey", "-name", "prime256v1", "-out", key);
            refused(ErrorCode.INVALID_ARGUMENT, "not the key", () -> client.list("/ls/local"));
            run("openssl", "ec", "-in", certificates() + "/tls.key", "-out", key);
            assertTrue(Files.readString(Path.of(key)).contains("BEGIN EC PRIVATE KEY"));
            client.list("/ls/local");
            Files.write(home.resolve("ca.crt"), Files.readAllBytes(stranger));
            refused(ErrorCode.UNAUTHENTICATED, "ca.crt",
                    () -> list(TOKYO.client().tls(home), "/ls/local"));
        }
    }

    @Test
    void aCertificateFileMayContainOtherText() throws Exception {
        String key = Files.readString(certificates().resolve("tls.key"));
        String text = "\uFEFFBag Attributes\n" + Files.readString(certificates().resolve("tls.crt"))
                + key + "# the end\n";
        Files.writeString(home.resolve("tls.crt"), text.replace("\n", "\r\n"));
        Files.writeString(home.resolve("tls.key"), key);
        Files.copy(certificates().resolve("ca.crt"), home.resolve("ca.crt"));
        list(TOKYO.client().tls(home), "/ls/local");
        Files.writeString(home.resolve("tls.crt"), key);
        refused(ErrorCode.INVALID_ARGUMENT, "no certificate",
                () -> list(TOKYO.client().tls(home), "/ls/local"));
    }

    /** Allocation stands in for CPU time: a round trip through a key store takes over 1 MB. */
    @Test
    void preparingAConnectionIsCheap() throws Exception {
        ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        InetSocketAddress target = new InetSocketAddress(InetAddress.getLoopbackAddress(), 1);
        Path tls = certificates();
        EventLoop loop = EventLoop.acquire();
        long least = Long.MAX_VALUE;
        try {
            for (int i = 0; i < 3; i++) {
                long before = threads.getCurrentThreadAllocatedBytes();
                new Connection(loop, "127.0.0.1:1", target, tls).channel.shutdownNow();
                least = Math.min(least, threads.getCurrentThreadAllocatedBytes() - before);
            }
        } finally {
            loop.release();
        }
        assertTrue(least < 700_000, least + " bytes were allocated");
    }

    @Test
    void theClientsHandshakeLimitReplacesNettys() throws Exception {
        EventLoop loop = EventLoop.acquire();
        try (ServerSocket frozen = new ServerSocket(0, 9, InetAddress.getLoopbackAddress())) {
            Connection connection = new Connection(loop, "127.0.0.1:1",
                    frozen.getLocalSocketAddress(), certificates(), 123);
            CompletableFuture<Status> ended = new CompletableFuture<>();
            connection.channel.newCall(Link.SESSIONS, CallOptions.DEFAULT)
                    .start(new ClientCall.Listener<>() {
                        @Override
                        public void onClose(Status status, Metadata trailers) {
                            ended.complete(status);
                        }
                    }, new Metadata());
            String why = ended.get().toString();
            connection.channel.shutdownNow();
            assertTrue(why.contains("timed out after 123ms"), why);
        } finally {
            loop.release();
        }
    }

    @Test
    void theBackoffLeavesMostOfTheLeaseForTheSearch() {
        assertEquals(16_000, Session.patienceMs(2000, 4, 0));
        assertEquals(3000, Session.patienceMs(2000, 4, 12_000));
        assertEquals(2000, Session.patienceMs(2000, 4, 3000));
    }

    @Test
    void timesHaveTheToolsForms() {
        assertEquals(Duration.ofMinutes(90), Settings.parseTime("1h30m"));
        assertEquals(Duration.ofMillis(2500), Settings.parseTime(" 2.5 "));
        refused(ErrorCode.INVALID_ARGUMENT, "5s", () -> Settings.parseTime("soon"));
    }
}
