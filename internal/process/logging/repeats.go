package logging

import (
	"hash/maphash"
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// repeatAfter is how long a warning or error with the same attributes is not logged again.
	repeatAfter = time.Minute
	// mostSaid is the maximum number of lines to remember.
	mostSaid = 4096
	// mostOfOne is how many lines with the same message one client can cause in that time, such as refusals for ever new names.
	mostOfOne = 100
)

// repeats keeps clients from filling the log. Whatever they repeat leads to one line per minute, with a count. Lines that differ are
// limited for each client, too.
type repeats struct {
	seed maphash.Seed

	mu     sync.Mutex // guards what follows
	said   map[uint64]said
	causes map[uint64]cause // by the hash of a message and who caused it
}

// cause is what a client has caused since a time.
type cause struct {
	at             time.Time
	lines, omitted int
}

// said is a line that was logged.
type said struct {
	at       time.Time
	repeated int // how often it has been suppressed since
}

func newRepeats() *repeats {
	return &repeats{seed: maphash.MakeSeed(), said: map[uint64]said{}, causes: map[uint64]cause{}}
}

// sum returns a hash of attributes, combined with the hash of earlier ones.
func (r *repeats) sum(before uint64, attrs ...slog.Attr) uint64 {
	for _, a := range attrs {
		v := a.Value.String()
		if a.Key == "remote" { // the port differs when a client connects again
			if host, _, err := net.SplitHostPort(v); err == nil {
				v = host
			}
		}
		before = before*31 + maphash.String(r.seed, a.Key+"="+v)
	}
	return before
}

// left reports whether to suppress a line. If not, repeated is how often it was suppressed since it was last logged, and omitted how many
// others were that its cause has led to. cause is 0 if no client is known.
func (r *repeats) left(line, by uint64, now time.Time) (repeated, omitted int, left bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.said[line]
	if known && now.Sub(last.at) < repeatAfter {
		last.repeated++
		r.said[line] = last
		return 0, 0, true
	}
	if by != 0 {
		c := r.causes[by]
		if now.Sub(c.at) >= repeatAfter {
			omitted = c.omitted
			c = cause{at: now}
		}
		if c.lines++; c.lines > mostOfOne {
			c.omitted++
			r.causes[by] = c
			return 0, 0, true
		}
		dropOld(r.causes, func(c cause) bool { return now.Sub(c.at) >= repeatAfter })
		r.causes[by] = c
	}
	dropOld(r.said, func(s said) bool { return now.Sub(s.at) >= repeatAfter })
	r.said[line] = said{at: now}
	return last.repeated, omitted, false
}

// dropOld deletes what is old from a map that is full, or everything if nothing is.
func dropOld[T any](m map[uint64]T, old func(T) bool) {
	if len(m) < mostSaid {
		return
	}
	maps.DeleteFunc(m, func(_ uint64, x T) bool { return old(x) })
	if len(m) >= mostSaid {
		clear(m)
	}
}

// isDenial reports whether a record is an entry of the audit log that a client without any right can cause.
func isDenial(rec slog.Record) (denied bool) {
	rec.Attrs(func(a slog.Attr) bool {
		denied = a.Key == "outcome" && a.Value.String() == string(audit.Denied)
		return !denied
	})
	return denied
}

// once returns the record to log, or false to suppress it. before is the sum of its logger's attributes.
func (r *repeats) once(before uint64, rec slog.Record) (slog.Record, bool) {
	if rec.Level < slog.LevelWarn && !isDenial(rec) {
		return rec, true
	}
	line := r.sum(before, slog.String("msg", rec.Message))
	var by slog.Attr // the user, or the address of somebody who has not logged in
	rec.Attrs(func(a slog.Attr) bool {
		line = r.sum(line, a)
		if a.Key == "principal" && a.Value.String() != auth.Anonymous.String() || a.Key == "remote" && by.Key == "" {
			by = a
		}
		return true
	})
	client := uint64(0)
	if by.Key != "" {
		client = r.sum(0, slog.String("msg", rec.Message), by)
	}
	repeated, omitted, left := r.left(line, client, rec.Time)
	if repeated > 0 || omitted > 0 {
		rec = rec.Clone()
	}
	if repeated > 0 {
		rec.AddAttrs(slog.Int("repeated", repeated))
	}
	if omitted > 0 {
		rec.AddAttrs(slog.Int("omitted", omitted))
	}
	return rec, !left
}
