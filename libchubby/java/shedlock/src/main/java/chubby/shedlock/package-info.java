/** A lock provider for ShedLock, with which Spring programs run a scheduled job once. */
package chubby.shedlock;
