package task

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/kafka/produce"
)

// holdTimeout limits the wait for the offsets of a connect.Holder, so that an outage does not delay its own report.
const holdTimeout = 2 * time.Second

// Session is the plugin's task of a source. It outlasts an attempt that leaves records of a [connect.Holder] uncopied,
// so that the next attempt need not fetch them again. The zero value is closed.
type Session struct {
	task   connect.SourceTask
	ctx    context.Context // for the task's methods
	cancel func()

	held   []connect.Record // polled from a Holder, and not copied yet
	singly bool             // the brokers have refused the held records together
	noted  bool             // the offsets of Hold are stored

	// These outlast Close. unpublished is how the last attempt has ended, until the frontier says so. frontierRefusal is why the
	// brokers have refused the frontier for good, or nil.
	unpublished     frontier.State
	frontierRefusal error
}

// open starts the plugin's task, unless it is still open.
func (s *Session) open(stop context.Context, plugin connect.Source, env connect.SourceEnv) error {
	if s.task != nil {
		return nil
	}

	s.ctx, s.cancel = context.WithCancel(stop)
	task, err := plugin.OpenSource(s.ctx, env)
	if err == nil {
		s.task = task
	}

	return err
}

// Close closes the plugin's task, if it is open.
func (s *Session) Close() error {
	open := *s
	*s = Session{unpublished: open.unpublished, frontierRefusal: open.frontierRefusal}

	if open.cancel != nil {
		defer open.cancel()
	}
	if open.task == nil {
		return nil
	}
	return panics.Catch(open.task.Close)
}

// copyHeld copies the session's records. After an error, the session keeps those that remain.
func (s *source) copyHeld(holder connect.Holder) error {
	session := s.Session

	for len(session.held) > 0 {
		count, err := s.copyNextHeld()
		if err != nil {
			s.noteHeld(holder)
			return err
		}
		session.held = session.held[count:]
	}

	session.held = nil
	session.singly = false
	session.noted = false
	return nil
}

// copyNextHeld returns how many of the held records it has dealt with. Once the brokers have refused some, it writes
// one at a time. That finds the record at fault, and keeps each further attempt from repeating the others.
func (s *source) copyNextHeld() (count int, err error) {
	records := s.Session.held
	if s.Session.singly {
		records = records[:1]
	}

	err = s.copy(records, nil)
	if _, refused := errors.AsType[*produce.WriteError](err); !refused {
		return len(records), err
	}

	switch {
	case !blamesRecord(err):
		s.Session.singly = s.Session.singly || !connect.IsRetriable(err)
		return 0, err
	case len(records) > 1:
		s.Session.singly = true
		return 0, s.replaceProducer()
	}

	bad := &recordError{stageProduce, "producer", err}
	l := sourceLoss(records, 0)
	if err := s.tolerate(s.stop, l, bad); err != nil {
		return 0, err
	}
	if err := s.replaceProducer(); err != nil {
		return 0, err
	}

	skipped := records[0]
	s.skipped(l.Position, bad, skipped.Key, skipped.Value)
	skipped.Topic = "" // only its offset remains
	return 1, s.copy([]connect.Record{skipped}, nil)
}

// blamesRecord reports whether a broker has refused a batch because of its content.
func blamesRecord(err error) bool {
	causes := []error{kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// noteHeld stores the offsets that the task wants its successor to find. If that fails, the next attempt tries again.
func (s *source) noteHeld(holder connect.Holder) {
	if s.Session.noted {
		return
	}

	ctx, cancel := context.WithTimeout(s.work, holdTimeout)
	defer cancel()

	commits, err := s.positions.Records(offsetsOf(holder.Hold()))
	s.Session.noted = err == nil && s.offsets.primary.Write(ctx, commits) == nil
}
