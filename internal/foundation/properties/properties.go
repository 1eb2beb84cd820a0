// Package properties reads and writes Java's properties format, in which Kafka's servers and clients keep their configuration, and
// resolves the references to config providers in its values. Nothing in such a file runs a command.
package properties

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/klamm/klamm/internal/foundation/text"
)

// MaxBytes is the maximum size of a file. One with all of Kafka's keys and every public certificate authority has a tenth of it.
const MaxBytes = 4 << 20

// blanks are the characters that the format treats as white space.
const blanks = " \t\f"

// File is a parsed properties file.
type File struct {
	// Lines are the file's lines in UTF-8, without line ends and without a byte order mark.
	Lines []string
	// Entries are in the file's order. A key can occur more than once.
	Entries []Entry
}

// Entry is a key with its value.
type Entry struct {
	Key, Value string
	// Line and Last are the entry's first and last line, counted from 1.
	Line, Last int
	// Dropped is the first sequence in the value that is no escape and so loses its backslash, such as \w. It is empty if there is
	// none. The sequences that Java's own writer produces do not count.
	Dropped string
	// Continues is the key of an earlier JAAS or PEM value if this entry looks like a line of it that no backslash has joined to it.
	// Key may be part of a secret then, and must not be shown.
	Continues string
}

// Load reads a file and resolves the references in its values; see [Resolve].
func Load(path string, environ []string) (map[string]string, error) {
	f, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	values := f.Map()
	if err := Resolve(values, environ); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return values, nil
}

// ReadFile reads and parses a file. It stops reading at MaxBytes.
func ReadFile(path string) (*File, error) {
	data, err := text.ReadFileBytes(path, MaxBytes)
	if err != nil {
		return nil, err
	}
	return Parse(path, data)
}

// Parse parses data as java.util.Properties does. The data is UTF-8 or UTF-16, or else Latin-1. Errors begin with name and the line,
// and never quote a value.
func Parse(name string, data []byte) (*File, error) {
	content, err := decode(name, data)
	if err != nil {
		return nil, err
	}
	f := &File{Lines: splitLines(content)}
	var logical strings.Builder
	first := 0
	for i, line := range f.Lines {
		line = strings.TrimLeft(line, blanks)
		if logical.Len() == 0 {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			first = i + 1
		}
		continued := (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
		if continued {
			line = line[:len(line)-1]
		}
		logical.WriteString(line)
		if continued && i+1 < len(f.Lines) {
			continue
		}
		if logical.Len() == 0 && strings.HasSuffix(content, "\r\n") {
			break // Java makes an empty entry of a lone backslash at the end, except before this line end
		}
		e, err := parseEntry(logical.String())
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, first, err)
		}
		e.Line, e.Last = first, i+1
		f.Entries = append(f.Entries, e)
		logical.Reset()
	}
	markStrays(f.Entries)
	return f, nil
}

// Map returns the values by key. If a key is repeated, the last value wins.
func (f *File) Map() map[string]string {
	values := make(map[string]string, len(f.Entries))
	for _, e := range f.Entries {
		values[e.Key] = e.Value
	}
	return values
}

// Format returns the line, without its end, that Parse and Java read as key and value. It is ASCII.
func Format(key, value string) string {
	escaped := escape(value, "")
	if strings.HasPrefix(escaped, " ") {
		escaped = `\` + escaped
	}
	return escape(key, "=: #!") + "=" + escaped
}

// splitLines splits text at LF, CRLF and CR.
func splitLines(content string) []string {
	if content == "" {
		return nil
	}
	content = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(content)
	return strings.Split(strings.TrimSuffix(content, "\n"), "\n")
}

// parseEntry splits a logical line at the first separator that is not escaped.
func parseEntry(line string) (e Entry, err error) {
	end := 0
	for end < len(line) && strings.IndexByte("=:"+blanks, line[end]) < 0 {
		if line[end] == '\\' {
			end++
		}
		end++
	}
	rest := strings.TrimLeft(line[end:], blanks)
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		rest = strings.TrimLeft(rest[1:], blanks)
	}
	if e.Key, _, err = unescape(line[:end]); err == nil {
		e.Value, e.Dropped, err = unescape(rest)
	}
	return e, err
}

// unescape replaces the escapes in s, which does not end with an unpaired backslash. dropped is as in Entry.
func unescape(s string) (plain, dropped string, err error) {
	if !strings.Contains(s, `\`) {
		return s, "", nil
	}
	var out []rune
	in := []rune(s)
	for i := 0; i < len(in); i++ {
		r := in[i]
		if r == '\\' {
			i++
			switch r = in[i]; r {
			case 't', 'n', 'r', 'f':
				r = rune("\t\n\r\f"[strings.IndexRune("tnrf", r)])
			case 'u':
				n, err := strconv.ParseUint(string(in[i+1:min(i+5, len(in))]), 16, 16)
				if err != nil || i+5 > len(in) {
					return "", "", errors.New(`\u must be followed by four hexadecimal digits; write \\u for a backslash and a u`)
				}
				r, i = rune(n), i+4
			case '\\', '=', ':', ' ', '#', '!':
			default:
				if dropped == "" {
					dropped = `\` + string(r)
				}
			}
		}
		out = append(out, r)
	}
	return joinSurrogates(out), dropped, nil
}

// joinSurrogates makes one character of each UTF-16 surrogate pair. Half a pair becomes ?, as it does when Java sends it.
func joinSurrogates(runes []rune) string {
	var b strings.Builder
	for i := 0; i < len(runes); i++ {
		r := runes[i]
		if utf16.IsSurrogate(r) {
			if i+1 < len(runes) && utf16.DecodeRune(r, runes[i+1]) != unicode.ReplacementChar {
				r = utf16.DecodeRune(r, runes[i+1])
				i++
			} else {
				r = '?'
			}
		}
		b.WriteRune(r)
	}
	return b.String()
}

// escape escapes backslashes, the characters in special, and all that are not printable ASCII.
func escape(s, special string) string {
	var b strings.Builder
	for _, r := range s {
		switch control := strings.IndexRune("\t\n\r\f", r); {
		case control >= 0:
			b.WriteString(`\` + "tnrf"[control:control+1])
		case r == '\\' || strings.ContainsRune(special, r):
			b.WriteString(`\` + string(r))
		case r < ' ' || r > '~':
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b, `\u%04X`, unit)
			}
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
