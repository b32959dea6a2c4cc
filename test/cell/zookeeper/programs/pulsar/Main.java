import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.apache.pulsar.metadata.api.MetadataStoreConfig;
import org.apache.pulsar.metadata.api.NotificationType;
import org.apache.pulsar.metadata.api.coordination.LeaderElection;
import org.apache.pulsar.metadata.api.coordination.LeaderElectionState;
import org.apache.pulsar.metadata.api.extended.MetadataStoreExtended;
import org.apache.pulsar.metadata.coordination.impl.CoordinationServiceImpl;

/** Pulsar's metadata store, which batches up to 1,000 reads or writes into one multi. */
final class Main {
    static final int TOPICS = 3000;

    static MetadataStoreExtended store() throws Exception {
        return MetadataStoreExtended.create(
                "zk:" + Trial.GATEWAYS, MetadataStoreConfig.builder().build());
    }

    static LeaderElection<String> candidate(MetadataStoreExtended store, String name) {
        var election = new CoordinationServiceImpl(store)
                .getLeaderElection(String.class, "/leader", state -> {});
        election.elect(name).join();
        return election;
    }

    static byte[] metadata(int topic) {
        return "%4d".formatted(topic).repeat(1000).getBytes();
    }

    static void steps() throws Exception {
        var writer = store();
        var reader = store();
        var leader = candidate(writer, "writer");
        var standby = candidate(reader, "reader");
        Set<String> created = ConcurrentHashMap.newKeySet();
        reader.registerListener(event -> {
            if (event.getType() == NotificationType.Created && event.getPath().startsWith("/t/")) {
                created.add(event.getPath());
            }
        });
        writer.put("/t", new byte[0], Optional.empty()).join();

        var writes = IntStream.range(0, TOPICS)
                .mapToObj(i -> writer.put("/t/" + i, metadata(i), Optional.of(-1L))).toList();
        Trial.killMaster();
        writes.forEach(CompletableFuture::join);
        Trial.await("all notifications", () -> created.size() == TOPICS);

        var reads = IntStream.range(0, TOPICS).mapToObj(i -> reader.get("/t/" + i)).toList();
        Trial.killMaster();
        for (int i = 0; i < TOPICS; i++) {
            assert Arrays.equals(reads.get(i).join().orElseThrow().getValue(), metadata(i)) : i;
        }

        assert leader.getState() == LeaderElectionState.Leading;
        assert standby.getState() == LeaderElectionState.Following;
        writer.close();
        Trial.await("the next leader", () -> standby.getState() == LeaderElectionState.Leading);
    }

    public static void main(String[] words) {
        Trial.run(Main::steps);
    }
}
