package offsets

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// Readers returns, for each of some topics that has one, a group with members in a cluster that has offsets in the topic.
func Readers(ctx context.Context, cl *client.Client, topics map[string]*mirrors.Topic) (map[string]string, error) {
	listed, err := listGroups(ctx, cl, func(string) bool { return true })
	if err != nil {
		return nil, err
	}

	running := map[string]string{}
	for name, g := range listed {
		if g.members {
			running[name] = g.kind()
		}
	}

	readers := map[string]string{}
	for name, p := range read(ctx, cl, running, listed, topics) {
		if p.err != nil {
			return nil, fmt.Errorf("group %s: %w", name, p.err)
		}
		for _, c := range p.offsets {
			readers[c.Topic] = name
		}
	}
	return readers, nil
}
