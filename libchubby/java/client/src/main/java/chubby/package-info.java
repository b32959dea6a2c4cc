/**
 * A client of the chubby lock service: fenced locks, elections, shards and small files. Begin with
 * {@link chubby.ChubbyClient}.
 */
package chubby;
