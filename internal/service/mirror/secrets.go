package mirror

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Secrets resolves the properties of mirrors with the service's config providers. A nil *Secrets has no providers, and allows no
// files.
type Secrets struct {
	// Reserved is out of reach for mirrors.
	secrets.Reserved

	providers map[string]string // the keys that declare them
	allowed   []string
	environ   []string
	prefix    string // of the service's keys in its file
}

// Resolve replaces the references in a mirror's properties, and checks the files that they name. scrub removes the secrets from a
// message, and is never nil. The error shows none.
//
// Pass the result to client.NewConfig without a function for secrets, which would run cmd: and read file: for any user.
func (s *Secrets) Resolve(values map[string]string) (resolved map[string]string, scrub func(string) string, err error) {
	if s == nil {
		s = new(Secrets)
	}

	providers := s.newProviders()
	resolved = make(map[string]string, len(values))
	var hidden []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value, provided, err := secrets.Expand(providers, values[key])
		hidden = slices.Concat(hidden, provided, secrets.In(key, value))
		if err == nil {
			err = s.checkDeclared(values[key])
		}
		if err == nil {
			err = s.files().CheckProperty(key, value)
		}
		if err != nil {
			scrub = secrets.NewScrubber(provided).Scrub
			what := "cannot use the mirror's " + key
			return nil, scrub, &failure.Error{Code: failure.CodeConfig, What: what, Why: scrub(err.Error())}
		}

		resolved[key] = strings.TrimRight(value, "\r\n") // a directory provider leaves the end of a file's last line
	}
	return resolved, secrets.NewScrubber(hidden).Scrub, nil
}

func (s *Secrets) newProviders() *properties.Providers {
	providers := properties.NewProviders(func(key string) string { return s.providers[key] }, s.environ)
	providers.CheckFile = s.files().CheckProvided
	return providers
}

func (s *Secrets) files() secrets.Files {
	return secrets.Files{
		User:       "mirror",
		Owner:      "service",
		AllowedKey: s.prefix + KeyAllowedPaths,
		Allowed:    s.allowed,
		Reserved:   s.Reserved,
	}
}

// checkDeclared refuses a reference to a provider that the service lacks. Kafka would send its text as the password.
func (s *Secrets) checkDeclared(value string) error {
	declared := config.SplitList(s.providers[properties.KeyProviders])
	for _, reference := range secrets.References(value) {
		name, rest, _ := strings.Cut(strings.Trim(reference, "${}"), ":")
		if !slices.Contains(declared, name) {
			return fmt.Errorf("the mirror service has no config provider %s; "+
				"add these lines to its configuration, and restart it: %s",
				name, strings.Join(s.declaration(declared, name, rest), "  "))
		}
	}
	return nil
}

// declaration returns the lines that add a provider, limited to what a reference needs. rest is the reference after the name.
func (s *Secrets) declaration(declared []string, name, rest string) []string {
	class, limit := "EnvVarConfigProvider", "allowlist.pattern="+rest
	if end := strings.LastIndexByte(rest, ':'); end >= 0 {
		class, limit = "FileConfigProvider", "allowed.paths="+filepath.Dir(rest[:end])
		if strings.HasPrefix(name, "dir") {
			class, limit = "DirectoryConfigProvider", "allowed.paths="+rest[:end]
		}
	}

	list := s.prefix + properties.KeyProviders
	return []string{
		list + "=" + strings.Join(append(declared, name), ","),
		list + "." + name + ".class=org.apache.kafka.common.config.provider." + class,
		list + "." + name + ".param." + limit,
	}
}
