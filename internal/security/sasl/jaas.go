package sasl

import (
	"errors"
	"fmt"
	"strings"
)

// Module is a line of JAAS configuration, such as
//
//	org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="..." user_alice="...";
type Module struct {
	// Class is the name of the Java class, which says what the options are for.
	Class   string
	Options map[string]string
}

// ParseJAAS reads a value of sasl.jaas.config, which has exactly one module. An empty value has none. Errors never quote values,
// as these are secrets.
func ParseJAAS(text string) (Module, error) {
	m := Module{Options: map[string]string{}}
	var words []string
	for rest := text; ; {
		word, quoted, after, err := jaasWord(rest)
		if err != nil {
			return Module{}, err
		}
		rest = after
		if word == ";" && !quoted {
			if strings.TrimSpace(rest) != "" {
				return Module{}, errors.New("there is more than one login module; write one for each mechanism, as listener.name.LISTENER.MECHANISM.sasl.jaas.config")
			}
			break
		}
		if word == "" && !quoted {
			if len(words) == 0 {
				return m, nil
			}
			return Module{}, errors.New("there is no semicolon at the end")
		}
		words = append(words, word)
	}
	if len(words) < 2 || len(words)%3 != 2 {
		return Module{}, errors.New(`write CLASS required NAME="VALUE" ...; with a semicolon at the end`)
	}
	switch m.Class = words[0]; strings.ToLower(words[1]) {
	case "required", "requisite", "sufficient", "optional":
	default:
		return Module{}, fmt.Errorf("%q after the class is not a control flag; write required", words[1])
	}
	for i := 2; i < len(words); i += 3 {
		if words[i+1] != "=" {
			return Module{}, fmt.Errorf("option %d has no = after its name; if the value before it contains a quotation mark, write a backslash before the mark", (i+1)/3)
		}
		m.Options[words[i]] = words[i+2]
	}
	return m, nil
}

// jaasWord returns the first word of a line, and what follows it. = and ; are words of their own unless they are quoted.
func jaasWord(s string) (word string, quoted bool, rest string, err error) {
	s = strings.TrimLeft(s, " \t\r\n")
	if s == "" {
		return "", false, "", nil
	}
	if strings.IndexByte("=;", s[0]) >= 0 {
		return s[:1], false, s[1:], nil
	}
	if s[0] != '"' && s[0] != '\'' {
		end := strings.IndexAny(s, " \t\r\n=;\"'")
		if end < 0 {
			end = len(s)
		}
		return s[:end], false, s[end:], nil
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == s[0]:
			return b.String(), true, s[i+1:], nil
		case s[i] == '\\' && i+1 < len(s):
			i++
			if at := strings.IndexByte("ntrfb", s[i]); at >= 0 {
				b.WriteByte("\n\t\r\f\b"[at])
				continue
			}
			b.WriteByte(s[i])
		default:
			b.WriteByte(s[i])
		}
	}
	return "", false, "", errors.New("a quotation mark is not closed")
}
