/**
 * A client of the chubby lock service: fenced locks, semaphores, elections, shards, service
 * discovery and small files. Begin with {@link chubby.ChubbyClient}.
 */
package chubby;
