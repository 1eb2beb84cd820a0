package reconcile

import (
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// Same reports whether brokers read two values of a key alike. They may describe a value in another spelling than it was
// set in.
func Same(key, x, y string) bool { return x == y || canonical(key, x) == canonical(key, y) }

func canonical(key, value string) string {
	value = strings.TrimSpace(value)

	switch key[strings.LastIndexByte(key, '.')+1:] {
	case "name", "target", "owner", "prefix": // which may look like numbers
		return value
	case "policy":
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(config.SplitList(value)))), ",")
	}

	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	if f, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	if lower := strings.ToLower(value); lower == "true" || lower == "false" {
		return lower
	}
	return value
}
