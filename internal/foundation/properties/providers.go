package properties

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/text"
)

// KeyProviders is the key that lists the names of the config providers. KeyProviders.NAME.class says what each one is.
const KeyProviders = "config.providers"

// allowedProviders is the system property that lists the classes that may be used as providers.
const allowedProviders = "org.apache.kafka.automatic.config.providers"

// referencePattern matches a reference. Its groups are the provider, the optional path and the key.
const referencePattern = `\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`

// Providers resolves references of the forms ${provider:key} and ${provider:path:key} to files, directories and environment variables
// (KIP-297). It obeys allowed.paths (KIP-993) and allowlist.pattern (KIP-887).
type Providers struct {
	// Unusable says why providers cannot be used, by the key that is wrong. A reference to one of them is an error.
	Unusable map[string]error
	// CheckFile, if it is set, must also accept each file before a provider reads it. allowed is that provider's allowed.paths.
	CheckFile func(path string, allowed []string) error

	byName    map[string]provider
	reference *regexp.Regexp
}

// provider returns the value of a key at a path.
type provider func(path, key string) (string, error)

// Resolve replaces the references in values, with the providers that values declare. The error names the key.
func Resolve(values map[string]string, environ []string) error {
	p := NewProviders(func(key string) string { return values[key] }, environ)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value, err := p.Expand(values[key])
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		values[key] = value
	}
	return nil
}

// NewProviders returns the providers that a configuration declares. get returns the value of a key, or "" if it is not set. environ
// holds the environment as NAME=value.
func NewProviders(get func(key string) string, environ []string) *Providers {
	p := &Providers{
		Unusable:  map[string]error{},
		byName:    map[string]provider{},
		reference: regexp.MustCompile(referencePattern),
	}
	classes, restricted := SystemProperty(environ, allowedProviders)
	for _, name := range config.SplitList(get(KeyProviders)) {
		prefix := KeyProviders + "." + name + "."
		unusable := func(key string, err error) {
			p.Unusable[prefix+key] = err
			p.byName[name] = func(_, _ string) (string, error) { return "", fmt.Errorf("%s%s: %w", prefix, key, err) }
		}
		class := strings.TrimSpace(get(prefix + "class"))
		paths := config.SplitList(get(prefix + "param.allowed.paths"))
		switch short := class[strings.LastIndexByte(class, '.')+1:]; {
		case restricted && !slices.Contains(config.SplitList(classes), class):
			unusable("class", fmt.Errorf("-D%s does not allow this class; add it there", allowedProviders))
		case short == "FileConfigProvider":
			p.byName[name] = p.fileProvider(paths)
		case short == "DirectoryConfigProvider":
			p.byName[name] = p.directoryProvider(paths)
		case short == "EnvVarConfigProvider":
			pattern := cmp.Or(strings.TrimSpace(get(prefix+"param.allowlist.pattern")), ".*")
			allowed, err := regexp.Compile(`^(?:` + pattern + `)$`)
			if err != nil {
				unusable("param.allowlist.pattern", fmt.Errorf("%w; write a pattern without lookaround, such as KAFKA_.*", err))
				continue
			}
			p.byName[name] = environmentProvider(allowed, environ)
		default:
			unusable("class", fmt.Errorf("%s; write %sFileConfigProvider, or DirectoryConfigProvider or EnvVarConfigProvider there",
				"Klamm loads no Java classes", "org.apache.kafka.common.config.provider."))
		}
	}
	return p
}

// Expand replaces the references in a value. References to providers that are not declared stay as they are, as in Kafka.
func (p *Providers) Expand(value string) (string, error) {
	if len(p.byName) == 0 {
		return value, nil
	}
	var b strings.Builder
	for {
		at := p.reference.FindStringSubmatchIndex(value)
		if at == nil {
			return b.String() + value, nil
		}
		replacement := value[at[0]:at[1]]
		if get, ok := p.byName[value[at[2]:at[3]]]; ok {
			path := ""
			if at[4] >= 0 {
				path = value[at[4]:at[5]]
			}
			resolved, err := get(path, value[at[6]:at[7]])
			if err != nil {
				return "", fmt.Errorf("%s cannot be read: %w", replacement, err)
			}
			replacement = resolved
		}
		b.WriteString(value[:at[0]] + replacement)
		if b.Len() > MaxBytes {
			return "", fmt.Errorf("its references expand to more than the limit of %d MiB", MaxBytes>>20)
		}
		value = value[at[1]:]
	}
}

// ReferencedFiles returns the files that the references in a value name, whichever providers they have.
func ReferencedFiles(value string) (files []string) {
	if !strings.Contains(value, "${") {
		return nil
	}

	for _, match := range regexp.MustCompile(referencePattern).FindAllStringSubmatch(value, -1) {
		path, key := match[2], match[3]
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			files = append(files, filepath.Join(path, key))
		} else if err == nil {
			files = append(files, path)
		}
	}
	return files
}

// fileProvider reads keys from properties files.
func (p *Providers) fileProvider(allowed []string) provider {
	return func(path, key string) (string, error) {
		if err := checkPath(allowed, path); err != nil {
			return "", err
		}
		if err := p.checkFile(path, allowed); err != nil {
			return "", err
		}
		f, err := ReadFile(path)
		if err != nil {
			return "", err
		}
		value, ok := f.Map()[key]
		if !ok {
			return "", fmt.Errorf("%s has no key %s", path, key)
		}
		return value, nil
	}
}

// directoryProvider reads whole files from directories.
func (p *Providers) directoryProvider(allowed []string) provider {
	return func(dir, name string) (string, error) {
		if name != filepath.Base(name) {
			return "", errors.New("the name of a file cannot have a directory")
		}
		if err := checkPath(allowed, dir); err != nil {
			return "", err
		}
		path := filepath.Join(dir, name)
		if err := p.checkFile(path, allowed); err != nil {
			return "", err
		}
		data, err := text.ReadFileBytes(path, MaxBytes)
		return string(data), err
	}
}

func (p *Providers) checkFile(path string, allowed []string) error {
	if p.CheckFile == nil {
		return nil
	}
	return p.CheckFile(path, allowed)
}

// environmentProvider reads the variables whose names are allowed.
func environmentProvider(allowed *regexp.Regexp, environ []string) provider {
	return func(_, name string) (string, error) {
		if !allowed.MatchString(name) {
			return "", fmt.Errorf("%s does not match allowlist.pattern", name)
		}
		value, ok := lookupEnv(environ, name)
		if !ok {
			return "", errors.New("there is no such variable")
		}
		return value, nil
	}
}

// checkPath refuses a path that leads outside the allowed ones, also through a symbolic link. An empty list allows all paths.
func checkPath(allowed []string, path string) error {
	if len(allowed) == 0 {
		return nil
	}
	target := realPath(path)
	for _, dir := range allowed {
		if rest, err := filepath.Rel(realPath(dir), target); err == nil && filepath.IsLocal(rest) {
			return nil
		}
	}
	return fmt.Errorf("%s is not in allowed.paths", path)
}

// realPath returns the absolute path without symbolic links. The part that does not exist stays as it is.
func realPath(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	} else if dir := filepath.Dir(path); dir != path {
		path = filepath.Join(realPath(dir), filepath.Base(path))
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
