package chubby

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxName      = 255
	prefixOfHash = 40 // code points
)

// KeyName turns any key, such as a URL or a Base64 ID, into the name of a node. Different keys get
// different names, and every chubby client computes the same name.
//
//	client.Lock(ctx, "/ls/local/orders/"+chubby.KeyName(id), chubby.Ephemeral())
func KeyName(key string) string {
	if key == "" || key == "." || key == ".." {
		return "%" + key
	}
	var name []byte
	for len(key) > 0 {
		c, size := utf8.DecodeRuneInString(key)
		switch {
		case c == utf8.RuneError && size == 1:
			name = fmt.Appendf(name, "%%x%02X", key[0])
		case strings.ContainsRune("%/ ", c) || unicode.IsControl(c):
			name = fmt.Appendf(name, "%%%02X", c)
		default:
			name = append(name, key[:size]...)
		}
		key = key[size:]
	}
	if len(name) <= maxName {
		return string(name)
	}
	// An escaped key never contains "%%", so a short key cannot imitate a long one.
	return fmt.Sprintf("%.*s%%%%%X", prefixOfHash, name, sha256.Sum256(name))
}
