package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// checkWALs looks for volumes of write-ahead logs that hang or were abandoned. It returns nothing if there are none.
func (s *Cluster) checkWALs(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	brokers := s.Answering()
	found := make([][]string, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { found[i] = walProblems(ctx, cl, id) })
	}
	requests.Wait()

	problems := slices.Concat(found...)
	if len(problems) == 0 {
		return nil
	}

	// Only a restart ends it, so this must not keep a rolling restart waiting.
	const remedy = "give klamm.wal.dirs a working disk with free space, then restart the node"
	return []Result{{"wal_dirs", StatusWarning, strings.Join(problems, "; "), remedy}}
}

func walProblems(ctx context.Context, cl *client.Client, broker int32) []string {
	return client.Map(askLogDirs[string](ctx, cl, broker, tagged.WALProblems), func(problem string) string {
		return fmt.Sprintf("on broker %d, %s", broker, problem)
	})
}
