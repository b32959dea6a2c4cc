package chubby.spring;

import io.micrometer.core.instrument.binder.MeterBinder;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;

/** Provides the lock metrics if the application uses Micrometer. */
@AutoConfiguration(after = ChubbyAutoConfiguration.class)
@ConditionalOnClass(MeterBinder.class)
@ConditionalOnBean(ChubbyProperties.class)
public final class MetricsAutoConfiguration {
    MetricsAutoConfiguration() {
    }

    @Bean
    ChubbyMetrics chubbyMetrics() {
        return new ChubbyMetrics();
    }
}
