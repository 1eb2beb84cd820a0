package reconciler

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// compareStarts returns a note for each topic whose copy lacks old records that the original has. A restore of this cluster can
// leave it so, and no lag would show that. A reversed topic is left out, because its old records expire on their own.
func (r *Reconciler) compareStarts(ctx context.Context, v *clusterView) (notes []mirrors.Note) {
	names := where(v.topics, func(t *mirrors.Topic) bool { return t.Flows() && t.Since.IsZero() && t.Producer == nil })

	// The copies come first, because their starts follow the originals'.
	copies := v.offsets(ctx, v.partitions(names...), true, layout.Start)
	originals := v.offsets(ctx, v.partitions(names...), false, layout.Start)

	v.lacking = map[string]string{}
	for _, name := range names {
		var what string
		for _, id := range v.partitions(name) {
			if copied, original := copies[id], originals[id]; copied.Err == nil && original.Err == nil &&
				copied.Value > original.Value {
				what = fmt.Sprintf("partition %d of the copy lacks offsets %d to %d, which the original has",
					id.Index, original.Value, copied.Value-1)
			}
		}

		v.lacking[name] = what
		if r.failing.persists("start "+name, what != "") {
			try := fmt.Sprintf("klamm mirror resync %s %s", r.Handle.Name, name)
			notes = append(notes, mirrors.Note{Kind: "topic", Name: name, What: what, Try: try, Problem: true})
		}
	}
	return notes
}
