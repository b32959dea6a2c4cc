package chubby.spring;

import static chubby.spring.Support.CELL;
import static chubby.spring.Support.spawn;
import static chubby.spring.Support.waitFor;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chubby.ChubbyClient;
import chubby.ConnectionState;
import chubby.Election;
import io.micrometer.core.instrument.MeterRegistry;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.BeansException;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.health.actuate.endpoint.HealthEndpoint;
import org.springframework.boot.health.actuate.endpoint.IndicatedHealthDescriptor;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.boot.health.contributor.Status;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** Applications get the right beans, report the cell's health, and shut down in a safe order. */
@Timeout(180)
class AutoConfigurationTest {
    @EnableAutoConfiguration
    static class Full {
    }

    @ImportAutoConfiguration({ChubbyAutoConfiguration.class, HealthAutoConfiguration.class,
            LockRegistryAutoConfiguration.class})
    static class Minimal {
    }

    /** By default, Spring would destroy these beans from last to first, which is unsafe. */
    static class OwnBeans extends Minimal {
        final ChubbyClient own = Support.connect();
        final Map<Class<?>, ConnectionState> stateAtDestruction = new ConcurrentHashMap<>();

        private <T> T recording(Class<T> type) {
            return type.cast(Proxy.newProxyInstance(getClass().getClassLoader(),
                    new Class<?>[] {type, DisposableBean.class},
                    (proxy, method, args) -> method.getName().equals("destroy")
                            ? stateAtDestruction.put(type, own.connectionState())
                            : method.invoke(this, args)));
        }

        @Bean
        Executor executor() {
            return recording(Executor.class);
        }

        @Bean
        ChubbyClient client() {
            return own;
        }

        @Bean
        DataSource database() {
            return recording(DataSource.class);
        }

        @Bean
        LockRegistry<Lock> registry() {
            return new DefaultLockRegistry();
        }
    }

    private static ConfigurableApplicationContext start(Class<?> source, String... properties) {
        return new SpringApplicationBuilder(source).properties("spring.main.banner-mode=off",
                "logging.level.root=off", "chubby.servers=" + CELL.servers(), "chubby.tls=none",
                "chubby.lease=60s", "chubby.connect-timeout=60s", "chubby.health.timeout=60s",
                "chubby.stop-timeout=120s").properties(properties).run();
    }

    private static IndicatedHealthDescriptor health(ConfigurableApplicationContext context) {
        return (IndicatedHealthDescriptor) context.getBean(HealthEndpoint.class)
                .healthForPath("chubby");
    }

    @Test
    void aReachableCellIsUp() {
        try (var context = start(Full.class)) {
            assertEquals(Status.UP, health(context).getStatus());
            assertEquals("CONNECTED", health(context).getDetails().get("connection"));
        }
    }

    @Test
    void anAspectCanProxyTheIndicator() {
        try (var context = start(Full.class)) {
            var proxies = new ProxyFactory(context.getBean("chubbyHealthIndicator"));
            proxies.setProxyTargetClass(true);
            assertEquals(Status.UP, ((HealthIndicator) proxies.getProxy()).health().getStatus());
        }
    }

    @Test
    void aSilentCellIsDownAndItsLocksDoNotLookTaken() throws Exception {
        try (var silent = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
             var context = start(Full.class, "chubby.servers=127.0.0.1:" + silent.getLocalPort(),
                     "chubby.health.timeout=50ms", "chubby.call-timeout=50ms")) {
            assertEquals(Status.DOWN, health(context).getStatus());
            assertTrue(health(context).getDetails().get("error").toString()
                    .startsWith("UNAVAILABLE"));
            assertThrows(CannotAcquireLockException.class,
                    context.getBean(LockRegistry.class).obtain("a")::tryLock);
        }
    }

    @Test
    void waitsAndHoldsAreMeasured() throws Exception {
        try (var context = start(Full.class)) {
            MeterRegistry meters = context.getBean(MeterRegistry.class);
            ChubbyClient client = context.getBean(ChubbyClient.class);
            client.lock("/ls/local/measured/a").close();
            client.lock("/ls/local/measured/b");
            client.lock("/ls/local/measured/c");
            Support.tool("revoke", "--yes", "/ls/local/measured/b");
            waitFor(() -> meters.counter("chubby.lock.lost").count() == 1);
            assertEquals(1, meters.get("chubby.lock.held").gauge().value());
            assertEquals(3, meters.get("chubby.lock.wait")
                    .tags("directory", "/ls/local/measured", "outcome", "acquired").timer()
                    .count());
            assertEquals(1,
                    meters.get("chubby.lock.hold").tag("outcome", "released").timer().count());
        }
    }

    @Test
    void aLeaderResignsBeforeSpringWaitsForItsExecutor() throws Exception {
        var context = start(Full.class, "spring.lifecycle.timeout-per-shutdown-phase=1h");
        Election election = context.getBean(ChubbyClient.class).election("/ls/local/leader");
        Future<?> leader = context.getBean("taskScheduler", ThreadPoolTaskScheduler.class)
                .submit(() -> {
                    election.lead("me", term -> term.pause(Duration.ofHours(1)));
                    return null;
                });
        waitFor(() -> election.leader().isPresent());
        try (var child = new AnnotationConfigApplicationContext()) {
            child.setParent(context);
            child.refresh();
        }
        assertTrue(election.leader().isPresent());
        context.close();
        leader.get();
    }

    @Test
    void beansCanBeDisabled() {
        Map.of("chubby.enabled", "chubbyClient",
                "management.health.chubby.enabled", "chubbyHealthIndicator",
                "management.health.defaults.enabled", "chubbyHealthIndicator")
                .forEach((property, bean) -> {
                    try (var context = start(Minimal.class, property + "=false")) {
                        assertFalse(context.containsBean(bean), property);
                    }
                });
    }

    @Test
    void invalidPropertiesPreventStartup() {
        Map.of("lease=2m", "1 to 60", "cell=A B", "A B", "health.timeout=0", "positive",
                "lock-registry.directory=orders", "/ls/local/orders",
                "lock-registry.lock-delay=2m", "0 to 60").forEach((property, hint) -> {
                    String message = assertThrows(BeansException.class,
                            () -> start(Minimal.class, "chubby." + property))
                            .getMostSpecificCause().getMessage();
                    assertTrue(message.contains(hint), message);
                });
    }

    @Test
    void ownBeansAreUsedAndDestroyedInOrder() {
        OwnBeans beans;
        try (var context = start(OwnBeans.class)) {
            beans = context.getBean(OwnBeans.class);
            assertSame(beans.own, context.getBean(ChubbyClient.class));
            assertInstanceOf(DefaultLockRegistry.class, context.getBean(LockRegistry.class));
        }
        assertEquals(Map.of(Executor.class, ConnectionState.IDLE,
                DataSource.class, ConnectionState.CLOSED), beans.stateAtDestruction);
    }

    @Test
    void shutdownRefusesNewWorkAndWaitsForHolders() throws Exception {
        String path = "/ls/local/spring-locks/job";
        var context = start(Minimal.class);
        ChubbyLockRegistry locks = context.getBean(ChubbyLockRegistry.class);
        Lock lock = locks.obtain("job");
        lock.lock();
        Future<?> waiter = spawn(() -> {
            waitFor(lock::tryLock);
            return null;
        });
        Future<?> closing = spawn(() -> {
            context.close();
            return null;
        });
        assertInstanceOf(CannotAcquireLockException.class,
                assertThrows(ExecutionException.class, waiter::get).getCause());
        try (ChubbyClient other = Support.connect()) {
            assertTrue(other.tryLock(path).isEmpty());
            assertFalse(closing.isDone());
            lock.unlock();
            closing.get();
            waitFor(() -> other.read(path).isEmpty());
        }
    }
}
