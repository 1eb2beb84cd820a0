package node_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/protocol/wire/hostile"
)

// Client ids, names and commit metadata that are not UTF-8, and bytes after the last field, get an answer from every
// version of every API, as from Apache Kafka. The newest librdkafka sends such bytes whenever it lists topics.
func TestOddRequestsAreAnswered(t *testing.T) {
	n := boot(t, plan{dir: t.TempDir()})
	served := api.Services()
	asked := 0
	for _, f := range hostile.Odd() {
		if !slices.ContainsFunc(served, func(s api.Service) bool { return s.Key == f.Key && s.Min <= f.Version && f.Version <= s.Max }) {
			continue
		}
		asked++
		if o, _, err := throw(n.addr, &f); o != answered {
			t.Errorf("%s: the connection was closed, or there was no answer (%v)", f.Name, err)
		}
	}
	t.Logf("%d requests", asked)
}
