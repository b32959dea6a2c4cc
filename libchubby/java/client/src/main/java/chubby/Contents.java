package chubby;

import com.google.protobuf.ByteString;

/** What a file held at one moment. */
public final class Contents {
    private final ByteString bytes;
    private final long generation;

    Contents(ByteString bytes, long generation) {
        this.bytes = bytes;
        this.generation = generation;
    }

    /**
     * Returns the bytes.
     *
     * @return a copy of them
     */
    public byte[] bytes() {
        return bytes.toByteArray();
    }

    /**
     * Returns the bytes as text.
     *
     * @return what they mean in UTF-8
     */
    public String text() {
        return bytes.toStringUtf8();
    }

    /**
     * Returns the generation, for {@link ChubbyClient#write(String, byte[], long)}.
     *
     * @return a number that grows with each write
     */
    public long generation() {
        return generation;
    }
}
