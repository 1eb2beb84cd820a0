package types

import (
	"encoding/hex"
	"fmt"
	"strings"
)

var errNotAUUID = fmt.Errorf("%w a UUID such as a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", ErrInvalidText)

// UUIDOf returns the value of a UUID. Such texts sort as their bytes do.
func UUIDOf(id [16]byte) string {
	digits := hex.EncodeToString(id[:])
	return digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
}

// ParseUUID returns the value of a UUID in any case. Braces may surround it, and a hyphen may follow any four digits.
func ParseUUID(text string) (string, error) {
	if strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}") {
		text = text[1 : len(text)-1]
	}

	var id [16]byte
	for i := 0; i < len(id); i += 2 {
		if i > 0 {
			text = strings.TrimPrefix(text, "-")
		}
		if n, _ := hex.Decode(id[i:], []byte(text[:min(4, len(text))])); n != 2 {
			return "", errNotAUUID
		}

		text = text[4:]
	}

	if text != "" {
		return "", errNotAUUID
	}
	return UUIDOf(id), nil
}
