package chubby.shedlock;

import chubby.ChubbyClient;
import java.time.Duration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** A Spring program whose job is due every four seconds. It prints the number of the period. */
@Configuration
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "30s")
class SpringJob {
    static class Job {
        @Scheduled(cron = "*/4 * * * * *")
        @SchedulerLock(name = "report", lockAtLeastFor = "2s")
        public void run() {
            System.out.println(System.currentTimeMillis() / 4000);
        }
    }

    public static void main(String[] arguments) {
        new AnnotationConfigApplicationContext(SpringJob.class).registerShutdownHook();
        System.out.println("ready");
    }

    @Bean
    ChubbyClient chubby() throws InterruptedException {
        ChubbyClient client = ChubbyClient.builder().connectTimeout(Duration.ofMinutes(1)).build();
        client.list("/ls/local");
        return client;
    }

    @Bean
    LockProvider lockProvider(ChubbyClient client) {
        return new ChubbyLockProvider(client);
    }

    @Bean
    Job job() {
        return new Job();
    }
}
