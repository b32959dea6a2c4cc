package chubby.spring;

import chubby.ChubbyClient;
import chubby.LockObserver;
import java.util.List;
import java.util.concurrent.Executor;
import javax.sql.DataSource;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.ContextClosedEvent;

/** Provides a client unless the application defines one, and orders its shutdown. */
@AutoConfiguration
@ConditionalOnProperty(name = "chubby.enabled", matchIfMissing = true)
@EnableConfigurationProperties(ChubbyProperties.class)
public final class ChubbyAutoConfiguration {
    ChubbyAutoConfiguration() {
    }

    @Bean
    @ConditionalOnMissingBean
    ChubbyClient chubbyClient(ChubbyProperties properties, ObjectProvider<LockObserver> observers) {
        List<LockObserver> all = observers.orderedStream().toList();
        return properties.builder()
                .observer(all.isEmpty() ? null : event -> all.forEach(each -> each.observe(event)))
                .build();
    }

    /**
     * Spring waits for the tasks of its executors before it destroys any bean, and a leader may be
     * such a task. A client that this context will not close may be shared, so it goes on.
     */
    @Bean
    ApplicationListener<ContextClosedEvent> chubbyStopWork(ApplicationContext context,
            ConfigurableListableBeanFactory beans) {
        return event -> {
            for (String name : beans.getBeanNamesForType(ChubbyClient.class, false, false)) {
                if (event.getApplicationContext() == context && beans.containsBeanDefinition(name)
                        && !"".equals(beans.getBeanDefinition(name).getDestroyMethodName())
                        && beans.getSingleton(name) instanceof ChubbyClient client) {
                    client.stopWork();
                }
            }
        };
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
