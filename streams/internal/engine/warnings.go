package engine

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// warningInterval is how often a warning that each record can cause is logged.
const warningInterval = time.Minute

// Warning is a kind of event that may have changed or delayed the results.
type Warning struct {
	Event string
	// Message describes the latest one, which happened at Time.
	Message string
	Count   int64
	Time    time.Time
}

// warnings logs warnings, and keeps the latest of each kind. It is safe for concurrent use.
type warnings struct {
	mu  sync.Mutex // guards all
	all []*warning
}

type warning struct {
	event    string
	message  string // without the facts
	describe func() string
	count    int64
	at       time.Time
	logged   time.Time
}

// warn logs and keeps a warning. attrs are pairs of names and values, as for slog.
func (w *warnings) warn(log *slog.Logger, event, message string, attrs ...any) {
	w.note(event, message, func() string {
		var facts []string
		for i := 0; i+1 < len(attrs); i += 2 {
			facts = append(facts, fmt.Sprintf("%v: %v", attrs[i], attrs[i+1]))
		}
		if len(facts) == 0 {
			return message
		}
		return fmt.Sprintf("%s (%s)", message, strings.Join(facts, ", "))
	})

	log.Warn(message, append([]any{"event", event}, attrs...)...)
}

// warnOfRecord is warn for an event that each record can cause. It logs the first one, and then one in each warningInterval.
func (w *warnings) warnOfRecord(log *slog.Logger, event, message string, record func() string) {
	count, due := w.note(event, message, func() string { return message + ": " + record() })
	if due {
		log.Warn(message, "event", event, "count", count, "record", record())
	}
}

// note returns how often the event has happened, and whether the last line about it is warningInterval old.
func (w *warnings) note(event, message string, describe func() string) (count int64, due bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	i := slices.IndexFunc(w.all, func(kept *warning) bool { return kept.event == event && kept.message == message })
	if i < 0 {
		i = len(w.all)
		w.all = append(w.all, &warning{event: event, message: message})
	}

	kept := w.all[i]
	kept.describe = describe
	kept.count++
	kept.at = time.Now()
	if due = kept.at.Sub(kept.logged) >= warningInterval; due {
		kept.logged = kept.at
	}

	return kept.count, due
}

// Warnings returns the instance's warnings, in the order in which they first happened.
func (in *Instance) Warnings() (all []Warning) {
	w := &in.warnings
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, kept := range w.all {
		all = append(all, Warning{Event: kept.event, Message: kept.describe(), Count: kept.count, Time: kept.at})
	}

	return all
}

func (t *thread) warn(event, message string, attrs ...any) {
	t.in.warnings.warn(t.log, event, message, attrs...)
}
