package nodeconfig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/config"
)

// keyProviders is the key with the names of the providers. Others that begin with it say what they are.
const keyProviders = "config.providers"

// reference is a value that is somewhere else: ${provider:key} or ${provider:path:key} (KIP-297).
var reference = regexp.MustCompile(`\$\{([^}]*?):(([^}]*?):)?([^}]*?)\}`)

// provider returns the value of a key in a file or directory.
type provider func(path, key string) (string, error)

// resolve replaces references to files and variables by what these contain, so that secrets need not be in server.properties.
// References to other providers stay as they are, as in Kafka.
func (r *reader) resolve() {
	providers := map[string]provider{}
	for _, name := range config.SplitList(r.value(keyProviders)) {
		key := keyProviders + "." + name + ".class"
		paths := config.SplitList(r.value(keyProviders + "." + name + ".param.allowed.paths"))
		switch class := r.value(key); class[strings.LastIndexByte(class, '.')+1:] {
		case "FileConfigProvider":
			providers[name] = within(paths, fileEntry)
		case "DirectoryConfigProvider":
			providers[name] = within(paths, func(path, key string) (string, error) {
				if key != filepath.Base(key) {
					return "", errors.New("the name of a file cannot have a directory")
				}
				text, err := os.ReadFile(filepath.Join(path, key))
				return string(text), err
			})
		case "EnvVarConfigProvider":
			providers[name] = func(_, key string) (string, error) {
				for _, kv := range r.source.Environment {
					if value, ok := strings.CutPrefix(kv, key+"="); ok {
						return value, nil
					}
				}
				return "", errors.New("there is no such variable")
			}
		default:
			r.fail(key, "Klamm loads no Java classes", "write org.apache.kafka.common.config.provider.FileConfigProvider, or DirectoryConfigProvider or EnvVarConfigProvider there")
		}
	}
	if len(providers) == 0 {
		return
	}
	for key, p := range r.values {
		p.value = reference.ReplaceAllStringFunc(p.value, func(text string) string {
			part := reference.FindStringSubmatch(text)
			get, ok := providers[part[1]]
			if !ok {
				return text
			}
			value, err := get(part[3], part[4])
			if err != nil {
				r.errs = append(r.errs, fmt.Errorf("%s%s: %s cannot be read: %w", r.place(p), key, text, err))
			}
			return value
		})
		r.values[key] = p
	}
}

// fileEntry returns the value of a key in a properties file.
func fileEntry(path, key string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	list, err := parseProperties(path, text)
	if err != nil {
		return "", err
	}
	for _, p := range slices.Backward(list) {
		if p.key == key {
			return p.value, nil
		}
	}
	return "", fmt.Errorf("%s has no key %s", path, key)
}

// within returns a provider that only reads below some paths, or everywhere if there are none (KIP-993).
func within(allowed []string, get provider) provider {
	return func(path, key string) (string, error) {
		if len(allowed) > 0 && !slices.ContainsFunc(allowed, func(dir string) bool {
			rest, err := filepath.Rel(dir, path)
			return err == nil && rest != ".." && !strings.HasPrefix(rest, ".."+string(filepath.Separator))
		}) {
			return "", fmt.Errorf("%s is not in allowed.paths", path)
		}
		return get(path, key)
	}
}
