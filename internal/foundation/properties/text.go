package properties

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/foundation/text"
)

// decode returns the text of a file in UTF-8, with its line ends unchanged.
func decode(name string, data []byte) (string, error) {
	if len(data) > MaxBytes {
		return "", fmt.Errorf("%s is too large: properties files have at most %d MiB; is it the right file?", name, MaxBytes>>20)
	}
	data, err := text.Transcode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	// Files that were joined with cat have a byte order mark where each of them began.
	data = bytes.ReplaceAll(data, []byte("\n\ufeff"), []byte("\n"))
	if utf8.Valid(data) {
		return string(data), nil
	}
	latin1 := make([]byte, 0, 2*len(data))
	for _, b := range data {
		latin1 = utf8.AppendRune(latin1, rune(b))
	}
	return string(latin1), nil
}
