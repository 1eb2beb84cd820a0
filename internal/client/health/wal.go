package health

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// checkWALs looks for volumes of write-ahead logs that hang or were abandoned. It returns nothing if there are none.
func checkWALs(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	found, missed := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]saturation.WALProblem, error) {
		return logdirs.Field[saturation.WALProblem](ctx, cl, id, tagged.WALProblems)
	})

	return missed.qualify(WALDirs, judgeWALs(brokers, found)...)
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
	return []Result{{WALDirs, status, strings.Join(details, "; "), remedy}}
}
