package nodeconfig

import (
	"cmp"

	"github.com/klamm/klamm/internal/storage/objectstore"
)

// store sets the store of tiered storage.
func (r *reader) store(cfg *Config) {
	options, objections := objectstore.ReadOptions(r.value)
	cfg.Store = options

	for _, o := range objections {
		switch {
		case o.Severity == objectstore.Warning:
			r.warn("%s=%s: %s; %s", o.Key, r.shown(o.Key), o.Reason, o.Remedy)
		case o.Severity == objectstore.NoStore && !r.source.Strict:
			r.warn("%s=%s: %s, so this node has no tiered storage; %s", o.Key, r.shown(o.Key), o.Reason, o.Remedy)
			cfg.StoreIgnored = cmp.Or(cfg.StoreIgnored, o.Key+": "+o.Reason+"; "+o.Remedy)
		default:
			r.fail(o.Key, o.Reason, o.Remedy)
		}
	}
}
