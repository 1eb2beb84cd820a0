package health

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Unknown returns the result of a check that could not look at everything. what says what is missing, and err why.
// Such a result does not fail the report, because the cluster may well be healthy.
func Unknown(check, what string, err error) Result {
	result := Result{Check: check, Status: statusUnknown, Detail: what + ": " + ErrorText(err)}
	if failure.From(err).Code == failure.CodeAuth {
		result.Try = "run the check as a user who has that right"
	}

	return result
}

// Incomplete is like Unknown, for a check that has its own words for what is missing and what to try.
func Incomplete(check, detail, try string) Result {
	return Result{Check: check, Status: statusUnknown, Detail: detail, Try: try}
}

// unanswered are the brokers that a check could not ask, each with the reason.
type unanswered map[int32]error

// askEach asks some brokers at the same time, for at most BrokerTimeout. The answers are in the order of the brokers.
func askEach[T any](
	ctx context.Context, brokers []int32, ask func(context.Context, int32) (T, error),
) ([]T, unanswered) {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	answers := make([]T, len(brokers))
	errs := make([]error, len(brokers))
	var requests sync.WaitGroup
	for i, id := range brokers {
		requests.Go(func() { answers[i], errs[i] = ask(ctx, id) })
	}
	requests.Wait()

	missed := unanswered{}
	for i, err := range errs {
		if err != nil {
			missed[brokers[i]] = err
		}
	}

	return answers, missed
}

// qualify returns the results of a check, which are from the brokers that have answered. A problem remains a problem.
// Otherwise the check is unknown unless all brokers have answered.
func (u unanswered) qualify(check string, results ...Result) []Result {
	if len(u) == 0 || slices.ContainsFunc(results, Result.isProblem) {
		return results
	}

	ids := slices.Sorted(maps.Keys(u))
	what := fmt.Sprintf("%s %s not reported it", humanize.Numbered("broker", ids), humanize.Pick(len(ids), "has", "have"))

	return []Result{Unknown(check, what, u[ids[0]])}
}
