package chubby;

import com.google.protobuf.ByteString;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A client's settings: those of the program, then the environment, then chubby.conf. */
final class Settings {
    static final String NO_TLS = "none";

    private static final String DEV_SERVERS =
            "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403,127.0.0.1:7404,127.0.0.1:7405";
    private static final Pattern TIME_PART =
            Pattern.compile("\\G\\h*(\\d{1,9}(?:\\.\\d+)?)\\h*(ms|min|[smhd]|$)");
    private static final Map<String, Integer> UNITS_MS = Map.of("ms", 1, "", 1000, "s", 1000,
            "m", 60_000, "min", 60_000, "h", 3_600_000, "d", 86_400_000);

    final Map<String, String> environment;
    final String cell;
    /** The servers for a cell that the table does not list. */
    final List<String> servers;
    final boolean programNamesServers;
    final boolean hasServers;
    /** The name of the cell that was given together with the servers, or null. */
    final String cellOfServers;
    final String programTls;
    final String usualTls;
    final Duration lease;
    final Duration connectTimeout;
    final Duration callTimeout;
    final String command;
    /** Null if there is none. */
    final LockObserver observer;

    Settings(ChubbyClient.Builder given, Map<String, String> environment) {
        this.environment = environment;
        Map<String, String> variables = new HashMap<>();
        for (String name : List.of("servers", "cell", "tls", "timeout")) {
            variables.put(name, environment.get("CHUBBY_" + name.toUpperCase(Locale.ROOT)));
        }
        List<Map<String, String>> sources = new ArrayList<>(List.of(given.texts, variables));
        files("chubby.conf").stream().filter(file -> !Ini.isSpecial(file))
                .forEach(file -> sources.add(read(file)));

        String list = first(sources, "servers", null);
        hasServers = list != null;
        servers = Route.parseServers(hasServers ? list : DEV_SERVERS);
        programNamesServers = given.texts.containsKey("servers");
        cellOfServers = first(sources.stream()
                .dropWhile(source -> first(List.of(source), "servers", null) == null).toList(),
                "cell", null);
        cell = first(sources, "cell", "local");
        if (!Names.CELL.matcher(cell).matches()) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "\"" + cell
                    + "\" is no name of a cell: want 1 to 63 of a-z, 0-9, \"-\", \".\" and \"_\"");
        }
        programTls = given.texts.get("tls");
        usualTls = first(sources, "tls", NO_TLS);
        String timeout = first(sources, "timeout", null);
        connectTimeout = given.connectTimeout != null ? given.connectTimeout
                : parseTime(timeout != null ? timeout : "10s");
        callTimeout = given.callTimeout != null ? given.callTimeout
                : parseTime(timeout != null ? timeout : "45s");
        lease = given.lease;
        command = given.command;
        observer = given.observer;
    }

    private static String first(List<Map<String, String>> sources, String name, String otherwise) {
        return sources.stream().map(source -> source.get(name))
                .filter(value -> value != null && !value.isEmpty()).findFirst().orElse(otherwise);
    }

    /** Returns the session of the `chubby lock` that runs this process in this cell, or 0. */
    long enclosingSession(ByteString cellId) {
        Matcher found = Pattern.compile("(?:^|,)" + HexFormat.of().formatHex(cellId.toByteArray())
                + ":(\\d{1,19})(?:,|$)").matcher(environment.getOrDefault("CHUBBY_WITHIN", ""));
        return found.find() ? Long.parseUnsignedLong(found.group(1)) : 0;
    }

    /**
     * Returns the number that ties a session file to its session, even if a rollback of the cell
     * repeats the session's ID. Returns 0 if sessions have no files.
     */
    long newNonce() {
        if (environment.getOrDefault("CHUBBY_SESSION_DIR", "").isEmpty()
                || !"Linux".equals(System.getProperty("os.name"))) {
            return 0;
        }
        return new SecureRandom().nextLong() | 1;
    }

    /** Returns the path of a session's file, or null if sessions have no files. */
    String sessionFile(ByteString cellId, long nonce, long session) {
        String directory = environment.getOrDefault("CHUBBY_SESSION_DIR", "");
        if (nonce == 0 || cellId.isEmpty()) {
            return null;
        }
        return directory + "/" + HexFormat.of().formatHex(cellId.toByteArray()) + "-"
                + HexFormat.of().toHexDigits(nonce) + "-" + Long.toUnsignedString(session);
    }

    /** Returns the user's file with this name and the machine's, if they exist. */
    List<Path> files(String name) {
        String own = environment.getOrDefault("XDG_CONFIG_HOME", "");
        if (own.isEmpty()) {
            own = environment.getOrDefault("HOME", System.getProperty("user.home")) + "/.config";
        }
        return Stream.of(Path.of(own, name), Path.of("/etc/chubby", name))
                .filter(Files::exists).toList();
    }

    private static Map<String, String> read(Path file) {
        Map<String, String> values = new HashMap<>();
        for (Ini.Setting setting : Ini.read(file, "chubby")) {
            switch (setting.name()) {
                case "servers" -> values.merge("servers", setting.value(), (a, b) -> a + "," + b);
                case "cell", "tls", "timeout" -> values.put(setting.name(), setting.value());
                default -> throw setting.wrong("want servers, cell, tls or timeout");
            }
        }
        return values;
    }

    static Duration parseTime(String text) {
        Matcher part = TIME_PART.matcher(text.strip());
        double ms = 0;
        int end = 0;
        while (part.find()) {
            ms += Double.parseDouble(part.group(1)) * UNITS_MS.get(part.group(2));
            end = part.end();
        }
        if (end < text.strip().length() || ms < 1) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "timeout: \"" + text + "\" is no time: want one such as 5s, 250ms or 1h30m");
        }
        return Duration.ofMillis((long) ms);
    }
}
