package chubby;

import java.nio.charset.StandardCharsets;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Checks paths and texts before they are sent. */
final class Names {
    static final Pattern CELL = Pattern.compile("[a-z0-9._-]{1,63}");
    static final int OWNER_MAX_BYTES = 256;

    private static final String ROOT = "/ls/";
    private static final Pattern SEQUENCER = Pattern.compile("[^/]*/ls/(" + CELL + ")");
    private static final int SEQUENCER_MAX_BYTES = 1536;
    private static final int PATH_MAX_BYTES = 1024;
    private static final int COMPONENT_MAX_BYTES = 255;
    private static final int RECIPE_MAX_BYTES = 900;

    private Names() {
    }

    static int size(String text) {
        return text.getBytes(StandardCharsets.UTF_8).length;
    }

    /** UTF-8 cannot express half of a surrogate pair, so two names could become one. */
    static boolean isComponent(String name) {
        return !name.isEmpty() && size(name) <= COMPONENT_MAX_BYTES && !name.equals(".")
                && !name.equals("..") && name.codePoints().noneMatch(c -> c == '/'
                        || Character.isISOControl(c)
                        || Character.getType(c) == Character.SURROGATE);
    }

    /** Checks a path, and returns the name of its cell. */
    static String cellOf(String path) {
        String[] parts = path.split("/", -1);
        boolean isGood = path.startsWith(ROOT) && CELL.matcher(parts[2]).matches()
                && size(path) - ROOT.length() - parts[2].length() <= PATH_MAX_BYTES;
        for (int i = 3; isGood && i < parts.length; i++) {
            isGood = isComponent(parts[i]);
        }
        if (!isGood) {
            throw new ChubbyException(ErrorCode.INVALID_PATH, "\"" + cut(path, 200)
                    + "\" is no path: want /ls/CELL/NAME, such as /ls/local/job, with at most 1024"
                    + " bytes, and names of 1 to 255 bytes without control characters");
        }
        return parts[2];
    }

    /** Returns the name of the cell that gave a sequencer, or null if the text is none. */
    static String cellOfSequencer(String sequencer) {
        Matcher found = SEQUENCER.matcher(sequencer);
        return found.lookingAt() && size(sequencer) <= SEQUENCER_MAX_BYTES ? found.group(1) : null;
    }

    /** Returns the path with the real name of the cell that gave the sequencer. */
    static String fence(String path, String sequencer) {
        return ROOT + cellOfSequencer(sequencer)
                + path.substring(ROOT.length() + cellOf(path).length());
    }

    /** Returns the parent, or null if that is the root of the cell or there is none. */
    static String parentOf(String path) {
        int slash = path.lastIndexOf('/');
        return path.lastIndexOf('/', slash - 1) >= ROOT.length() ? path.substring(0, slash) : null;
    }

    /** Compares two paths below the root, ignoring the names of their cells. */
    static boolean areSameInCell(String a, String b) {
        int startA = a.indexOf('/', ROOT.length());
        int startB = b.indexOf('/', ROOT.length());
        int length = a.length() - startA;
        return length == b.length() - startB && a.regionMatches(startA, b, startB, length);
    }

    static String recipe(String path) {
        cellOf(path);
        if (path.indexOf('/', ROOT.length()) < 0 || size(path) > RECIPE_MAX_BYTES) {
            throw new ChubbyException(ErrorCode.INVALID_PATH, cut(path, 200)
                    + ": want a directory below the root of the cell, with at most 900 bytes");
        }
        return path;
    }

    static String text(String what, String text, int maxBytes) {
        if (size(text) > maxBytes) {
            throw new ChubbyException(ErrorCode.TOO_LARGE,
                    what + " may have at most " + maxBytes + " bytes");
        }
        if (text.indexOf('\0') >= 0) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, what + " cannot contain NUL");
        }
        return text;
    }

    /** Returns as many whole characters as fit. */
    static String cut(String text, int maxBytes) {
        String part = text.substring(0, Math.min(text.length(), maxBytes + 1));
        while (size(part) > maxBytes) {
            part = part.substring(0, part.offsetByCodePoints(part.length(), -1));
        }
        return part;
    }
}
