package chubby.spring;

import chubby.ChubbyClient;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Import;

/** Provides a health indicator if the application uses Actuator. */
@AutoConfiguration(after = ChubbyAutoConfiguration.class)
@ConditionalOnBean(ChubbyProperties.class)
@ConditionalOnSingleCandidate(ChubbyClient.class)
@Import(ChubbyHealth.Registrar.class)
public final class HealthAutoConfiguration {
    HealthAutoConfiguration() {
    }
}
