package sasl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/config"

	"github.com/klamm/klamm/internal/foundation/text"
)

// kerberosConfig reads krb5.conf. Without this file, the defaults of Kerberos apply.
func kerberosConfig() (*config.Config, error) {
	name := cmp.Or(os.Getenv("KRB5_CONFIG"), "/etc/krb5.conf")
	if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return config.New(), nil
	}
	sections := krb5Sections{}
	err := sections.read(name, 0)
	var c *config.Config
	if err == nil {
		c, err = config.NewFromString(sections.text()) // an error with a configuration only says what it ignores
	}
	if c == nil {
		return nil, fmt.Errorf("the Kerberos configuration %s cannot be read; name another file in the environment variable KRB5_CONFIG: %w", name, err)
	}
	return c, nil
}

// krb5Sections has the lines of a krb5.conf and of all files that it includes, which the library does not do. A section, such as [realms], may
// come several times.
type krb5Sections map[string][]*strings.Builder

// mostIncludes is how deep files may include others.
const mostIncludes = 10

// krb5Name is the form of the names of files that includedir includes.
var krb5Name = regexp.MustCompile(`^([A-Za-z0-9_-]+|[^.].*\.conf)$`)

// read adds a file.
func (s krb5Sections) read(name string, depth int) error {
	if depth > mostIncludes {
		return fmt.Errorf("%s is included by itself, or by too many others", name)
	}
	content, err := text.ReadFileBytes(name, text.MaxConfig)
	if err != nil {
		return err
	}
	lines := new(strings.Builder) // before the first section, nothing counts
	for line := range strings.Lines(string(content)) {
		word, path, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(line), "\t", " "), " ")
		path = strings.TrimSpace(path)
		switch {
		case strings.HasPrefix(word, "["):
			title, _, _ := strings.Cut(word, "]")
			lines = new(strings.Builder)
			s[title+"]"] = append(s[title+"]"], lines)
		case word == "include":
			if err := s.read(path, depth+1); err != nil {
				return fmt.Errorf("include: %w", err)
			}
		case word == "includedir":
			files, err := os.ReadDir(path) // sorted by name
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("includedir: %w", err)
			}
			for _, f := range files {
				if !krb5Name.MatchString(f.Name()) {
					continue
				}
				if err := s.read(filepath.Join(path, f.Name()), depth+1); err != nil {
					return fmt.Errorf("includedir: %w", err)
				}
			}
		default:
			lines.WriteString(line)
		}
	}
	lines.WriteByte('\n') // the last line may have no end
	return nil
}

// text returns each section once. If a setting is repeated, Kerberos uses the first one and the library the last one, so the order is reversed.
func (s krb5Sections) text() string {
	var b strings.Builder
	for title, parts := range s {
		b.WriteString(title + "\n")
		for _, lines := range slices.Backward(parts) {
			b.WriteString(lines.String())
		}
	}
	return b.String()
}
