package health

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Scrubs is the name of the check that segments are read for damage, and that no disk keeps needing repairs.
const Scrubs = "scrubs"

const (
	// maxScrubAge is the age of a check from which a scrub is overdue.
	maxScrubAge = 7 * 24 * time.Hour
	// manyRepairs is the number of repairs in a week from which a disk is probably failing.
	manyRepairs = 5
)

// AskScrubs returns the scrubs of a broker's log directories. There are none if it does not scrub.
func AskScrubs(ctx context.Context, cl *client.Client, broker int32) ([]saturation.Scrub, error) {
	return logdirs.Field[saturation.Scrub](ctx, cl, broker, tagged.Scrubs)
}

// checkScrubs gives the age of the oldest check. It returns nothing before the first scrub has ended, unless that is overdue.
func checkScrubs(ctx context.Context, cl *client.Client, brokers []int32) []Result {
	// The check for damaged records names the brokers that do not answer.
	found, _ := askEach(ctx, brokers, func(ctx context.Context, id int32) ([]saturation.Scrub, error) {
		return AskScrubs(ctx, cl, id)
	})

	return judgeScrubs(brokers, found)
}

func judgeScrubs(brokers []int32, found [][]saturation.Scrub) []Result {
	var failing, overdue []string
	oldest, unchecked := -1.0, 0

	for i, scrubs := range found {
		for _, s := range scrubs {
			dir := fmt.Sprintf("%s on broker %d", s.Dir, brokers[i])
			if s.Repairs >= manyRepairs {
				failing = append(failing, fmt.Sprintf("%s has needed %d repairs in a week", dir, s.Repairs))
			}
			if s.AgeSeconds > maxScrubAge.Seconds() {
				overdue = append(overdue, fmt.Sprintf("%s was not checked for %s", dir, humanize.Seconds(s.AgeSeconds)))
			}

			if s.Complete {
				oldest = max(oldest, s.AgeSeconds)
			} else {
				unchecked++
			}
		}
	}

	switch {
	case len(failing) > 0:
		return []Result{{Scrubs, StatusWarning, humanize.Some(failing, 3, "and more"), "check that disk, and replace it"}}
	case len(overdue) > 0:
		return []Result{{Scrubs, StatusWarning, humanize.Some(overdue, 3, "and more"), "klamm node scrub"}}
	case oldest < 0:
		return nil
	}

	detail := fmt.Sprintf("the oldest check for damage is %s old", humanize.Seconds(oldest))
	if unchecked > 0 {
		detail += fmt.Sprintf("; the first one of %d more has yet to end", unchecked)
	}
	return []Result{{Check: Scrubs, Status: statusOK, Detail: detail}}
}
