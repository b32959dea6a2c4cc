package shop;

import chubby.spring.ChubbyLockRegistry;
import java.time.Duration;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.stereotype.Component;
import org.springframework.util.Assert;

/** Has the registry injected by its generic type, and uses the methods of DistributedLock. */
@Component
class Typed {
    Typed(RenewableLockRegistry<DistributedLock> locks, ChubbyLockRegistry same)
            throws InterruptedException {
        Duration ttl = Duration.ofMinutes(1);
        DistributedLock lock = locks.obtain("typed");
        lock.lock(ttl);
        Assert.state(lock.tryLock(Duration.ZERO, ttl), "the lock must be reentrant");
        locks.renewLock("typed", ttl);
        lock.unlock();
        lock.unlock();
        String result = same.executeLocked("typed", () -> "DistributedLock works");
        System.out.println(result);
    }
}
