package nodefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// UnknownKeys has a message for each key that its service does not know. Each begins with the key's place.
type UnknownKeys struct {
	// Slips are about keys that are one slip away from a known one. They are refused.
	Slips []string
	// Misspelled are about other keys that are close to a known one.
	Misspelled []string
	// Others are about the rest, which may be right for the Java product that the file was written for.
	Others []string
}

// UnknownServiceKeys checks the names of the keys that a node has for services, whether or not it runs them.
func UnknownServiceKeys(cfg nodeconfig.Config) (unknown UnknownKeys) {
	for _, key := range cfg.ServiceKeys {
		unknown.check(services.Named(nodeconfig.ServiceOf(key.Name)), key)
	}
	return unknown
}

// check adds a message if the service does not know a key. The name may have the service's prefix.
func (u *UnknownKeys) check(kind services.Kind, key nodeconfig.PlacedKey) {
	keys := kind.Keys()
	name := strings.TrimPrefix(key.Name, kind.Prefix())
	prefix := strings.TrimSuffix(key.Name, name)
	message := fmt.Sprintf("%s%s is unknown to %s", key.Place, key.Name, kind.Title)

	if intended := keys.Intended(name); intended != "" {
		message += "; did you mean " + prefix + intended + "?"
		if config.IsSlip(name, intended) {
			u.Slips = append(u.Slips, message)
		} else {
			u.Misspelled = append(u.Misspelled, message)
		}
		return
	}
	if keys.Knows(name) {
		return
	}

	var names []string
	for _, k := range keys {
		if !strings.HasSuffix(k.Name, "*") {
			names = append(names, k.Name)
		}
	}
	if near := failure.Nearest(name, names); near != "" {
		message += "; its most similar key is " + prefix + near
	}
	u.Others = append(u.Others, message)
}

// RefuseSlips returns an error if a key of a service that runs alone is one slip away from a known one.
func RefuseSlips(kind services.Kind, values map[string]string) error {
	var unknown UnknownKeys
	for _, name := range slices.Sorted(maps.Keys(values)) {
		unknown.check(kind, nodeconfig.PlacedKey{Name: name})
	}

	return unknown.refusal()
}

// refusal returns an error for the slips, or nil.
func (u *UnknownKeys) refusal() error {
	if len(u.Slips) == 0 {
		return nil
	}

	return errors.New(strings.Join(u.Slips, "\n"))
}

// addTo adds the messages to the error of a service, which knows neither the place of a key nor the intended one.
func (u *UnknownKeys) addTo(err error) error {
	for _, message := range slices.Concat(u.Slips, u.Misspelled, u.Others) {
		err = errors.Join(err, errors.New(message))
	}
	return err
}

// intendedServiceKey corrects the prefix of a key such as klamm.regsitry.listeners or klamm.restproxy.listeners. It
// returns "" unless the rest is a key of that service, or close to one.
func intendedServiceKey(key string) string {
	product, rest, _ := strings.Cut(key, ".")
	written, name, _ := strings.Cut(rest, ".")
	if _, few := service.Typos(product, "klamm"); !few {
		return ""
	}

	for _, kind := range services.All() {
		if _, few := service.Typos(written, kind.Name); !few && !strings.Contains(written, kind.Name) {
			continue
		}

		keys := kind.Keys()
		if intended := keys.Intended(name); intended != "" {
			return kind.Prefix() + intended
		}
		if keys.Knows(name) {
			return kind.Prefix() + name
		}
	}

	return ""
}
