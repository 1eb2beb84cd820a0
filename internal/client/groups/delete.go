package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// shareType is the type of share groups, which have commands of their own.
const shareType = "share"

// Noun returns what messages call a group of this type.
func (g Summary) Noun() string {
	if g.Type == shareType {
		return "share group"
	}
	return "group"
}

// Delete deletes groups of any type that have no members. It returns a failure for each, which is nil if that group was deleted.
func Delete(ctx context.Context, cl *client.Client, doomed []Summary) []*failure.Error {
	results, err := cl.Admin.DeleteGroups(ctx, client.Map(doomed, func(g Summary) string { return g.Group })...)
	return client.Map(doomed, func(g Summary) *failure.Error {
		r, ok := results[g.Group]
		switch {
		case !ok:
			return failure.Wrap(cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "could not delete %s %s", g.Noun(), g.Group)
		case errors.Is(r.Err, kerr.NonEmptyGroup):
			return joinedMeanwhile(g)
		case r.Err != nil:
			return failure.Refusal(r.Err, r.ErrMessage, "could not delete %s %s", g.Noun(), g.Group)
		}
		return nil
	})
}

func joinedMeanwhile(g Summary) *failure.Error {
	command := "klamm group members "
	if g.Type == shareType {
		command = "klamm share describe "
	}
	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("%s %s was not deleted", g.Noun(), g.Group),
		Why:  "a member joined in the meantime",
		Try:  command + humanize.Quote(g.Group),
	}
}
