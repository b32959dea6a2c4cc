import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** A provider and a consumer. Dubbo uses a service's whole URL as the name of a znode. */
public final class Main {
    public interface Prices {
        int total(int count);
    }

    public static final class Shop implements Prices {
        @Override
        public int total(int count) {
            return 7 * count;
        }
    }

    static DubboBootstrap application(String name) {
        var application = new ApplicationConfig(name);
        application.setQosEnable(false);
        String registry = "zookeeper://" + Trial.GATEWAYS.replaceFirst(",", "?backup=");
        return DubboBootstrap.newInstance().application(application)
                .registry(new RegistryConfig(registry));
    }

    static void steps() throws Exception {
        var service = new ServiceConfig<Prices>();
        service.setInterface(Prices.class);
        service.setRef(new Shop());
        application("provider").protocol(new ProtocolConfig("dubbo", Trial.PORT))
                .service(service).start();

        Trial.killMaster();
        var reference = new ReferenceConfig<Prices>();
        reference.setInterface(Prices.class);
        reference.setScope("remote");
        reference.setTimeout(60_000);
        application("consumer").reference(reference).start();
        assert reference.get().total(3) == 21;
    }

    public static void main(String[] words) {
        Trial.run(Main::steps);
    }
}
