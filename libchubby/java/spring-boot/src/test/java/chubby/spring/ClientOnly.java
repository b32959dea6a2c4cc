package chubby.spring;

import chubby.ChubbyClient;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;

/** An application for spring_test.py that writes one file with the auto-configured client. */
@EnableAutoConfiguration
class ClientOnly {
    public static void main(String[] args) throws InterruptedException {
        try (var context = SpringApplication.run(ClientOnly.class)) {
            context.getBean(ChubbyClient.class).write(args[0], new byte[] {'x'});
        }
    }
}
