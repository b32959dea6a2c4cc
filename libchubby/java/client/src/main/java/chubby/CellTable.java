package chubby;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The table of cells, as chubby-cells(5) describes it. */
final class CellTable {
    private static final int MAX_ENTRIES = 256;

    /** The settings of each cell, by its name. */
    final Map<String, Map<String, String>> entries = new HashMap<>();
    /** Null if DNS is not asked. */
    String domain;

    CellTable(Settings settings) {
        String only = settings.environment.getOrDefault("CHUBBY_CELLS", "");
        for (Path file : only.isEmpty() ? settings.files("chubby-cells.conf")
                : List.of(Path.of(only))) {
            Map<String, Map<String, String>> sections = read(file);
            Map<String, String> top = sections.remove("");
            if (domain == null && top != null) {
                domain = top.get("domain");
            }
            sections.forEach(entries::putIfAbsent);
        }
    }

    private static Map<String, Map<String, String>> read(Path file) {
        Map<String, Map<String, String>> sections = new HashMap<>();
        Map<String, Integer> lines = new HashMap<>();
        for (Ini.Setting s : Ini.read(file, null)) {
            check(s);
            if (lines.computeIfAbsent(s.section(), name -> s.sectionLine()) != s.sectionLine()) {
                throw s.wrong("there is a second entry [" + s.section() + "]");
            }
            Map<String, String> section =
                    sections.computeIfAbsent(s.section(), name -> new HashMap<>());
            if (section.containsKey(s.name()) && !s.name().equals("servers")) {
                throw s.wrong(s.name() + " is given twice");
            }
            section.merge(s.name(), s.value(), (a, b) -> a + "," + b);
            if (sections.size() > MAX_ENTRIES + (sections.containsKey("") ? 1 : 0)) {
                throw s.wrong("a file may have " + MAX_ENTRIES + " entries");
            }
        }
        return sections;
    }

    private static void check(Ini.Setting s) {
        if (s.sectionLine() == 0) {
            require(s, s.name().equals("domain") && s.value().matches("[\\w.-]{1,176}"),
                    "only \"domain = NAME\" may stand above the first section");
            return;
        }
        require(s, Names.CELL.matcher(s.section()).matches() && !s.section().equals("local"),
                "[" + s.section() + "] cannot be the name of a cell");
        switch (s.name()) {
            case "servers" -> {
                try {
                    Route.parseServers(s.value());
                } catch (ChubbyException e) {
                    throw s.wrong(e.getMessage());
                }
            }
            case "tls" -> require(s, s.value().equalsIgnoreCase(Settings.NO_TLS)
                    || Path.of(s.value()).isAbsolute(), "tls: want an absolute path, or none");
            case "id" -> require(s, s.value().matches("\\p{XDigit}{32}"),
                    "id: want 32 hexadecimal digits");
            default -> throw s.wrong("want servers, tls or id");
        }
    }

    private static void require(Ini.Setting setting, boolean holds, String why) {
        if (!holds) {
            throw setting.wrong(why);
        }
    }
}
