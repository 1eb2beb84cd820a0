package nodeconfig

import (
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// OneNode returns the keys among values that cannot work on a single node, each with the value that it needs
// there: replication factors above 1, with which topics cannot be created and groups find no coordinator.
// min.insync.replicas is not among them, as a topic needs no more replicas in sync than it has.
func OneNode(keys *config.Set, values map[string]string) map[string]string {
	needs := map[string]string{}
	for name, value := range values {
		k, ok := keys.Lookup(config.Broker, name)
		if !ok || k.NoEffect != "" || !strings.HasSuffix(name, ".replication.factor") {
			continue
		}
		if n, err := strconv.Atoi(strings.TrimSpace(value)); err == nil && n > 1 {
			needs[name] = "1"
		}
	}
	return needs
}
