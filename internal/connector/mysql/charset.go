package mysql

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// charsetDecoder returns the function that converts text to UTF-8, or nil for an unknown character set.
func charsetDecoder(charset string) func([]byte) string {
	switch charset {
	case "utf8", "utf8mb3", "utf8mb4", "ascii":
		return func(data []byte) string { return string(data) }
	case "latin1":
		return decodeLatin1
	}
	utf16 := unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	e := map[string]encoding.Encoding{
		"ucs2": utf16, "utf16": utf16, "utf16le": unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		"utf32":  utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
		"latin2": charmap.ISO8859_2, "latin5": charmap.ISO8859_9, "latin7": charmap.ISO8859_13,
		"greek": charmap.ISO8859_7, "hebrew": charmap.ISO8859_8, "koi8r": charmap.KOI8R, "koi8u": charmap.KOI8U,
		"cp1250": charmap.Windows1250, "cp1251": charmap.Windows1251, "cp1256": charmap.Windows1256, "cp1257": charmap.Windows1257,
		"cp850": charmap.CodePage850, "cp852": charmap.CodePage852, "cp866": charmap.CodePage866,
		"tis620": charmap.Windows874, "macroman": charmap.Macintosh,
		"sjis": japanese.ShiftJIS, "cp932": japanese.ShiftJIS, "ujis": japanese.EUCJP, "eucjpms": japanese.EUCJP, "euckr": korean.EUCKR,
		"gb2312": simplifiedchinese.GBK, "gbk": simplifiedchinese.GBK, "gb18030": simplifiedchinese.GB18030, "big5": traditionalchinese.Big5,
	}[charset]
	if e == nil {
		return nil
	}
	decoder := e.NewDecoder()
	return func(data []byte) string {
		text, _ := decoder.Bytes(data) // invalid bytes become U+FFFD
		return string(text)
	}
}

// decodeLatin1 decodes Windows-1252, whose five unused bytes the server treats as control characters.
func decodeLatin1(data []byte) string {
	var text strings.Builder
	text.Grow(len(data))
	for _, b := range data {
		r := charmap.Windows1252.DecodeByte(b)
		if r == utf8.RuneError {
			r = rune(b)
		}
		text.WriteRune(r)
	}
	return text.String()
}
