package chubby.spring;

import chubby.ChubbyClient;
import chubby.ChubbyException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.annotation.ImportBeanDefinitionRegistrar;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.util.ClassUtils;

/**
 * Creates the health indicator. Spring Boot 4 moved the health API to another package, so it is
 * called by reflection, which lets one jar serve both versions. It is a factory bean, because
 * ahead-of-time processing does not support instance suppliers.
 */
final class ChubbyHealth<T> implements FactoryBean<T> {
    private static final String BEAN = "chubbyHealthIndicator";
    private static final ClassLoader LOADER = ChubbyHealth.class.getClassLoader();
    /** The HealthIndicator interface, or null if the application does not use Actuator. */
    private static final Class<?> INDICATOR = Stream.of(
                    "org.springframework.boot.health.contributor.HealthIndicator",
                    "org.springframework.boot.actuate.health.HealthIndicator")
            .filter(name -> ClassUtils.isPresent(name, LOADER)).findFirst()
            .map(name -> ClassUtils.resolveClassName(name, LOADER)).orElse(null);

    private final BeanFactory beans;

    /** Registers the bean, whose type is known only at run time. */
    record Registrar(Environment settings) implements ImportBeanDefinitionRegistrar {
        @Override
        public void registerBeanDefinitions(AnnotationMetadata importer,
                BeanDefinitionRegistry registry) {
            boolean isEnabled = isEnabled("chubby", isEnabled("defaults", true));
            if (INDICATOR != null && isEnabled && !registry.containsBeanDefinition(BEAN)) {
                registry.registerBeanDefinition(BEAN, new RootBeanDefinition(ChubbyHealth.class));
            }
        }

        private boolean isEnabled(String name, boolean byDefault) {
            return settings.getProperty("management.health." + name + ".enabled", Boolean.class,
                    byDefault);
        }
    }

    /** Spring may call this early to learn the type, so it must not look up other beans. */
    ChubbyHealth(BeanFactory beans) {
        this.beans = beans;
    }

    @Override
    public Class<?> getObjectType() {
        return INDICATOR;
    }

    @Override
    @SuppressWarnings("unchecked")
    public T getObject() {
        Class<?>[] types = {INDICATOR};
        return (T) Proxy.newProxyInstance(LOADER, types, (proxy, method, args) ->
                method.isDefault() ? InvocationHandler.invokeDefault(proxy, method, args)
                        : switch (method.getName()) {
                            case "health" -> health();
                            case "equals" -> proxy == args[0];
                            default -> method.invoke(this, args);
                        });
    }

    private Object health() throws ReflectiveOperationException {
        ChubbyClient client = beans.getBean(ChubbyClient.class);
        Map<String, String> details = new TreeMap<>();
        try {
            client.ping(beans.getBean(ChubbyProperties.class).health().timeout());
        } catch (ChubbyException e) {
            details.put("error", e.code() + ": " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            details.put("error", "the health check was interrupted");
        }
        details.put("connection", client.connectionState().name());

        Class<?> health = INDICATOR.getMethod("health").getReturnType();
        Object result = health.getMethod(details.containsKey("error") ? "down" : "up").invoke(null);
        result.getClass().getMethod("withDetails", Map.class).invoke(result, details);
        return result.getClass().getMethod("build").invoke(result);
    }
}
