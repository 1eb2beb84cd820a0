package app

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
)

// Progress shows the progress of a long command in one line on standard error, if that is a terminal. Several
// goroutines may use it at the same time.
type Progress struct {
	a     *App
	label string
	began time.Time

	mu    sync.Mutex
	total int64 // 0 if unknown
	done  int64
	bytes int64
	drawn time.Time
	width int // of the line on the screen
}

// Progress starts a progress line with a label. total is the expected number of records, 0 if unknown. The caller must
// call Done at the end.
func (a *App) Progress(label string, total int64) *Progress {
	now := a.Time()
	return &Progress{a: a, label: label, total: total, began: now, drawn: now}
}

// Add adds to the counts of records and bytes, and redraws the line up to five times a second. It may be called on a nil Progress.
func (p *Progress) Add(records, bytes int64) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += records
	p.bytes += bytes

	now := p.a.Time()
	if now.Sub(p.drawn) < 200*time.Millisecond {
		return
	}

	p.drawn = now
	if p.a.Talking() { // this takes system calls
		p.draw(p.line(now))
	}
}

// Show replaces the line with a text, at most five times a second, for progress that is not counted in records.
func (p *Progress) Show(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.a.Time(); p.a.Talking() && (p.width == 0 || now.Sub(p.drawn) >= 200*time.Millisecond) {
		p.drawn = now
		p.draw(text)
	}
}

// line returns the text to show.
func (p *Progress) line(now time.Time) string {
	took := now.Sub(p.began)
	rate := float64(p.done) / max(took.Seconds(), 0.001)
	s := fmt.Sprintf("%s %d", p.label, p.done)
	if p.total > 0 {
		part := min(float64(p.done)/float64(p.total), 1)
		filled := int(part * 20)
		s = fmt.Sprintf("%s [%s%s] %3.0f%%  %d of %d", p.label, strings.Repeat("#", filled), strings.Repeat(".", 20-filled), part*100, p.done, p.total)
	}
	s += fmt.Sprintf("  %.0f/s  %s", rate, humanize.Bytes(p.bytes))
	if p.total > p.done && rate > 0 && p.done > 0 {
		s += "  " + humanize.Duration(time.Duration(float64(p.total-p.done)/rate*float64(time.Second)).Round(time.Second)) + " left"
	}
	return s
}

// draw replaces the line on the screen.
func (p *Progress) draw(s string) {
	pad := max(p.width-len(s), 0)
	fmt.Fprintf(p.a.Err, "%s%s%s", control(p.a.Err, "\r"), s, strings.Repeat(" ", pad))
	p.width = len(s)
}

// Done removes the line, and returns the counts and the time since the beginning. It may be called on a nil Progress.
func (p *Progress) Done() (records, bytes int64, took time.Duration) {
	if p == nil {
		return 0, 0, 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.width > 0 {
		p.draw("")
		fmt.Fprint(p.a.Err, control(p.a.Err, "\r"))
	}
	return p.done, p.bytes, p.a.Time().Sub(p.began)
}

// Summary returns the counts for the last message of a long command, with the rate if there were enough records. deed
// follows the counts, as in " written to orders"; it may be empty.
func Summary(records, bytes int64, deed string, took time.Duration) string {
	s := fmt.Sprintf("%s (%s)%s", humanize.Count(records, "record"), humanize.Bytes(bytes), deed)
	if records >= 1000 && took > 0 {
		s += fmt.Sprintf(" in %s, %.0f records/s", took.Round(time.Millisecond), float64(records)/took.Seconds())
	}
	return s
}

// Hide stops the drawing, for commands that print records to the same terminal. The Progress still counts.
func (p *Progress) Hide() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drawn = p.began.Add(100 * 365 * 24 * time.Hour)
}
