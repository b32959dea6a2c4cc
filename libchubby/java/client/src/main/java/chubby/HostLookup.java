package chubby;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Security;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Hashtable;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.naming.Context;
import javax.naming.NameNotFoundException;
import javax.naming.NamingException;
import javax.naming.directory.Attribute;
import javax.naming.directory.DirContext;
import javax.naming.directory.InitialDirContext;

/**
 * Finds the current addresses of a host. The JVM caches them for longer than a lease, and has no
 * way to bypass its cache for one lookup. So the first of these sources that has an answer is used:
 *
 * <ol>
 *   <li>The hosts file.
 *   <li>The JVM's resolver, with a mix of upper and lower case that it has not seen yet. Its cache
 *       is case-sensitive and DNS is not, and all of the system's resolver settings apply.
 *   <li>A direct DNS query, because a name such as {@code n1} soon runs out of spellings.
 *   <li>The JVM's resolver with the name as given, which may answer from its cache.
 * </ol>
 *
 * <p>The first lookup of a name uses only the last source, which is the cheapest. An instance
 * serves one name, and one thread at a time.
 */
final class HostLookup implements Supplier<List<InetAddress>> {
    private static final Pattern LITERAL = Pattern.compile(
            "((25[0-5]|2[0-4]\\d|1?\\d?\\d)(\\.(?!$)|$)){4}|\\[?\\p{XDigit}*:.*");
    /** This bounds what is added to a cache that never expires. */
    private static final int SPELLINGS_MAX = 4096;

    private final String host;
    private int spellings;
    private long spelledMs;
    /** What the JVM last said about the name as given, or null before the first lookup. */
    private List<InetAddress> lastCached;
    /** When that answer last came from the resolver, as far as the cache's lifetime tells. */
    private long cachedMs;
    private boolean hasBypassedCache;

    HostLookup(String host) {
        this.host = host;
    }

    static boolean isLiteral(String host) {
        return LITERAL.matcher(host).matches();
    }

    /** Returns the JVM's answer, which may be out of date, or an empty list. */
    static List<InetAddress> cached(String host) {
        try {
            List<InetAddress> found = new ArrayList<>();
            for (InetAddress named : InetAddress.getAllByName(host)) {
                // The name is dropped because gRPC would reject one with an underscore.
                found.add(named instanceof Inet6Address six && six.getScopeId() != 0
                        ? Inet6Address.getByAddress(null, six.getAddress(), six.getScopeId())
                        : InetAddress.getByAddress(named.getAddress()));
            }
            return found;
        } catch (UnknownHostException e) {
            return List.of();
        }
    }

    /** Returns an empty list if there is no answer. */
    @Override
    public List<InetAddress> get() {
        List<InetAddress> found = lastCached == null ? List.of() : current();
        if (!found.isEmpty()) {
            hasBypassedCache = true;
            return found;
        }
        List<InetAddress> before = lastCached;
        found = cached(host);
        lastCached = found;
        // While DNS fails, the cache repeats an old answer. That must neither replace a newer
        // answer, nor count as a confirmation of its addresses.
        if (found.equals(before)
                && (hasBypassedCache || Deadline.nowMs() - cachedMs <= cacheTimeMs())) {
            return List.of();
        }
        cachedMs = Deadline.nowMs();
        return found;
    }

    private List<InetAddress> current() {
        // With this property, the JVM uses no other source.
        String onlyFile = System.getProperty("jdk.net.hosts.file");
        List<InetAddress> found = parse(lines(onlyFile != null ? onlyFile : "/etc/hosts",
                words -> words.stream().skip(1).anyMatch(host::equalsIgnoreCase))
                .stream().map(words -> words.get(0)));
        if (found.isEmpty() && onlyFile == null) {
            String spelling = unusedSpelling();
            if (spelling != null) {
                found = cached(spelling);
                spellings++;
                spelledMs = Deadline.nowMs();
            }
            found = found.isEmpty() ? queryDns(host) : found;
        }
        return found;
    }

    /** Returns null if the JVM's cache may have all of them. */
    private String unusedSpelling() {
        if (spelling(spellings + 1) == null && Deadline.nowMs() - spelledMs > cacheTimeMs()) {
            spellings = 0;
        }
        return spelling(spellings + 1);
    }

    /** Returns how long the JVM caches an answer, or Long.MAX_VALUE if that may be forever. */
    private static long cacheTimeMs() {
        String seconds = Security.getProperty("networkaddress.cache.ttl");
        seconds = seconds != null ? seconds : System.getProperty("sun.net.inetaddr.ttl",
                System.getProperty("java.security.manager") == null ? "30" : "-1");
        return seconds.matches("\\d{1,9}") ? 1000 * Long.parseLong(seconds) : Long.MAX_VALUE;
    }

    /** Returns null if the name has no spelling with this number. */
    private String spelling(int number) {
        int bits = number;
        char[] spelling = host.toCharArray();
        for (int i = 0; i < spelling.length; i++) {
            if (Character.isLetter(spelling[i])) {
                spelling[i] ^= (char) (bits % 2 * ('a' ^ 'A'));
                bits /= 2;
            }
        }
        return bits == 0 && number < SPELLINGS_MAX ? new String(spelling) : null;
    }

    private static List<InetAddress> queryDns(String host) {
        List<Object> records = new ArrayList<>();
        try {
            DirContext dns = new InitialDirContext(new Hashtable<>(Map.of(
                    Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.dns.DnsContextFactory",
                    Context.PROVIDER_URL, "dns:", "com.sun.jndi.dns.timeout.retries", "1")));
            try {
                for (String name : withSearchDomains(host)) {
                    if (records.isEmpty()) {
                        records.addAll(query(dns, name, "A"));
                        records.addAll(query(dns, name, "AAAA"));
                    }
                }
            } finally {
                dns.close();
            }
        } catch (NamingException e) {
            Threads.LOG.log(System.Logger.Level.DEBUG, "DNS gave no answer for " + host, e);
        }
        return parse(records.stream().map(Object::toString));
    }

    private static List<?> query(DirContext dns, String name, String type) throws NamingException {
        try {
            Attribute records = dns.getAttributes(name, new String[] {type}).get(type);
            return records == null ? List.of() : Collections.list(records.getAll());
        } catch (NameNotFoundException e) {
            return List.of();
        }
    }

    /** Returns the names to try, in the order of the settings "search" and "ndots". */
    private static List<String> withSearchDomains(String host) {
        List<String> names = new ArrayList<>();
        int ndots = 1;
        for (List<String> words : lines("/etc/resolv.conf", words -> words.size() > 1)) {
            if (words.get(0).matches("search|domain")) {
                names.clear();
                words.stream().skip(1).filter(domain -> !domain.equals("."))
                        .forEach(domain -> names.add(host + "." + domain));
            }
            for (String word : words) {
                if (word.matches("ndots:\\d{1,2}")) {
                    ndots = Integer.parseInt(word.substring("ndots:".length()));
                }
            }
        }
        names.add(host.split("\\.").length > ndots ? 0 : names.size(), host);
        return host.endsWith(".") ? List.of(host) : names;
    }

    private static List<InetAddress> parse(Stream<String> literals) {
        boolean prefersSix = Boolean.getBoolean("java.net.preferIPv6Addresses");
        boolean allowsSix = !Boolean.getBoolean("java.net.preferIPv4Stack");
        return literals.filter(HostLookup::isLiteral).flatMap(text -> cached(text).stream())
                .filter(ip -> allowsSix || !(ip instanceof Inet6Address))
                .sorted(Comparator.comparing(ip -> ip instanceof Inet6Address != prefersSix))
                .toList();
    }

    /** Returns the words of the wanted lines of a file, without comments. */
    private static List<List<String>> lines(String file, Predicate<List<String>> isWanted) {
        try (Stream<String> lines = Files.lines(Path.of(file), StandardCharsets.ISO_8859_1)) {
            return lines.map(line -> List.of(line.split("[#;]", 2)[0].strip().split("\\s+")))
                    .filter(isWanted).toList();
        } catch (IOException | UncheckedIOException e) {
            return List.of();
        }
    }
}
