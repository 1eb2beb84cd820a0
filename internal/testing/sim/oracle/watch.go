package oracle

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// watch follows the progress of a program.
type watch struct {
	began, changed time.Time
	// progress is the sum of the output records and the committed offsets.
	progress int64
	// caughtUp says that the program has committed the ends of its inputs.
	caughtUp bool
}

func newWatch() *watch { return &watch{began: time.Now(), changed: time.Now()} }

// wait lets some time pass, and looks again.
func (w *watch) wait(r *run) error {
	time.Sleep(max(time.Second, w.quiet()/4))
	committed, err := r.topics.committed()
	if err != nil {
		return err
	}

	progress := int64(r.reader.count())
	committed.Each(func(o kadm.Offset) { progress += o.At })
	if progress != w.progress {
		w.progress = progress
		w.changed = time.Now()
	}

	w.caughtUp = true
	for _, in := range r.inputs {
		// Neither a global table nor a push query commits.
		if in.topic == lookups || r.push != "" || r.topics.sizes[in.topic] == 0 {
			continue
		}

		ends, err := r.topics.ends(in.topic)
		if err != nil {
			return err
		}
		for partition, end := range ends {
			offset, _ := committed.Lookup(in.topic, partition)
			w.caughtUp = w.caughtUp && max(offset.At, 0) >= end
		}
	}
	return nil
}

func (w *watch) quiet() time.Duration { return time.Since(w.changed) }

func (w *watch) expired() bool { return w.quiet() > patience || time.Since(w.began) > maxTime }
