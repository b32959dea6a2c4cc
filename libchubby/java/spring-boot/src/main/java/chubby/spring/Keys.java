package chubby.spring;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/**
 * Maps lock keys to node names, as docs/spring.md specifies. The mapping must never change, because
 * two versions of an application would no longer exclude each other.
 */
final class Keys {
    static final int NAME_MAX_BYTES = 255;

    private static final int PREFIX_CODE_POINTS = 40;
    private static final HexFormat HEX = HexFormat.of().withUpperCase();

    private Keys() {
    }

    static String nodeName(String key) {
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
