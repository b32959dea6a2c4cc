/** Spring Boot auto-configuration, a health indicator, and Spring Integration's lock registry. */
package chubby.spring;
