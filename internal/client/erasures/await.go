package erasures

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// hideTimeout is the least time that AwaitHidden waits. A broker that has just failed is fenced within it.
const hideTimeout = 30 * time.Second

// AwaitHidden returns once every broker that serves clients knows the erasures of a request up to an id, the store has their
// lists, and the running mirrors have repeated them. From then on no reader, no restore and no failover gets their records.
func AwaitHidden(ctx context.Context, cl *client.Client, request string, last erasing.ID) error {
	return await(ctx, cl, request, func(answers map[int32]*erasing.Answer) string {
		return cmp.Or(awaitedOfBrokers(answers, last), awaitedOfMirrors(answers, last))
	})
}

// AwaitBrokers is AwaitHidden without the mirrors.
func AwaitBrokers(ctx context.Context, cl *client.Client, request string, last erasing.ID) error {
	return await(ctx, cl, request, func(answers map[int32]*erasing.Answer) string { return awaitedOfBrokers(answers, last) })
}

// await asks all brokers about a request until missing returns "".
func await(ctx context.Context, cl *client.Client, request string, missing func(map[int32]*erasing.Answer) string) error {
	ctx, cancel := context.WithTimeout(ctx, max(cl.Timeout, hideTimeout))
	defer cancel()

	awaited := "no broker has answered"
	for pause := backoff.New(5*time.Millisecond, 250*time.Millisecond); ; {
		if brokers, err := brokersOf(ctx, cl); err == nil {
			reason := missing(askAll(ctx, cl, brokers, erasing.Filter{Request: request}))
			if reason == "" {
				return nil
			}
			if ctx.Err() == nil {
				awaited = reason
			}
		}

		if !pause.Wait(ctx) {
			return &failure.Error{
				Code: failure.CodeTimeout,
				What: fmt.Sprintf("erasure %s is accepted and goes on, but its records can still be read or restored", request),
				Why:  awaited,
				Try:  "klamm topic erasures --request " + request + " --wait",
			}
		}
	}
}

// awaitedOfBrokers says what the answers of all brokers show to be missing, or returns "".
func awaitedOfBrokers(answers map[int32]*erasing.Answer, last erasing.ID) (reason string) {
	var silent []int32
	for _, broker := range slices.Sorted(maps.Keys(answers)) {
		answer := answers[broker]
		if answer == nil || answer.Latest < last {
			silent = append(silent, broker)
			continue
		}

		for _, s := range answer.Erasures {
			if s.Waits.Store {
				reason = cmp.Or(s.Problem, reason, "the store does not have its list yet")
			}
		}
	}
	if len(silent) > 0 {
		return fmt.Sprintf("%s not confirmed it", brokersHave(silent))
	}
	return reason
}

func awaitedOfMirrors(answers map[int32]*erasing.Answer, last erasing.ID) string {
	for _, m := range mirrorsBehind(answers, last) {
		if isRunning(m) {
			return fmt.Sprintf("mirror %s has not erased them in its cluster; klamm mirror describe there shows why", m.Name)
		}
	}
	return ""
}

func brokersHave(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d has", ids[0])
	}
	return fmt.Sprintf("brokers %s have", strings.Join(client.Map(ids, func(id int32) string { return fmt.Sprint(id) }), ", "))
}

// answerTimeout is how long askAll waits for a broker.
const answerTimeout = 3 * time.Second

// askAll returns the lists of some brokers. It has nil for each that does not answer.
func askAll(ctx context.Context, cl *client.Client, brokers []int32, f erasing.Filter) map[int32]*erasing.Answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	answers := make([]*erasing.Answer, len(brokers))
	var asking sync.WaitGroup
	for i, broker := range brokers {
		asking.Go(func() { answers[i], _ = ask(ctx, cl, broker, erasing.Query{List: &f}) })
	}
	asking.Wait()

	byBroker := map[int32]*erasing.Answer{}
	for i, broker := range brokers {
		byBroker[broker] = answers[i]
	}
	return byBroker
}
