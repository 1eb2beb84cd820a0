package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Delete deletes groups of any type that have no members. It returns a failure for each name, which is nil if that group was deleted.
// noun is what failures call a group.
func Delete(ctx context.Context, cl *client.Client, noun string, names []string) []*failure.Error {
	results, err := cl.Admin.DeleteGroups(ctx, slices.Clone(names)...)
	return client.Map(names, func(name string) *failure.Error {
		r, ok := results[name]
		switch {
		case !ok:
			return failure.Wrap(cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "could not delete %s %s", noun, name)
		case errors.Is(r.Err, kerr.NonEmptyGroup) && noun == "group":
			return &failure.Error{
				Code: failure.CodeRefused, What: fmt.Sprintf("group %s was not deleted", name), Why: "a member joined in the meantime",
				Try: "klamm group members " + humanize.Quote(name),
			}
		case r.Err != nil:
			return failure.Refusal(r.Err, r.ErrMessage, "could not delete %s %s", noun, name)
		}
		return nil
	})
}
