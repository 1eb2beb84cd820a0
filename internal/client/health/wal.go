package health

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// checkWALs looks for volumes of write-ahead logs that hang or were abandoned. It returns nothing if there are none.
func (s *Cluster) checkWALs(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	brokers := s.Answering()
	found := make([][]saturation.WALProblem, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { found[i] = askLogDirs[saturation.WALProblem](ctx, cl, id, tagged.WALProblems) })
	}
	requests.Wait()

	return judgeWALs(brokers, found)
}

// judgeWALs fails the check if a volume hangs. An abandoned one only warns: it takes a restart to use it again, so it must not
// keep a rolling restart waiting.
func judgeWALs(brokers []int32, found [][]saturation.WALProblem) []Result {
	status := StatusWarning
	var details []string
	for i, problems := range found {
		for _, p := range problems {
			details = append(details, fmt.Sprintf("on broker %d, %s", brokers[i], p.Text))
			if p.Hung {
				status = statusBad
			}
		}
	}
	if len(details) == 0 {
		return nil
	}

	const remedy = "give klamm.wal.dirs a working disk with free space, then restart the node"
	return []Result{{"wal_dirs", status, strings.Join(details, "; "), remedy}}
}
