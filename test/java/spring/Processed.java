package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.health.actuate.endpoint.HealthEndpoint;

/** Prints the health of the cell. */
@SpringBootApplication
public class Processed {
    public static void main(String[] args) {
        try (var context = SpringApplication.run(Processed.class, args)) {
            System.out.println("chubby is " + context.getBean(HealthEndpoint.class)
                    .healthForPath("chubby").getStatus());
        }
    }
}
