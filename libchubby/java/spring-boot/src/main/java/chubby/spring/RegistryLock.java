package chubby.spring;

import chubby.ChubbyException;
import chubby.ReentrantFencedLock;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.util.ClassUtils;

/**
 * Gives a lock the interface and the exceptions that users of RedisLockRegistry expect. It is a
 * proxy because that interface is DistributedLock in Spring Integration 7, which version 6 lacks.
 */
record RegistryLock(ReentrantFencedLock lock) implements InvocationHandler {
    private static final ClassLoader LOADER = RegistryLock.class.getClassLoader();
    private static final String DISTRIBUTED =
            "org.springframework.integration.support.locks.DistributedLock";
    private static final Class<?>[] INTERFACES = {ClassUtils.isPresent(DISTRIBUTED, LOADER)
            ? ClassUtils.resolveClassName(DISTRIBUTED, LOADER) : Lock.class};

    static Lock of(ReentrantFencedLock lock) {
        return (Lock) Proxy.newProxyInstance(LOADER, INTERFACES, new RegistryLock(lock));
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
        try {
            return method.isDefault() ? InvocationHandler.invokeDefault(proxy, method, args)
                    : forward(method, args);
        } catch (IllegalMonitorStateException e) {
            throw new IllegalStateException(e.getMessage(), e);
        } catch (ChubbyException e) {
            if (method.getName().equals("unlock")) {
                throw new ConcurrentModificationException(e.getMessage(), e);
            }
            throw new CannotAcquireLockException("cannot lock " + lock + ": " + e.getMessage(), e);
        }
    }

    private Object forward(Method method, Object[] args) throws Throwable {
        String name = method.getName();
        if (name.equals("equals")) {
            return args[0] instanceof Proxy && equals(Proxy.getInvocationHandler(args[0]));
        }
        // DistributedLock adds a time to live to two methods. The session's lease replaces it.
        if (name.equals("lock")) {
            lock.lock();
            return null;
        }
        if (name.equals("tryLock") && args != null && args[0] instanceof Duration wait) {
            return lock.tryLock(TimeUnit.NANOSECONDS.convert(wait), TimeUnit.NANOSECONDS);
        }
        try {
            return method.invoke(lock, args);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
