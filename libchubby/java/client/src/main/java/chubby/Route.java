package chubby;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Hashtable;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.naming.Context;
import javax.naming.NameNotFoundException;
import javax.naming.NamingException;
import javax.naming.directory.Attribute;
import javax.naming.directory.DirContext;
import javax.naming.directory.InitialDirContext;

/**
 * Where a cell is found, by the rules of chubby-cells(5).
 *
 * @param service the SRV records that name the servers, or null if {@code servers} does
 * @param tls null for plain text
 * @param id empty if any cell of this name will do
 */
record Route(boolean isListed, List<String> servers, String service, Path tls, ByteString id) {
    private static final int MAX_SERVERS = 16;
    private static final int DEFAULT_PORT = 7401;
    private static final Pattern ADDRESS = Pattern.compile(
            "unix:/.{1,106}|(?:[\\w.-]{1,253}|\\[[\\p{XDigit}:.]+(?:%[\\w.-]+)?]):(\\d{1,5})");
    /** A server without a port. A bare number is a port that has lost its host. */
    private static final Pattern BARE_HOST = Pattern.compile("\\d*[A-Za-z._-][\\w.-]*|\\[.+]");

    static Route find(Settings settings, String name) {
        Route usual = new Route(false, settings.servers, null, tlsOf(settings.usualTls),
                ByteString.EMPTY);
        if (settings.programNamesServers || name.equals("local")
                || name.equals(settings.cellOfServers)) {
            return usual;
        }
        CellTable table = new CellTable(settings);
        Map<String, String> entry = table.entries.getOrDefault(name, Map.of());
        Path tls = tlsOf(settings.programTls != null ? settings.programTls
                : entry.getOrDefault("tls", settings.usualTls));
        ByteString id = ByteString.fromHex(entry.getOrDefault("id", ""));
        if (entry.containsKey("servers")) {
            return new Route(true, parseServers(entry.get("servers")), null, tls, id);
        }
        if (table.domain != null) {
            return new Route(true, List.of(), "_chubby._tcp." + name + "." + table.domain, tls, id);
        }
        if (!entry.isEmpty()) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "the table of cells has no "
                    + "servers for [" + name + "]: add them, or a domain for DNS");
        }
        if (!table.entries.isEmpty() && !settings.hasServers) {
            throw new ChubbyException(ErrorCode.WRONG_CELL,
                    "there is no cell " + name + " in the table of cells: correct the name, or add"
                    + " it");
        }
        return usual;
    }

    private static Path tlsOf(String setting) {
        return setting.equalsIgnoreCase(Settings.NO_TLS) ? null : Path.of(setting);
    }

    private static List<String> split(String text) {
        return Arrays.stream(text.split("[,;\\s\\h]+")).filter(word -> !word.isEmpty()).toList();
    }

    /** Neither a host without a port nor a time of day, such as "10:30", counts as an address. */
    static boolean hasOnlyAddresses(String text) {
        List<String> words = split(text);
        return !words.isEmpty()
                && words.stream().allMatch(word -> isAddress(word) && !word.matches("\\d+:\\d+"));
    }

    static List<String> parseServers(String text) {
        List<String> servers = split(text).stream().map(Route::withPort).distinct().toList();
        if (servers.isEmpty() || servers.size() > MAX_SERVERS
                || !servers.stream().allMatch(Route::isAddress)) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, "servers: \""
                    + Names.cut(text, 300) + "\": want 1 to 16 of host:port or unix:/path, with "
                    + "commas between them");
        }
        return servers;
    }

    private static String withPort(String server) {
        return BARE_HOST.matcher(server).matches() ? server + ":" + DEFAULT_PORT : server;
    }

    static String hostOf(String address) {
        return address.substring(0, address.lastIndexOf(':'));
    }

    static boolean isAddress(String text) {
        Matcher address = ADDRESS.matcher(text);
        if (!address.matches()) {
            return false;
        }
        int port = address.group(1) == null ? 1 : Integer.parseInt(address.group(1));
        return port >= 1 && port <= 65535;
    }

    /** Returns this route with its servers. That may ask DNS. */
    Route resolved() {
        if (service == null) {
            return this;
        }
        List<String> found = new ArrayList<>();
        try {
            DirContext dns = new InitialDirContext(new Hashtable<>(Map.of(
                    Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.dns.DnsContextFactory",
                    "com.sun.jndi.dns.timeout.retries", "2")));
            try {
                Attribute records = dns.getAttributes(service, new String[] {"SRV"}).get("SRV");
                if (records == null) {
                    throw new NameNotFoundException();
                }
                for (Object record : Collections.list(records.getAll())) {
                    String[] fields = record.toString().split(" ");
                    found.add(fields[3].replaceFirst("\\.$", "") + ":" + fields[2]);
                }
            } finally {
                dns.close();
            }
        } catch (NameNotFoundException e) {
            throw new ChubbyException(ErrorCode.WRONG_CELL, "DNS has no SRV record " + service
                    + ": correct the name of the cell, or add its servers to the table of cells");
        } catch (NamingException e) {
            throw new ChubbyException(ErrorCode.UNAVAILABLE, "DNS gave no answer for " + service
                    + ": try again, or add the servers to the table of cells", e);
        }
        return new Route(true, parseServers(String.join(",", found)), null, tls, id);
    }
}
