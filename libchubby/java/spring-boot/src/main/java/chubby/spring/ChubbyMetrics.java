package chubby.spring;

import chubby.LockEvent;
import chubby.LockObserver;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** Records the waits and holds of a client in Micrometer. docs/spring.md lists the meters. */
public final class ChubbyMetrics implements LockObserver, MeterBinder {
    /** Each value of a tag is a time series, so their number is limited. */
    private static final int DIRECTORIES_MAX = 100;

    private final Set<MeterRegistry> registries = ConcurrentHashMap.newKeySet();
    private final Set<String> directories = ConcurrentHashMap.newKeySet();
    private final AtomicLong held = new AtomicLong();

    /** Makes an observer that records nothing until it is bound to a registry. */
    public ChubbyMetrics() {
    }

    @Override
    public void bindTo(MeterRegistry registry) {
        Gauge.builder("chubby.lock.held", held, AtomicLong::get).register(registry);
        registry.counter("chubby.lock.lost");
        registries.add(registry);
    }

    @Override
    public void observe(LockEvent event) {
        LockEvent.Kind kind = event.kind();
        boolean isWait = kind == LockEvent.Kind.ACQUIRED || kind == LockEvent.Kind.NOT_ACQUIRED;
        held.addAndGet(kind == LockEvent.Kind.ACQUIRED ? 1 : isWait ? 0 : -1);
        for (MeterRegistry registry : registries) {
            registry.timer(isWait ? "chubby.lock.wait" : "chubby.lock.hold",
                    "directory", directoryOf(event.path()),
                    "outcome", kind.name().toLowerCase(Locale.ROOT)).record(event.duration());
            if (kind == LockEvent.Kind.LOST) {
                registry.counter("chubby.lock.lost").increment();
            }
        }
    }

    private String directoryOf(String path) {
        String directory = path.substring(0, path.lastIndexOf('/'));
        if (directories.size() < DIRECTORIES_MAX) {
            directories.add(directory);
        }
        return directories.contains(directory) ? directory : "other";
    }
}
