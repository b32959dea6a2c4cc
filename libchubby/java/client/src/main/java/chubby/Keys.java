package chubby;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/**
 * Turns keys into the names of nodes. The mapping never changes, because two versions of an
 * application would no longer exclude each other.
 */
public final class Keys {
    /** The largest size of a name in UTF-8. */
    public static final int NAME_MAX_BYTES = 255;

    private static final int PREFIX_CODE_POINTS = 40;
    private static final HexFormat HEX = HexFormat.of().withUpperCase();

    private Keys() {
    }

    /**
     * Turns any key, such as a URL or a Base64 id, into the name of a node. Different keys get
     * different names, and every chubby client computes the same name.
     *
     * @param key any string
     * @return the last component for a path
     */
    public static String nodeName(String key) {
        String name = switch (key) {
            case "", ".", ".." -> "%" + key;
            default -> escape(key);
        };
        byte[] bytes = name.getBytes(StandardCharsets.UTF_8);
        if (bytes.length <= NAME_MAX_BYTES) {
            return name;
        }
        // An escaped key never contains "%%", so a short key cannot imitate a long one.
        return name.substring(0, name.offsetByCodePoints(0, PREFIX_CODE_POINTS)) + "%%"
                + HEX.formatHex(sha256(bytes));
    }

    private static String escape(String key) {
        StringBuilder name = new StringBuilder(key.length());
        key.codePoints().forEach(c -> {
            if (c == '%' || c == '/' || c == ' ' || Character.isISOControl(c)) {
                name.append('%').append(HEX.toHexDigits((byte) c));
            } else if (Character.getType(c) == Character.SURROGATE) {
                name.append("%u").append(HEX.toHexDigits((char) c));
            } else {
                name.appendCodePoint(c);
            }
        });
        return name.toString();
    }

    private static byte[] sha256(byte[] bytes) {
        try {
            return MessageDigest.getInstance("SHA-256").digest(bytes);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java runtime must provide SHA-256", e);
        }
    }
}
