package commitlog

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// A pass reads every segment of a directory. One begins every scrubPeriod and takes scrubDuration at most, so the previous check
// of a segment is never a week old.
const (
	scrubPeriod   = 84 * time.Hour
	scrubDuration = 72 * time.Hour
	// scrubDelay is how long after a start the first pass of a directory begins. A start has enough to read.
	scrubDelay = time.Hour
	// scrubRate is the least speed of a pass, in bytes per second.
	scrubRate = 1 << 20
	// scrubSaveInterval is how much of a pass a crash can cost.
	scrubSaveInterval = time.Minute
	// maxSuspects limits the queue of suspect segments. Whoever finds it full meets the same trouble again.
	maxSuspects = 1024
)

// Scrubber looks for damage in the segments of a log directory before readers find it, in the disk's spare time. It also knows
// how often the directory has needed a repair. It is safe for concurrent use.
type Scrubber struct {
	d     *Dir
	wake  chan struct{} // there is a request or a suspect
	found chan struct{} // see DamageFound

	bytes, repairs prometheus.Counter

	mu sync.Mutex // guards what follows, and is never held across I/O
	// state is what scrubFile has, or is about to have.
	state scrubState
	// opened is when the process opened the directory.
	opened time.Time
	// requested says that Start was called, and that its pass has yet to begin. hurried says that this pass is under way.
	requested, hurried bool
	// done and total are bytes of the pass under way. total is what the logs had when it began or continued.
	done, total int64
	suspects    []suspect
}

// suspect is a segment that is shorter than it should be, or could not be read.
type suspect struct {
	store   *segmentStore
	segment *segment
}

// ScrubStatus describes the scrubs and the repairs of a log directory.
type ScrubStatus struct {
	// Complete says that a pass has ended. Age is how long ago the latest such pass began, so no check is older. Until then it
	// counts from the beginning of the first pass, or from the start of the process.
	Complete bool
	Age      time.Duration
	// Running says that a pass is under way or requested. It has read Done of about Total bytes.
	Running     bool
	Done, Total int64
	// Repairs is how many segments were repaired in the last seven days.
	Repairs int
}

func newScrubber(d *Dir) *Scrubber {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(scrubMetric(d.path, name, help)))
	}

	return &Scrubber{
		d:       d,
		wake:    make(chan struct{}, 1),
		found:   make(chan struct{}, 1),
		bytes:   counter("scrub_bytes_total", "Bytes that were read to look for damage."),
		repairs: counter("repairs_total", "Damaged segments that were repaired."),
		state:   loadScrubState(d.fs, d.path),
		opened:  d.opt.Now(),
	}
}

// Scrubber returns the directory's scrubber, which Run runs.
func (d *Dir) Scrubber() *Scrubber { return d.scrubber }

// DamageFound receives a value after damage was found in a log of the directory, by anybody. It is for a single receiver.
func (s *Scrubber) DamageFound() <-chan struct{} { return s.found }

// Start begins a new pass now, which is as fast as the disk's spare time allows.
func (s *Scrubber) Start() {
	s.mu.Lock()
	s.requested, s.done = true, 0
	s.mu.Unlock()

	cadence.Wake(s.wake)
}

// Status returns how far the scrubber is.
func (s *Scrubber) Status() ScrubStatus {
	now := s.d.opt.Now()

	s.mu.Lock()
	defer s.mu.Unlock()

	checked := cmp.Or(s.state.Checked, s.state.Began, s.opened)
	return ScrubStatus{
		Complete: !s.state.Checked.IsZero(),
		Age:      max(0, now.Sub(checked)),
		Running:  s.requested || !s.state.Began.IsZero(),
		Done:     s.done,
		Total:    max(s.done, s.total),
		Repairs:  len(s.state.recentRepairs(now)),
	}
}

// Check reads all segments of a log now, in the background of the disk. Log.Damage has what it finds.
func (s *Scrubber) Check(ctx context.Context, l *Log) error {
	return l.store.scrub(ctx, 0, func(_, bytes int64) error {
		s.bytes.Add(float64(bytes))
		return nil
	})
}

// collectors returns the scrubber's metrics.
func (s *Scrubber) collectors() []prometheus.Collector {
	opts := scrubMetric(s.d.path, "scrub_age_seconds", "Age of the oldest check of a segment for damage.")
	age := prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts), func() float64 { return s.Status().Age.Seconds() })

	return []prometheus.Collector{s.bytes, s.repairs, age}
}

func scrubMetric(dir, name, help string) prometheus.Opts {
	labels := prometheus.Labels{"directory": dir}
	return prometheus.Opts{Namespace: "klamm", Subsystem: "log", Name: name, Help: help, ConstLabels: labels}
}

// suspect has a segment checked soon.
func (s *Scrubber) suspect(store *segmentStore, seg *segment) {
	s.mu.Lock()
	if next := (suspect{store, seg}); len(s.suspects) < maxSuspects && !slices.Contains(s.suspects, next) {
		s.suspects = append(s.suspects, next)
	}
	s.mu.Unlock()

	cadence.Wake(s.wake)
}

// noteRepair counts a segment that was repaired.
func (s *Scrubber) noteRepair() {
	s.repairs.Inc()
	now := s.d.opt.Now()

	s.mu.Lock()
	s.state.addRepair(now)
	s.mu.Unlock()

	cadence.Wake(s.wake)
}

// errRestarted ends a pass because Start has asked for a new one.
var errRestarted = errors.New("another pass was requested")

// run scrubs until ctx ends. Only this goroutine writes scrubFile.
func (s *Scrubber) run(ctx context.Context) {
	defer s.save()

	for ctx.Err() == nil {
		if wait := s.begin(); wait > 0 {
			_ = s.pause(ctx, min(wait, scrubDelay)) // the wall clock may be corrected meanwhile
			continue
		}

		if s.pass(ctx) == nil {
			s.mu.Lock()
			s.state.finish()
			s.hurried = false
			s.mu.Unlock()
		}
		s.save()
	}
}

// begin begins a pass if one is due. Otherwise it returns how long it is until then.
func (s *Scrubber) begin() time.Duration {
	now := s.d.opt.Now()

	s.mu.Lock()
	defer s.mu.Unlock()

	wait := s.state.Checked.Add(scrubPeriod).Sub(now)
	switch {
	case s.requested:
		s.requested, s.hurried = false, true
	case !s.state.Began.IsZero(): // the last process has left it unfinished
		return 0
	case s.state.Checked.IsZero():
		if wait := scrubDelay - time.Since(s.d.began); wait > 0 {
			return wait
		}
	case wait > 0 && wait <= scrubPeriod: // a longer wait comes from a clock that was ahead
		return wait
	}

	s.state.begin(now)
	return 0
}

// pass reads the logs in the order of their names, from the state's position on.
func (s *Scrubber) pass(ctx context.Context) error {
	s.mu.Lock()
	first, offset := s.state.Log, s.state.Offset
	s.mu.Unlock()

	logs, err := s.logsFrom(ctx, first)
	if err != nil {
		return err
	}

	var owed time.Duration
	saved := time.Now()
	for _, l := range logs {
		name := l.name()
		if name != first {
			offset = 0
		}

		err := l.store.scrub(ctx, offset, func(next, bytes int64) error {
			owed += s.advance(name, next, bytes)
			if time.Since(saved) >= scrubSaveInterval {
				s.save()
				saved = time.Now()
			}

			pause := owed.Truncate(time.Second)
			owed -= pause
			return s.pause(ctx, pause)
		})
		if ctx.Err() != nil || errors.Is(err, errRestarted) {
			return errors.Join(ctx.Err(), err)
		}
		if err != nil && l.Failed() == nil {
			l.logger().Warn("a log could not be checked for damage", "event", "scrub_failed", "err", err)
		}
	}
	return nil
}

// logsFrom returns the logs whose names are not before first, sorted, and notes the size of the pass.
func (s *Scrubber) logsFrom(ctx context.Context, first string) ([]*Log, error) {
	// Right after a start, the logs have yet to be opened, and a pass would end without having read them.
	for wait := scrubSaveInterval - time.Since(s.d.began); wait > 0 && !s.isHurried(); {
		if err := s.pause(ctx, wait); err != nil {
			return nil, err
		}
		wait = scrubSaveInterval - time.Since(s.d.began)
	}

	var logs []*Log
	var done, total int64
	for l := range s.d.all() {
		size := l.Size()
		total += size
		if l.name() < first {
			done += size
		} else if size > 0 {
			logs = append(logs, l)
		}
	}
	slices.SortFunc(logs, func(a, b *Log) int { return strings.Compare(a.name(), b.name()) })

	s.mu.Lock()
	defer s.mu.Unlock()
	s.done, s.total = done, total
	return logs, nil
}

func (s *Scrubber) isHurried() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hurried
}

// advance notes that the pass has read some bytes, and continues at an offset of a log. It returns how long these bytes may take,
// so that the rest is spread over the time that is left.
func (s *Scrubber) advance(log string, offset, bytes int64) time.Duration {
	s.bytes.Add(float64(bytes))
	now := s.d.opt.Now()

	s.mu.Lock()
	defer s.mu.Unlock()

	s.state.advance(log, offset)
	s.done += bytes

	left := min(s.state.Began.Add(scrubDuration).Sub(now), scrubDuration)
	if s.hurried || left <= 0 {
		return 0
	}

	rate := max(scrubRate, float64(s.total-s.done)/left.Seconds())
	return time.Duration(float64(bytes) / rate * float64(time.Second))
}

// pause waits for d, and checks the suspects meanwhile. It returns an error if the pass under way has to end.
func (s *Scrubber) pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()

	for {
		s.mu.Lock()
		suspects, requested := s.suspects, s.requested
		s.suspects = nil
		s.mu.Unlock()

		for _, next := range suspects {
			_ = next.store.scrubSegment(ctx, next.segment, 0, func(_, _ int64) error { return nil }) // the next pass reports it
		}
		if requested {
			return errRestarted
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return nil
		case <-s.wake:
			s.save()
		}
	}
}

// save stores the state if it has changed. Without the file, a pass only begins earlier, so errors are ignored.
func (s *Scrubber) save() {
	s.mu.Lock()
	state := s.state
	s.state.changed = false
	s.mu.Unlock()

	if state.changed && s.d.Err() == nil {
		_ = state.store(s.d.fs, s.d.path)
	}
}
