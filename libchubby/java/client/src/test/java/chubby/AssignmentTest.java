package chubby;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class AssignmentTest {
    @Test
    void itAgreesWithTheVectorsOfAllClients() throws IOException {
        Map<Integer, Assignment> assignments = new HashMap<>();
        for (String line : Files.readAllLines(
                Path.of("../../../test/unit/library/shard_vectors.txt"))) {
            String[] words = line.split(" ");
            if (words[0].equals("key")) {
                Shards group =
                        new Shards(null, null, "", Integer.parseInt(words[1]), null, null, null);
                assertEquals(Integer.parseInt(words[3]),
                        group.shardOf(HexFormat.of().parseHex(words[2].replace("-", ""))), line);
            } else if (words[0].equals("assign")) {
                List<String> names = List.of(words[2].split(","));
                assertEquals(Stream.of(words[3].split(",")).map(Integer::valueOf).map(names::get)
                        .toList(), assignments.computeIfAbsent(Integer.valueOf(words[1]),
                                Assignment::new).compute(names));
            }
        }
        assertTrue(assignments.size() > 1);
    }
}
