package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// mirrorCause explains a group without members that is behind only in mirror topics. Its members run in the mirror's source, so
// it is not stuck. It returns false for any other group.
func mirrorCause(ctx context.Context, cl *client.Client, members int, behind []*facts) (Cause, bool) {
	if members > 0 {
		return Cause{}, false
	}

	names := slices.Compact(slices.Sorted(slices.Values(client.Map(behind, func(p *facts) string { return p.Topic }))))
	names = client.WithReadableConfig(ctx, names...)
	topics, _ := mirrored.Describe(ctx, cl, names...) // then it counts as any other group
	isWritable := func(t mirrored.Topic) bool { return t.Mirror == "" || mirroring.IsImport(t.Mirror) }

	first, ok := errors.AsType[*mirrored.Error](topics.Err())
	if !ok || len(topics) < len(names) || slices.ContainsFunc(topics, isWritable) {
		return Cause{}, false
	}

	why := fmt.Sprintf("It has no members here, and may still run in the source of mirror %s.", first.Mirror)
	return Cause{State: Waiting, Why: why, Try: "klamm mirror describe " + first.Mirror}, true
}
