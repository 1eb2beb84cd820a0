package service

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
)

// SharedOptions says where the values of the keys go that most services have.
type SharedOptions struct {
	// Command is the service's noun on the command line, and Title what messages call the service.
	Command, Title string
	// HTTP receives listeners, listeners.https.* and login.*.
	HTTP *HTTPOptions
	// Client receives the client properties.
	Client *map[string]string
	// Registry receives the properties for a schema registry. It is nil if the service uses none.
	Registry *map[string]string
}

// ErrNotOwnKey is what a service returns to [SharedOptions.Parse] for a key that it does not read itself.
var ErrNotOwnKey = errors.New("not one of the service's own keys")

// Parse reads the properties of a service, and offers each to setOwn first. It reports all errors, with prefix before
// each key. An unknown key is an error, so that a misspelled restriction does not go unnoticed.
func (s SharedOptions) Parse(properties map[string]string, prefix string, setOwn func(key, value string) error) error {
	s.HTTP.SSL = map[string]string{}
	s.HTTP.Login = map[string]string{}
	*s.Client = map[string]string{}
	if s.Registry != nil {
		*s.Registry = map[string]string{}
	}

	var errs []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		value := strings.TrimSpace(properties[key])
		err := setOwn(key, value)
		if errors.Is(err, ErrNotOwnKey) {
			err = s.set(key, value)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s%s: %w", prefix, key, err))
		}
	}
	return errors.Join(errs...)
}

func (s SharedOptions) set(key, value string) (err error) {
	registryKey, isRegistry := client.RegistryProperty(key)
	sslKey, isSSL := strings.CutPrefix(key, "listeners.https.")
	loginKey, isLogin := strings.CutPrefix(key, "login.")

	switch {
	case key == "listeners":
		s.HTTP.Listeners, err = ParseListeners(value)
	case isRegistry && s.Registry != nil:
		(*s.Registry)[registryKey] = value
	case isSSL:
		s.HTTP.SSL[sslKey] = value
	case isLogin:
		s.HTTP.Login[loginKey] = value
		return client.CheckProperty(loginKey)
	case client.KnownProperty(key):
		(*s.Client)[key] = value
	default:
		return fmt.Errorf("%s has no such key; klamm %s serve --help lists them", s.Title, s.Command)
	}
	return err
}
