// Package jaas reads Java's login configuration (JAAS): the value of sasl.jaas.config, and the file that
// java.security.auth.login.config names. Values are plain text, and nothing in them runs. Errors never quote them, as they are secrets.
package jaas

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

// MaxBytes is the maximum size of a value or a file, enough for tens of thousands of users.
const MaxBytes = 4 << 20

// FileProperty is the Java system property that names a JAAS file.
const FileProperty = "java.security.auth.login.config"

// Module is a login module with its options, such as
//
//	org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="..." user_alice="...";
type Module struct {
	// Class is the name of the Java class, which says what the options are for.
	Class string
	// Options are the values by name.
	Options map[string]string

	flag  string
	names []string // of the options, in their order
}

// Parse reads a value of sasl.jaas.config, which has exactly one module. An empty value gives a Module without a class.
func Parse(value string) (Module, error) {
	s, err := newScanner(value)
	if err != nil || s.peek().end() {
		return Module{}, err
	}
	m, err := s.module()
	if err == nil && !s.peek().end() {
		return Module{}, errors.New("there is more than one login module; write one for each mechanism, " +
			"as listener.name.LISTENER.MECHANISM.sasl.jaas.config")
	}
	return m, err
}

// Required returns a module with the flag "required".
func Required(class string, options map[string]string) Module {
	return Module{Class: class, Options: options, flag: "required", names: slices.Sorted(maps.Keys(options))}
}

// String returns the module as a value of sasl.jaas.config, with its secrets.
func (m Module) String() string {
	escaper := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	quote := func(s string) string { return `"` + escaper.Replace(s) + `"` }
	word := func(s string) string {
		if s == "" || !isLetter(rune(s[0])) || strings.ContainsFunc(s, func(r rune) bool { return !isWordPart(r) }) {
			return quote(s)
		}
		return s
	}
	parts := []string{word(m.Class), m.flag}
	for _, name := range m.names {
		if value := m.Options[name]; value == "true" || value == "false" {
			parts = append(parts, word(name)+"="+value)
		} else {
			parts = append(parts, word(name)+"="+quote(value))
		}
	}
	return strings.Join(parts, " ") + ";"
}

// Class returns the class of Kafka's login module for a SASL mechanism, or "" if the mechanism is unknown.
func Class(mechanism string) string {
	switch mechanism {
	case "PLAIN":
		return "org.apache.kafka.common.security.plain.PlainLoginModule"
	case "SCRAM-SHA-256", "SCRAM-SHA-512":
		return "org.apache.kafka.common.security.scram.ScramLoginModule"
	case "OAUTHBEARER":
		return "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	case "GSSAPI":
		return "com.sun.security.auth.module.Krb5LoginModule"
	}
	return ""
}

// File has the modules of a JAAS file by the name of their section, such as KafkaServer.
type File map[string][]Module

// FilePath returns the path of the JAAS file that the Java system properties name, or "" if they name none. As in Java, the value of
// FileProperty can be a file: URL, and can begin with a second equals sign.
func FilePath(property func(name string) (string, bool)) string {
	path, _ := property(FileProperty)
	path = strings.TrimPrefix(path, "=")
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" {
		return cmp.Or(u.Path, u.Opaque)
	}
	return path
}

// ReadFile reads a JAAS file. property, which may be nil, returns the Java system properties that replace ${name} in values.
func ReadFile(path string, property func(name string) (string, bool)) (File, error) {
	data, err := text.ReadFileBytes(path, MaxBytes)
	if err != nil {
		return nil, err
	}
	var f File
	if data, err = text.Transcode(data); err == nil {
		f, err = ParseFile(string(data))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if property != nil {
		f.expand(property)
	}
	return f, nil
}

// ParseFile parses the text of a JAAS file. The error names the line.
func ParseFile(content string) (File, error) {
	s, err := newScanner(content)
	if err != nil {
		return nil, err
	}
	f := File{}
	for !s.peek().end() {
		name := s.next()
		if !name.word || !s.skip('{') {
			return nil, fmt.Errorf(`line %d: a brace is missing or at the wrong place; write sections such as %s`,
				name.line, `KafkaServer { CLASS required NAME="VALUE"; };`)
		}
		for !s.skip('}') {
			first := s.peek()
			if first.end() {
				return nil, fmt.Errorf("line %d: the last section does not end; write }; after its modules", name.line)
			}
			m, err := s.module()
			if err != nil {
				return nil, fmt.Errorf("line %d: section %s: %w", first.line, name.text, err)
			}
			f[name.text] = append(f[name.text], m)
		}
		s.skip(';')
	}
	if len(f) == 0 {
		return nil, errors.New("it has no section with login modules, such as KafkaServer { ... };")
	}
	return f, nil
}

// Server returns the module for a mechanism on a broker's listener: from the section listener.KafkaServer if the file has that, as in
// Kafka, or else from KafkaServer.
func (f File) Server(listener, mechanism string) (Module, bool) {
	section := strings.ToLower(listener) + ".KafkaServer"
	if f[section] == nil {
		section = "KafkaServer"
	}
	i := slices.IndexFunc(f[section], func(m Module) bool { return m.Class == Class(mechanism) })
	if i < 0 {
		return Module{}, false
	}
	return f[section][i], true
}

// expand replaces ${name} in all values. Names that are no property stay.
func (f File) expand(property func(name string) (string, bool)) {
	reference := regexp.MustCompile(`\$\{[^}]*\}`)
	replace := func(match string) string {
		if value, ok := property(match[2 : len(match)-1]); ok {
			return value
		}
		return match
	}
	for _, modules := range f {
		for _, m := range modules {
			for name, value := range m.Options {
				m.Options[name] = reference.ReplaceAllStringFunc(value, replace)
			}
		}
	}
}
