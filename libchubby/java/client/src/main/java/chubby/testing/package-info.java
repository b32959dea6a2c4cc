/** A real cell for the tests of programs that use chubby. */
package chubby.testing;
