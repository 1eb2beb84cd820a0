package erasures

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// watchTimeout is how long a Watch waits for one broker before it asks the next.
const watchTimeout = time.Second

// Watch tells a reader that keeps records of a topic in memory when to read them again. It is not safe for concurrent use.
type Watch struct {
	topic string
	seen  erasing.ID
	// brokers has those that are left to ask, beginning with the one that has answered last.
	brokers []int32
}

// NewWatch returns a Watch that has seen no erasure. Call Changed once before the first read.
func NewWatch(topic string) *Watch { return &Watch{topic: topic} }

// Changed reports whether records were erased since the last call. It returns once no broker serves those any more. That
// usually takes one request, and it reports false on a cluster that cannot erase.
func (w *Watch) Changed(ctx context.Context, cl *client.Client) (bool, error) {
	answer, err := w.ask(ctx, cl)
	if Unsupported(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for erased records: %w", err)
	}
	if len(answer.Erasures) == 0 {
		return false, nil
	}

	// The reader may fetch from a broker that is behind the one that has answered, and would then keep the records for good.
	last := answer.Erasures[len(answer.Erasures)-1]
	if !last.Done() {
		err := await(ctx, cl, last.Request, func(answers map[int32]*erasing.Answer) string {
			for broker, a := range answers {
				if a == nil || a.Latest < last.ID {
					return fmt.Sprintf("broker %d has not confirmed it", broker)
				}
			}
			return ""
		})
		if err != nil {
			return false, err
		}
	}

	w.seen = last.ID
	return true, nil
}

func (w *Watch) ask(ctx context.Context, cl *client.Client) (answer *erasing.Answer, err error) {
	q := erasing.Query{List: &erasing.Filter{Topics: []string{w.topic}, After: w.seen}}

	for isFresh := false; len(w.brokers) > 0 || !isFresh; w.brokers = w.brokers[1:] {
		if len(w.brokers) == 0 {
			if w.brokers, err = brokersOf(ctx, cl); err != nil {
				return nil, err
			}
			isFresh = true
		}

		// The last broker gets all the time, so that a slow link is no failure.
		asking, cancel := ctx, func() {}
		if !isFresh || len(w.brokers) > 1 {
			asking, cancel = context.WithTimeout(ctx, watchTimeout)
		}
		answer, err = ask(asking, cl, w.brokers[0], q)
		cancel()

		if err == nil || Unsupported(err) || ctx.Err() != nil {
			break
		}
	}
	return answer, err
}
