package chubby

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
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
	comment     = regexp.MustCompile(`(^|[\s\pZ]+)[#;]`)
	// A time of day, such as "10:30", is not an address.
	fullAddress = regexp.MustCompile(`^(unix:/.*|(\d*[A-Za-z._-][\w.-]*|\[.+\]):\d+)$`)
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
			value = withoutComment(value, key == "servers")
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

// withoutComment cuts the comment off an unquoted value. In a server list, a semicolon is a
// separator if only addresses follow it, up to the next comment.
func withoutComment(value string, isServerList bool) string {
	marks := append(comment.FindAllStringIndex(value, -1), []int{len(value), len(value)})
	for i, mark := range marks[:len(marks)-1] {
		if !isServerList || mark[0] == 0 || value[mark[1]-1] != ';' ||
			!hasOnlyAddresses(value[mark[1]:marks[i+1][0]]) {
			return value[:mark[0]]
		}
	}
	return value
}

func hasOnlyAddresses(text string) bool {
	words := splitServers(text)
	return len(words) > 0 && !slices.ContainsFunc(words, func(word string) bool {
		_, err := parseServers(word)
		return err != nil || !fullAddress.MatchString(word)
	})
}

// readSmallFile reads at most 1 MiB. A pipe must already have a writer, which gets one second.
func readSmallFile(file string) ([]byte, error) {
	const limit = 1 << 20
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		_ = f.SetReadDeadline(time.Now().Add(time.Second)) // Some devices have no deadlines.
	}
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), len(data) == 0 && info.Mode()&os.ModeNamedPipe != 0:
		return nil, fail(ErrConfig, "%s is a pipe or device that did not deliver its contents: "+
			"use a regular file", file)
	case len(data) > limit:
		return nil, fail(ErrConfig, "%s has more than 1 MiB", file)
	}
	return data, err
}

// isSpecialFile reports whether the file is a pipe, a socket or a device.
func isSpecialFile(file string) bool {
	info, err := os.Stat(file)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// readText reads UTF-8, or UTF-16 as Windows writes it.
func readText(file string) (string, error) {
	data, err := readSmallFile(file)
	if err != nil {
		return "", err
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
