package chubby.spring;

import chubby.ChubbyClient;
import java.util.concurrent.Executor;
import javax.sql.DataSource;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;

/** Provides a client unless the application defines one, and orders its shutdown. */
@AutoConfiguration
@ConditionalOnProperty(name = "chubby.enabled", matchIfMissing = true)
@EnableConfigurationProperties(ChubbyProperties.class)
public final class ChubbyAutoConfiguration {
    ChubbyAutoConfiguration() {
    }

    @Bean
    @ConditionalOnMissingBean
    ChubbyClient chubbyClient(ChubbyProperties properties) {
        return properties.builder().build();
    }

    /**
     * Declares two dependencies that Spring cannot see: the last tasks of an executor may need
     * locks, and the lock holders that a closing client waits for may need their database.
     */
    @Bean
    SmartInitializingSingleton chubbyShutdownOrder(ConfigurableListableBeanFactory beans) {
        return () -> {
            for (String client : beans.getBeanNamesForType(ChubbyClient.class, false, false)) {
                for (String executor : beans.getBeanNamesForType(Executor.class, false, false)) {
                    beans.registerDependentBean(client, executor);
                }
                for (String database : beans.getBeanNamesForType(DataSource.class, false, false)) {
                    beans.registerDependentBean(database, client);
                }
            }
        };
    }
}
