package topics

import (
	"slices"
	"strings"
)

// OfService reports whether a topic holds the state of a schema registry, a Connect worker, a SQL server or the mirror service.
// It knows only their default names.
func OfService(name string) bool {
	return strings.HasPrefix(name, "_klamm-") || strings.HasPrefix(name, "_klamm_") || strings.HasPrefix(name, "_confluent-") ||
		strings.Contains(name, "._klamm-sql-") || // behind the prefix of a team
		slices.Contains([]string{"_schemas", "connect-configs", "connect-offsets", "connect-status"}, name)
}
