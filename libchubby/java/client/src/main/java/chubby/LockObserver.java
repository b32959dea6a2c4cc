package chubby;

/** Is told how the waits and holds of locks, semaphores and elections end. */
@FunctionalInterface
public interface LockObserver {
    /**
     * Takes one event. Events arrive in order on a thread of the client, so this does not delay
     * locking. An exception is logged.
     *
     * @param event what has happened
     */
    void observe(LockEvent event);
}
