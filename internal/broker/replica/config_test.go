package replica

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/config"
)

func TestKeysAreASetAndTheirDefaultsAreValid(t *testing.T) {
	s, err := config.NewSet(ConfigKeys())
	must(t, err)
	for _, k := range s.Keys(config.Broker) {
		if !k.Null {
			must(t, k.Validate(k.Default))
		}
	}
	if s.Validate(config.Broker, "replica.fetch.max.bytes", "-1") == nil {
		t.Error("replica.fetch.max.bytes takes -1")
	}
}

func TestFetchOptionsHaveKafkasDefaults(t *testing.T) {
	s, err := config.NewSet(ConfigKeys())
	must(t, err)
	var unset FetchOptions
	unset.defaults()
	equal(t, FetchOptionsFrom(func(key string) string { return s.String(config.Broker, key, config.Layers{}) }), unset)
}
