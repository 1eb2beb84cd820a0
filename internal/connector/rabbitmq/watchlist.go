package rabbitmq

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

const (
	// heldField is the field of a task's offset that has its watchlist, one message a line.
	heldField = "held"
	// returnTimeout is how long a task waits for another returned message before it takes the rest for missing.
	returnTimeout = 5 * time.Second
)

// watchlist has the messages at risk that a task or its predecessors could not copy. RabbitMQ tells no consumer when it
// drops one at the delivery limit, so the task warns of those that do not come again.
type watchlist struct {
	env        connect.Env
	partition  map[string]any
	messages   []string
	stored     string    // the field in the last offset
	deadline   time.Time // for the next message at risk; zero until the task waits for one
	overtaking connect.Tally[struct{}]
}

func newWatchlist(env connect.SourceEnv) *watchlist {
	w := &watchlist{env: env.Env, partition: map[string]any{"task": env.Task}}

	w.stored, _ = env.Offset(w.partition)[heldField].(string)
	if w.stored != "" && !env.DryRun {
		w.messages = strings.Split(w.stored, "\n")
	}

	return w
}

func (w *watchlist) add(d delivery) {
	if name := describe(d); !slices.Contains(w.messages, name) {
		w.messages = append(w.messages, name)
	}
}

// remove notes that a message at risk has been copied. A quorum queue puts one that is given back again behind the
// other returned ones, so they overtake it.
func (w *watchlist) remove(d delivery) {
	name := describe(d)
	w.messages = slices.DeleteFunc(w.messages, func(m string) bool { return m == name })
	w.deadline = time.Time{}

	queue := fmt.Sprintf("queue %q,", d.from.queue)
	if !slices.ContainsFunc(w.messages, func(m string) bool { return strings.HasPrefix(m, queue) }) {
		return
	}
	if n, warn := w.overtaking.Add(struct{}{}); warn {
		w.env.Warn("messages have overtaken one that an earlier task could not copy",
			"event", "connect_messages_reordered", "queue", d.from.queue, "count", n)
	}
}

// overdue returns a channel that delivers when the messages count as missing, or nil if there are none.
func (w *watchlist) overdue() <-chan time.Time {
	if len(w.messages) == 0 {
		return nil
	}

	if w.deadline.IsZero() {
		w.deadline = time.Now().Add(returnTimeout)
	}
	return time.After(time.Until(w.deadline))
}

func (w *watchlist) reportMissing() {
	for _, m := range w.messages {
		w.env.Warn("a message that could not be copied has not come again; unless another task or consumer has "+
			"taken it, RabbitMQ has dropped or dead-lettered it at the queue's delivery limit",
			"event", "connect_message_missing", "message", m)
	}

	w.messages = nil
}

// changed reports whether the list differs from the last offset.
func (w *watchlist) changed() bool {
	return strings.Join(w.messages, "\n") != w.stored
}

// offset returns the record that stores the list.
func (w *watchlist) offset() []connect.Record {
	w.stored = strings.Join(w.messages, "\n")
	return []connect.Record{{SourcePartition: w.partition, SourceOffset: map[string]any{heldField: w.stored}}}
}

// describe identifies a message across its deliveries, in one line.
func describe(d delivery) string {
	sum := crc32.ChecksumIEEE(d.Body)
	return fmt.Sprintf("queue %q, id %q, %d bytes, CRC-32 %08x", d.from.queue, d.MessageId, len(d.Body), sum)
}
