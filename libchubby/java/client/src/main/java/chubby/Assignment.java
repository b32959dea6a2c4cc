package chubby;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** Computes which member should work on each shard, as chubby_shard_of(3) defines it. */
final class Assignment {
    private final int count;
    /** The hashes of a member are kept while it stays, so a join costs one hash for each shard. */
    private Map<String, long[]> hashes = Map.of();

    Assignment(int count) {
        this.count = count;
    }

    static long hash(byte[] bytes) {
        return sha256(bytes).getLong();
    }

    static ByteBuffer sha256(byte[] bytes) {
        try {
            return ByteBuffer.wrap(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every Java has SHA-256", e);
        }
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the member of each shard. There must be at least one member. */
    List<String> compute(List<String> members) {
        List<String> names = members.stream()
                .sorted(Comparator.comparing(Assignment::utf8, Arrays::compareUnsigned)).toList();
        Map<String, long[]> kept = new HashMap<>();
        for (String name : names) {
            kept.put(name, hashes.containsKey(name) ? hashes.get(name)
                    : IntStream.range(0, count).mapToLong(k -> hash(utf8(k + "/" + name)))
                            .toArray());
        }
        hashes = kept;
        long[][] rows = names.stream().map(kept::get).toArray(long[][]::new);
        int[] loads = new int[rows.length];
        int each = count / rows.length;
        int spare = count % rows.length;
        List<String> chosen = new ArrayList<>();
        for (int shard = 0; shard < count; shard++) {
            int best = -1;
            for (int m = 0; m < rows.length; m++) {
                if (loads[m] < (spare > 0 ? each + 1 : each) && (best < 0
                        || Long.compareUnsigned(rows[m][shard], rows[best][shard]) >= 0)) {
                    best = m;
                }
            }
            spare -= loads[best]++ == each ? 1 : 0;
            chosen.add(names.get(best));
        }
        return chosen;
    }
}
