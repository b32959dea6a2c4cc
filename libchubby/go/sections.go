package chubby

import (
	"encoding/binary"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf16"
)

// A section has the settings under one heading of a file, by their names.
type section map[string]string

var (
	lineEnd     = regexp.MustCompile(`\r\n?|\n`)
	headingLine = regexp.MustCompile(`^\[([^\]]+)\]\s*([#;].*)?$`)
	settingLine = regexp.MustCompile(`^([A-Za-z_-]+)[\s\pZ]*[=:][\s\pZ]*(.*)$`)
	newSetting  = regexp.MustCompile(`^[^#;]*(=|:\s)`)
	quotedValue = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)')\s*(?:[#;].*)?$`)
	comment     = regexp.MustCompile(`(^|\s+)[#;].*`)
)

// readSections reads a file in the syntax of chubby.conf. The lines above all headings have the
// empty name. If own is not empty, all other headings belong to other programs, and a setting may
// be repeated.
func readSections(file, own string) (map[string]section, error) {
	text, err := readText(file)
	if err != nil {
		return nil, fail(ErrConfig, "%w", err)
	}
	sections := map[string]section{}
	name, goesOn := "", false
	for i, raw := range lineEnd.Split(text, -1) {
		line := strings.TrimSpace(raw)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if match := headingLine.FindStringSubmatch(line); match != nil {
			name, goesOn = strings.ToLower(strings.TrimSpace(match[1])), false
			if own == "" && sections[name] != nil {
				return nil, fail(ErrConfig, "%s:%d: this is the second entry [%s]", file, i+1, name)
			}
			continue
		}
		if own != "" && name != "" && name != own {
			continue
		}
		key, value := "servers", line
		if !goesOn || strings.HasPrefix(raw, line) || newSetting.MatchString(line) {
			match := settingLine.FindStringSubmatch(line)
			if match == nil {
				return nil, fail(ErrConfig, "%s:%d: want name = value", file, i+1)
			}
			key, value = strings.ToLower(match[1]), match[2]
		}
		if match := quotedValue.FindStringSubmatch(value); match != nil {
			value = match[1] + match[2]
		} else {
			value = comment.ReplaceAllString(value, "")
		}
		if sections[name] == nil {
			sections[name] = section{}
		}
		goesOn = key == "servers" && (value == "" || strings.HasSuffix(value, ","))
		if before, ok := sections[name][key]; ok && key == "servers" {
			value = before + "," + value
		} else if ok && own == "" {
			return nil, fail(ErrConfig, "%s:%d: %s is given twice", file, i+1, key)
		}
		sections[name][key] = value
	}
	return sections, nil
}

// readText reads UTF-8, or UTF-16 as Windows writes it.
func readText(file string) (string, error) {
	const limit = 1 << 20
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return "", err
	} else if len(data) > limit {
		return "", fail(ErrConfig, "%s has more than 1 MiB", file)
	}
	text := string(data)
	if order := utf16Order(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	return strings.TrimSuffix(strings.TrimPrefix(text, "\ufeff"), "\x1a"), nil
}

// utf16Order recognizes UTF-16 by its byte-order mark or a first ASCII character. It returns nil
// for other text.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 2:
		return nil
	case data[0] == 0xff || data[1] == 0:
		return binary.LittleEndian
	case data[0] == 0xfe || data[0] == 0:
		return binary.BigEndian
	}
	return nil
}
