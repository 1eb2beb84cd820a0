package function

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

func defineStandardBytes(s section) {
	md5Text := func(data []byte) string { return fmt.Sprintf("%x", md5.Sum(data)) }
	s.add("MD5", "Returns the MD5 hash in hexadecimal.",
		variant("text STRING -> STRING", withOne(func(text string) string { return md5Text([]byte(text)) })),
		variant("data BYTES -> STRING", withOne(md5Text)))

	for name, newHash := range map[string]func() hash.Hash{
		"SHA224": sha256.New224, "SHA256": sha256.New, "SHA384": sha512.New384, "SHA512": sha512.New,
	} {
		s.add(name, "Returns this hash of some bytes.",
			variant("data BYTES -> BYTES", withOne(func(data []byte) []byte {
				h := newHash()
				h.Write(data)
				return h.Sum(nil)
			})))
	}

	s.add("CONVERT_TO", "Returns the bytes of a text. The encoding is 'UTF8'.",
		variant("text STRING, encoding STRING -> BYTES", tryTwo(func(text, encoding string) ([]byte, error) {
			return []byte(text), needUTF8(encoding, text)
		})))
	s.add("CONVERT_FROM", "Reverses CONVERT_TO.",
		variant("data BYTES, encoding STRING -> STRING", tryTwo(func(data []byte, encoding string) (string, error) {
			text := string(data)
			return text, needUTF8(encoding, text)
		})))

	s.add("TO_HEX", "Writes an integer in hexadecimal.",
		variant("n INTEGER -> STRING", withOne(func(n int32) string { return fmt.Sprintf("%x", uint32(n)) })),
		variant("n BIGINT -> STRING", withOne(func(n int64) string { return fmt.Sprintf("%x", uint64(n)) })))
	s.add("GEN_RANDOM_UUID", "Returns a random UUID.", variant("-> UUID", body(randomUUID)))
}

func needUTF8(encoding, text string) error {
	switch {
	case !strings.EqualFold(encoding, "UTF8") && !strings.EqualFold(encoding, "UTF-8"):
		return sqlstate.FeatureNotSupported.Errorf("the encoding must be 'UTF8'")
	case !utf8.ValidString(text):
		return sqlstate.CharacterNotInRepertoire.Errorf("the bytes are not UTF-8; use ENCODE")
	}

	return nil
}
