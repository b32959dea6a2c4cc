package chubby.spring;

import chubby.ChubbyClient;
import chubby.LockOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/**
 * The {@code chubby.*} properties. A client setting that is absent keeps the default of
 * {@link ChubbyClient.Builder}.
 *
 * @param servers Addresses of the cell's replicas, as host:port.
 * @param cell Name of the cell that /ls/local refers to.
 * @param tls Directory with tls.crt, tls.key and ca.crt, or "none" to disable TLS.
 * @param lease How long locks are kept without contact with the cell, from 1s to 60s.
 * @param connectTimeout Longest wait for a cell that has never answered.
 * @param callTimeout Time limit of calls that do not wait for a lock.
 * @param stopTimeout Longest wait at shutdown for threads that still hold locks.
 * @param lockRegistry Settings of the auto-configured lock registry.
 * @param health Settings of the health indicator.
 */
@ConfigurationProperties("chubby")
public record ChubbyProperties(List<String> servers, String cell, String tls, Duration lease,
        Duration connectTimeout, Duration callTimeout, Duration stopTimeout,
        @DefaultValue Registry lockRegistry, @DefaultValue Health health) {

    /**
     * The {@code chubby.lock-registry.*} properties.
     *
     * @param directory Directory that contains the locks.
     * @param lockDelay Extra wait before a crashed holder's lock is granted again, from 0s to 60s.
     */
    public record Registry(@DefaultValue("/ls/local/spring-locks") String directory,
            Duration lockDelay) {
        LockOptions options() {
            return lockDelay == null ? LockOptions.exclusive()
                    : LockOptions.exclusive().withLockDelay(lockDelay);
        }
    }

    /**
     * The {@code chubby.health.*} properties.
     *
     * @param timeout How long a health check waits for the cell's answer.
     */
    public record Health(@DefaultValue("3s") Duration timeout) {
        /**
         * Validates the properties.
         *
         * @param timeout must be positive
         */
        public Health {
            Assert.isTrue(timeout.compareTo(Duration.ZERO) > 0,
                    "chubby.health.timeout must be positive, such as 3s");
        }
    }

    /**
     * Spring also binds variables such as CHUBBY_SERVERS to these properties. Such values are left
     * for the client to read, because an explicit setting would override the table of cells.
     */
    private static Optional<String> explicit(String value, String variable) {
        String inherited = System.getenv().getOrDefault(variable, "").replaceAll(" *, *", ",");
        return Optional.ofNullable(value).filter(v -> !v.isEmpty() && !v.equals(inherited.strip()));
    }

    ChubbyClient.Builder builder() {
        ChubbyClient.Builder builder = ChubbyClient.builder();
        explicit(StringUtils.collectionToCommaDelimitedString(servers), "CHUBBY_SERVERS")
                .ifPresent(builder::servers);
        explicit(cell, "CHUBBY_CELL").ifPresent(builder::cell);
        explicit(tls, "CHUBBY_TLS").ifPresent(directory -> {
            if (directory.equalsIgnoreCase("none")) {
                builder.plainText();
            } else {
                builder.tls(Path.of(directory));
            }
        });
        Optional.ofNullable(lease).ifPresent(builder::lease);
        Optional.ofNullable(connectTimeout).ifPresent(builder::connectTimeout);
        Optional.ofNullable(callTimeout).ifPresent(builder::callTimeout);
        Optional.ofNullable(stopTimeout).ifPresent(builder::stopTimeout);
        return builder;
    }
}
