package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.expression.spel.standard.SpelExpressionParser;

/** Prints the health of the cell. An expression works with both versions of Spring Boot. */
@SpringBootApplication
public class Processed {
    public static void main(String[] args) {
        try (var context = SpringApplication.run(Processed.class, args)) {
            System.out.println("chubby is " + new SpelExpressionParser()
                    .parseExpression("healthForPath('chubby').status.code")
                    .getValue(context.getBean("healthEndpoint")));
        }
    }
}
