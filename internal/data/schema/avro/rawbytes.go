package avro

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// Avro's JSON encoding writes a decimal as a string with one character for each byte, so "n/a" is also the number
// 7221089. This file tells such strings from what people write.

// textPatterns match an amount, a word or an abbreviation such as n/a; and a phrase of words and numbers.
var textPatterns = sync.OnceValues(func() (single, phrase *regexp.Regexp) {
	const (
		amount = `[-+(<>~$£¥., ]*\d([\d.,'/ \xa0]*\d[kKmM]?)?([eEx][-+]?\d+)?[-.)%$£¢ \xa0]*`
		word   = `[-#(<]?([A-Za-z][a-z]{2,}|[A-Z]{3,}|[A-Za-z][/.][A-Za-z])[.!?)>]?`
		token  = `(\d+|\d*([A-Za-z][a-zäöüßé]*|[A-Z]+)\d*)`
	)
	single = regexp.MustCompile(`^(` + amount + `|` + word + `)$`)
	phrase = regexp.MustCompile(`^[-+#(<>~$£¥='" ]*` + token + `([-.,:/'_$ \xa0]+` + token + `)*[-.,!?)>%*'" ]*$`)
	return single, phrase
})

// mayBeText reports whether a person may have written a string that takes the place of bytes.
func mayBeText(s string) bool {
	// The rest of a line can cling to a value, but short bytes begin or end like that by chance.
	if trimmed := strings.Trim(s, "\t\r\n"); len(trimmed) > 2 {
		s = trimmed
	}

	var usual, unusual int
	for _, r := range s {
		switch {
		case r > unicode.MaxLatin1:
			return true
		case unicode.IsControl(r):
			return false
		case r <= unicode.MaxASCII && !strings.ContainsRune("^`{|}", r), strings.ContainsRune("£¥¢½¼¾±°\u00a0", r):
			usual++
		default:
			unusual++
		}
	}

	return usual >= 3*unusual
}

// isSurelyText is mayBeText for a writer that is known to use Avro's JSON encoding. The bytes of many small numbers are
// printable, so a short string has to spell something.
func isSurelyText(s string) bool {
	const shortestPhrase, longestByChance = 5, 9

	if !mayBeText(s) {
		return false
	}

	if len(s) > longestByChance && strings.IndexFunc(s, func(r rune) bool { return r > unicode.MaxASCII }) < 0 {
		return true
	}

	single, phrase := textPatterns()
	isPlaceholder := slices.Contains([]string{"", "-", "--", "---", "?", "NA", "na", "NaN", `\N`}, s)
	isPhrase := len(s) >= shortestPhrase && phrase.MatchString(strings.TrimSpace(s))
	trimmed := strings.Trim(s, " \t\r\n")
	isPadded := len(trimmed) > 2 && single.MatchString(trimmed)
	return isPlaceholder || isPhrase || isPadded || single.MatchString(s) || isPaddedBase64(s)
}

// isPaddedBase64 recognizes bytes as Connect's JSON writes them. Without padding, too many numbers look the same.
func isPaddedBase64(s string) bool {
	_, err := base64.StdEncoding.Strict().DecodeString(s)
	return err == nil && strings.HasSuffix(s, "=")
}

// isQuotedAmount reports whether a string has four or more characters, and is a number with a decimal point. As bytes,
// "9.99" would silently become 9593306.17. Fewer than one in a million decimals of that size have such bytes.
func isQuotedAmount(s string) bool {
	isDigits := func(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
	whole, fraction, _ := strings.Cut(strings.TrimPrefix(s, "-"), ".")
	return len(s) >= 4 && isDigits(whole) && isDigits(fraction)
}
