package nodeconfig

import (
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/properties"
)

// resolve replaces references to files and variables by what these contain, so that secrets need not be in server.properties.
func (r *reader) resolve() {
	providers := properties.NewProviders(r.value, r.source.Environment)
	for _, key := range slices.Sorted(maps.Keys(providers.Unusable)) {
		r.fail(key, providers.Unusable[key].Error(), "")
	}
	if len(providers.Unusable) > 0 {
		return
	}
	for _, p := range r.sorted() {
		var err error
		if p.value, err = providers.Expand(p.value); err != nil {
			r.errs = append(r.errs, fmt.Errorf("%s%s: %w", r.place(p), p.key, err))
		}
		r.values[p.key] = p
	}
}
