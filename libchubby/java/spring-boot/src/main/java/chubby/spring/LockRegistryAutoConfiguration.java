package chubby.spring;

import chubby.ChubbyClient;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Bean;
import org.springframework.integration.support.locks.LockRegistry;

/** Provides a lock registry if the application uses Spring Integration and does not define one. */
@AutoConfiguration(after = ChubbyAutoConfiguration.class)
@ConditionalOnClass(LockRegistry.class)
@ConditionalOnBean(ChubbyProperties.class)
@ConditionalOnSingleCandidate(ChubbyClient.class)
public final class LockRegistryAutoConfiguration {
    LockRegistryAutoConfiguration() {
    }

    @Bean
    @ConditionalOnMissingBean(LockRegistry.class)
    ChubbyLockRegistry chubbyLockRegistry(ChubbyClient client, ChubbyProperties properties) {
        return new ChubbyLockRegistry(client, properties.lockRegistry().directory(),
                properties.lockRegistry().options());
    }
}
