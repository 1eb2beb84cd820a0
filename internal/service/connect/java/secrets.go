package java

import (
	"maps"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/secrets"
)

// secretSet has every secret that a JVM may know. One set serves all connectors, because a line of the JVM's log need not
// say whose it is. It is safe for concurrent use.
type secretSet struct {
	spec *spec.Worker

	mu       sync.Mutex // guards what follows
	known    map[string]bool
	scrubber secrets.Scrubber
}

func newSecretSet(w *spec.Worker) *secretSet { return &secretSet{spec: w, known: map[string]bool{}} }

// addConfig adds the secrets of a configuration. passwords are the keys that its plugins define as such.
func (s *secretSet) addConfig(config map[string]string, passwords []string) {
	found := s.spec.SecretsOf(store.Connector{Config: config, Runtime: store.Runtime{Passwords: passwords}})

	s.mu.Lock()
	defer s.mu.Unlock()

	before := len(s.known)
	for _, secret := range found {
		s.known[secret] = true
	}
	if len(s.known) > before {
		s.scrubber = secrets.NewScrubber(slices.Collect(maps.Keys(s.known)))
	}
}

func (s *secretSet) scrub(text string) string {
	s.mu.Lock()
	scrubber := s.scrubber
	s.mu.Unlock()

	return scrubber.Scrub(text)
}
