package groups

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/auth"
)

// CheckName refuses a name with a stray space, unless a group of any type has it already. Kafka's tools do not call it.
func CheckName(ctx context.Context, cl *client.Client, name string) error {
	mistake := auth.CheckName("group", name)
	if mistake == nil {
		return nil
	}

	listed, _, err := List(ctx, cl)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(listed, func(g Summary) bool { return g.Group == name }):
		return nil
	}
	return failure.Invalid("%v", mistake)
}
