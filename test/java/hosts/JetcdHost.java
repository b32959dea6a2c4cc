import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;

/** Writes and reads a key in etcd, before and after it uses the client. */
class JetcdHost {
    public static void main(String[] addresses) throws Exception {
        try (Client etcd = Client.builder().endpoints(System.getProperty("etcd")).build()) {
            check(etcd.getKVClient(), "before");
            app.App.main(addresses);
            check(etcd.getKVClient(), "after");
        }
        // The threads of jetcd would keep the JVM running.
        System.exit(0);
    }

    private static void check(KV store, String text) throws Exception {
        ByteSequence bytes = ByteSequence.from(text.getBytes());
        store.put(bytes, bytes).get();
        ByteSequence stored = store.get(bytes).get().getKvs().get(0).getValue();
        System.out.println("own call: " + stored.equals(bytes));
    }
}
