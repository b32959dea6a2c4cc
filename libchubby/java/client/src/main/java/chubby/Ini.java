package chubby;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads a file with settings, in the syntax of chubby.conf in chubby(1). */
final class Ini {
    private static final int MAX_BYTES = 1 << 20;
    private static final Pattern SECTION =
            Pattern.compile("\\h*\\[\\h*(.*?)\\h*]\\h*(?:[#;].*)?");
    private static final Pattern SETTING = Pattern.compile("\\h*([\\w-]+)\\h*[=:](.*)");
    private static final Pattern QUOTED = Pattern.compile("\\h*([\"'])(.*?)\\1(?:\\h+[#;].*|\\h*)");
    private static final Pattern COMMENT = Pattern.compile("(?:^|\\h)[#;]");
    private static final Pattern BLANKS = Pattern.compile("^[\\h\\s]+|[\\h\\s]+$");

    /** A setting. Two sections of one name differ in {@code sectionLine}. */
    record Setting(Path file, int line, String section, int sectionLine, String name,
            String value) {
        ChubbyException wrong(String why) {
            return Ini.wrong(file, line, why);
        }
    }

    private Ini() {
    }

    private static ChubbyException wrong(Path file, int line, String why) {
        return new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                file + ", line " + line + ": " + why);
    }

    /** If {@code own} is not null, all other sections belong to other programs, and are skipped. */
    static List<Setting> read(Path file, String own) {
        List<Setting> settings = new ArrayList<>();
        List<String> lines = text(file).lines().toList();
        String section = "";
        int sectionLine = 0;
        for (int i = 0; i < lines.size(); i++) {
            Matcher header = SECTION.matcher(lines.get(i));
            Matcher setting = SETTING.matcher(lines.get(i));
            if (header.matches()) {
                section = header.group(1).toLowerCase(Locale.ROOT);
                sectionLine = i + 1;
                continue;
            }
            if (plain(lines.get(i), false).isEmpty()
                    || own != null && sectionLine > 0 && !section.equals(own)) {
                continue;
            }
            if (!setting.matches()) {
                throw wrong(file, i + 1, "want \"name = value\" or \"[section]\"");
            }
            int line = i + 1;
            String name = setting.group(1).toLowerCase(Locale.ROOT).replace('_', '-');
            boolean isList = name.equals("servers");
            Matcher quoted = QUOTED.matcher(setting.group(2));
            String value = quoted.matches() ? quoted.group(2) : plain(setting.group(2), isList);
            while (!quoted.matches() && (value.isEmpty() || value.endsWith(","))
                    && i + 1 < lines.size() && continues(lines.get(i + 1))) {
                value += plain(lines.get(++i), isList);
            }
            settings.add(new Setting(file, line, section, sectionLine, name, value));
        }
        return settings;
    }

    /**
     * Removes the comment and the surrounding blanks. In a server list, a semicolon is a separator
     * if only addresses follow it, up to the next comment.
     */
    private static String plain(String raw, boolean isServerList) {
        String text = BLANKS.matcher(raw).replaceAll("");
        Matcher mark = COMMENT.matcher(text);
        int end = mark.find() ? mark.start() : text.length();
        while (isServerList && end > 0 && text.startsWith(";", end + 1)) {
            int next = mark.find() ? mark.start() : text.length();
            if (!Route.hasOnlyAddresses(text.substring(end, next))) {
                break;
            }
            end = next;
        }
        return BLANKS.matcher(text.substring(0, end)).replaceAll("");
    }

    private static boolean continues(String line) {
        String text = plain(line, false);
        return text.isEmpty() || !line.startsWith(text) && !SECTION.matcher(line).matches()
                && !text.contains("=") && !text.contains(": ");
    }

    /** Tells whether this is a pipe, a socket or a device. Opening one could block forever. */
    static boolean isSpecial(Path file) {
        return Files.exists(file) && !Files.isRegularFile(file) && !Files.isDirectory(file);
    }

    /** Reads a regular file of at most 1 MiB. The null device counts as an empty file. */
    static byte[] bytes(Path file) throws IOException {
        if (isSpecial(file) && !Files.isSameFile(file, Path.of("/dev/null"))) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    file + " is a pipe or device: use a regular file");
        }
        byte[] bytes;
        try (InputStream in = Files.newInputStream(file)) {
            bytes = in.readNBytes(MAX_BYTES + 1);
        }
        if (bytes.length > MAX_BYTES) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT, file + " has more than 1 MiB");
        }
        return bytes;
    }

    private static String text(Path file) {
        byte[] bytes;
        try {
            bytes = bytes(file);
        } catch (IOException e) {
            throw new ChubbyException(ErrorCode.INVALID_ARGUMENT,
                    "cannot read " + file + ": " + e, e);
        }
        Charset charset = StandardCharsets.UTF_8;
        if (bytes.length >= 2 && (bytes[0] == -1 || bytes[1] == 0)) {
            charset = StandardCharsets.UTF_16LE;
        } else if (bytes.length >= 2 && (bytes[0] == -2 || bytes[0] == 0)) {
            charset = StandardCharsets.UTF_16BE;
        }
        return new String(bytes, charset).replaceFirst("^\\x{feff}", "");
    }
}
