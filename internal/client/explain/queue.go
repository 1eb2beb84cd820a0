package explain

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
)

// unservedCause explains a queue that has no workers, and whose group has no offsets or does not exist yet. It returns false
// if the name is not a queue's.
func (e *explainer) unservedCause(ctx context.Context, name string, topics kadm.TopicDetails) (Cause, bool) {
	if !topics.Has(name) {
		return Cause{}, false
	}

	q, err := queues.Describe(ctx, e.cl, name)
	if err != nil {
		return Cause{}, false
	}

	if k, isCopy := mirrorCause(ctx, e.cl, 0, []*facts{{PartitionDetail: kadm.PartitionDetail{Topic: name}}}); isCopy {
		return k, true
	}

	const unserved = "It is a queue from which no worker has taken a job yet"
	switch {
	case q.Paused:
		return pausedQueueCause(name), true
	case q.Waiting == nil:
		why := unserved + ". Its jobs could not be counted."
		return Cause{State: Waiting, Why: why, Try: "klamm queue describe " + humanize.Quote(name)}, true
	case *q.Waiting == 0:
		return Cause{State: Moving, Why: unserved + ", and no job is waiting."}, true
	}

	return Cause{
		State: Stuck,
		Why:   fmt.Sprintf("%s, and %s waiting.", unserved, areText(int(*q.Waiting), "job")),
		Try:   "start its workers; if the queue is no longer used: klamm queue delete " + humanize.Quote(name),
	}, true
}

func pausedQueueCause(name string) Cause {
	return Cause{
		State: Waiting,
		Why:   "The queue is paused, so it delivers no jobs.",
		Try:   "klamm queue resume " + humanize.Quote(name),
	}
}
