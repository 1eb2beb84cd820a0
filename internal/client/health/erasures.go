package health

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// Erasures is the name of the check for erased records that are still on a disk or in the tier.
const Erasures = "erasures"

// slowErasure is how long an erasure may take without a warning. A disk rewrites some terabytes in that time.
const slowErasure = 6 * time.Hour

// checkErasures returns nothing unless an erasure is under way.
func checkErasures(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, 2*BrokerTimeout) // one broker lists them, and then all are asked
	defer cancel()

	supported, err := erasures.Supported(ctx, cl)
	if err == nil && !supported {
		return nil
	}

	pending, err := erasures.Progress(ctx, cl, erasing.Filter{Pending: true})
	if err != nil {
		return []Result{Unknown(Erasures, "they cannot be listed", err)}
	}
	return judgeErasures(pending, cl.Now())
}

// judgeErasures takes those that are under way, the oldest first.
func judgeErasures(pending []erasures.Erasure, now time.Time) []Result {
	if len(pending) == 0 {
		return nil
	}

	oldest := pending[0]
	age := now.Sub(oldest.At)
	lines := []string{fmt.Sprintf("%s under way; the oldest, in topic %s, began %s",
		humanize.Count(len(pending), "erasure"), oldest.Topic, humanize.Ago(age))}

	result := Result{Check: Erasures, Status: statusOK}
	if age > slowErasure {
		result.Status, result.Try = StatusWarning, "klamm topic erasures --request "+oldest.Request
		lines = append(lines, client.Map(oldest.Copies, erasures.Copy.String)...)
	}

	result.Detail = strings.Join(lines, "\n")
	return []Result{result}
}
