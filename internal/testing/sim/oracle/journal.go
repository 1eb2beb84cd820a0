package oracle

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// noticeKind says how a program has told its user something.
type noticeKind int

const (
	// warned is a warning in a log, a status, the processing log, or the answer to a statement.
	warned noticeKind = iota
	// restarted says that a thread goes back to its last commit. That promises a recovery, so it rarely excuses anything.
	restarted
	// failed is the failure of a query, which its server starts again.
	failed
	// stopped is the end of an application.
	stopped
)

// notice is something that a program has told its user.
type notice struct {
	kind noticeKind
	text string
}

// firstStop returns nil if no application has ended.
func firstStop(notices []notice) *notice {
	if i := slices.IndexFunc(notices, func(n notice) bool { return n.kind == stopped }); i >= 0 {
		return &notices[i]
	}
	return nil
}

// firstAlarm returns the first warning of lost records or state, or nil. A program that always gave one could never be wrong.
func firstAlarm(notices []notice) *notice {
	alarms := regexp.MustCompile(
		`streams_(late_records|offset_reset|offsets_missing|past_retention)` +
			`|a row is in no group`)
	if i := slices.IndexFunc(notices, func(n notice) bool { return alarms.MatchString(n.text) }); i >= 0 {
		return &notices[i]
	}
	return nil
}

// summary describes notices for a failure.
func summary(notices []notice) string {
	if len(notices) == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%d things, the last of which is: %.400s", len(notices), notices[len(notices)-1].text)
}

// cause says which notices excuse a wrong result after a hazard.
type cause struct {
	pattern *regexp.Regexp
	// mayStop accepts a stop, and mayRestart a restart of a thread. A warning is accepted unless mustStop is set.
	mayStop, mayRestart, mustStop bool
	// rows is a text that all wrong rows must contain.
	rows string
}

func stopOrWarn(pattern string) *cause {
	return &cause{pattern: regexp.MustCompile(pattern), mayStop: true}
}

// stopAt returns a cause for which a warning is not enough.
func stopAt(pattern string) *cause {
	return &cause{pattern: regexp.MustCompile(pattern), mayStop: true, mustStop: true}
}

// warnAbout returns a cause after which the program has to go on, and only the rows that contain a text may be wrong.
func warnAbout(rows, pattern string) *cause {
	return &cause{pattern: regexp.MustCompile(pattern), rows: rows}
}

// excuse returns the first notice that excuses a difference, or nil. A nil cause accepts none.
func (c *cause) excuse(d difference, notices []notice) *notice {
	if c == nil || !d.confinedTo(c.rows) {
		return nil
	}

	for _, n := range notices {
		accepted := n.kind == warned && !c.mustStop || n.kind == restarted && c.mayRestart || n.kind >= failed && c.mayStop
		if accepted && c.pattern.MatchString(n.text) {
			return &n
		}
	}
	return nil
}

// journal keeps what happens in a run. It is safe for concurrent use.
type journal struct {
	began time.Time

	mu      sync.Mutex // guards the fields below
	lines   []string
	notices []notice
}

func (j *journal) say(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, fmt.Sprintf("%9s ", time.Since(j.began).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

// note keeps a notice, unless it repeats another.
func (j *journal) note(from string, n notice) {
	j.mu.Lock()
	known := slices.Contains(j.notices, n)
	if !known {
		j.notices = append(j.notices, n)
	}
	j.mu.Unlock()

	if !known {
		j.say("%s: %s", from, n.text)
	}
}

func (j *journal) noticed() []notice {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.notices)
}

// forgetNotices keeps what was said so far from excusing what happens next.
func (j *journal) forgetNotices() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.notices = nil
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.lines, "\n")
}

// processLog is the slog.Handler of one process.
type processLog struct {
	journal *journal
	name    string
	// killed silences it, because the goroutines of a killed process take a while to end.
	killed *atomic.Bool
	attrs  []slog.Attr
}

func (l processLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo && !l.killed.Load()
}

func (l processLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	l.attrs = slices.Concat(l.attrs, attrs)
	return l
}

func (l processLog) WithGroup(string) slog.Handler { return l }

func (l processLog) Handle(_ context.Context, r slog.Record) error {
	r = r.Clone()
	r.AddAttrs(l.attrs...)
	text := r.Level.String() + " " + r.Message
	r.Attrs(func(a slog.Attr) bool {
		text += " " + a.String()
		return true
	})

	switch {
	case r.Level < slog.LevelWarn:
		l.journal.say("%s: %s", l.name, text)
	case strings.Contains(text, "event=streams_session_restarted"):
		l.journal.note(l.name, notice{restarted, text})
	case strings.Contains(text, "event=query_failed"):
		l.journal.note(l.name, notice{failed, text})
	default:
		l.journal.note(l.name, notice{warned, text})
	}
	return nil
}
