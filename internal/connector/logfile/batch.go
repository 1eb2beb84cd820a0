package logfile

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/connector/tail"
)

// maxBatchBytes ends a batch early.
const maxBatchBytes = 4 << 20

// ending is what counts as complete at the end of a file.
type ending int

const (
	nothingEnded ending = iota
	eventEnded          // the last event gets no more lines
	fileReplaced        // a partial line gets no more parts, because the next file has begun
	fileEnded           // the last line gets no more bytes either
)

// batch turns chunks of files into records.
type batch struct {
	env           connect.Env
	topic         string
	format        string
	textField     string
	maxRecords    int
	maxEventBytes int

	records  []connect.Record
	bytes    int // of the chunks, to which the records refer
	event    event
	origin   origin  // of the event's first line
	heldBack bool    // complete lines of the chunk wait for a partial one
	plain    [1]line // saves an allocation for each line
	key      any     // the current log

	divided, recoded, malformed, unfinished connect.Tally[struct{}]
}

func newBatch(env connect.Env) *batch {
	b := &batch{
		env:           env,
		topic:         env.Config.String("topic"),
		format:        env.Config.String("line.format"),
		textField:     env.Config.String("text.field"),
		maxRecords:    int(env.Config.Int("batch.size")),
		maxEventBytes: int(env.Config.Int("max.event.bytes")),
		event:         event{multiline: env.Config.Bool("multiline")},
	}
	if pattern := env.Config.String("multiline.start.pattern"); pattern != "" {
		b.event.start = regexp.MustCompile(pattern) // checkRegexp has accepted it
	}
	return b
}

func (b *batch) reset() {
	clear(b.records)
	b.records = b.records[:0]
	b.bytes = 0
}

func (b *batch) full() bool { return len(b.records) >= b.maxRecords || b.bytes >= maxBatchBytes }

// chunkBytes is enough for the longest event and the line that ends it, so that each chunk has a record.
func (b *batch) chunkBytes() int {
	const lineEndings = 16
	if b.format != formatPlain {
		return b.maxEventBytes + 2*b.wrappedBytes() + lineEndings
	}
	return max(2*b.maxEventBytes+lineEndings, 256<<10)
}

// addChunk adds the complete events of a chunk. It returns how many bytes they take, and what follows them.
func (b *batch) addChunk(log string, chunk *tail.Chunk, end ending) (used int, state readState) {
	b.key = log
	b.heldBack = false
	b.event.reset()
	if !chunk.AtEnd {
		end = nothingEnded
	}

	used, exhausted := b.addLines(chunk, end)
	isHolding := !b.event.empty()
	if exhausted && end >= eventEnded && isHolding {
		b.flush()
		used = chunk.Offset()
		isHolding = false
	}
	if used > 0 {
		b.bytes += len(chunk.Data)
	}

	switch {
	case !exhausted || !chunk.AtEnd:
		return used, behind
	case isHolding || b.heldBack:
		return used, holding
	case chunk.Rest() > 0:
		return used, unterminated
	}
	return used, atEnd
}

// addLines leaves the last event in b.event unless it is complete. exhausted is false if the batch became full first.
func (b *batch) addLines(chunk *tail.Chunk, end ending) (used int, exhausted bool) {
	for len(b.records) < b.maxRecords {
		before := chunk.Offset()
		chunk.SkipZeros()
		if chunk.Offset() > before {
			b.flush()
			before = chunk.Offset()
		}
		if b.event.empty() {
			used = before
		}

		lines := b.nextLines(chunk, end)
		if len(lines) == 0 {
			return used, true
		}

		for _, l := range lines {
			joins := l.stream == b.origin.stream && b.event.continuesWith(l.text)
			if joins && chunk.Offset()-used > b.maxEventBytes {
				b.warnOfDivision()
				joins = false
			}
			if !joins {
				b.flush()
				b.origin = l.origin
				used = before
			}

			if l.partial {
				b.warnOfUnfinished()
			}
			if complete := b.event.add(l.text); complete || l.partial {
				b.flush()
			}
		}

		// No task can resume between lines whose parts alternate, and a chunk has no room to hold a longer event.
		if len(lines) > 1 || b.format != formatPlain && chunk.Offset()-used > b.maxEventBytes {
			b.flush()
		}
		if b.event.empty() {
			used = chunk.Offset()
		}
	}
	return used, false
}

// nextLines returns the next line, if it is complete. Only a container's log can have several at once.
func (b *batch) nextLines(chunk *tail.Chunk, end ending) []line {
	if b.format != formatPlain {
		return b.nextUnwrapped(chunk, end)
	}

	text, ok := b.nextLine(chunk, end, b.maxEventBytes)
	if !ok {
		return nil
	}
	b.plain[0].text = text
	return b.plain[:]
}

func (b *batch) nextLine(chunk *tail.Chunk, end ending, limit int) (string, bool) {
	if chunk.Exceeds(limit) {
		b.warnOfDivision()
		return chunk.Cut(limit), true
	}

	line, ok := chunk.Next()
	if !ok && end == fileEnded && chunk.Rest() > 0 {
		return chunk.Cut(limit), true
	}
	return line, ok
}

// flush makes a record of the current event, if there is one.
func (b *batch) flush() {
	if b.event.empty() {
		return
	}
	text := b.event.text()
	b.event.reset()

	if b.format == formatPlain {
		b.addRecord(text)
		return
	}
	if b.origin.stream == "" {
		b.warnOfMalformed()
	}

	// A wrapped line could not be divided before it was unwrapped.
	if len(text) > b.maxEventBytes {
		b.warnOfDivision()
	}
	for rest := (tail.Chunk{Data: text}); rest.Rest() > 0; {
		b.addRecord(rest.Cut(b.maxEventBytes))
	}
}

func (b *batch) addRecord(text string) {
	if !utf8.ValidString(text) {
		if count, due := b.recoded.Add(struct{}{}); due {
			b.env.Warn("an event is not UTF-8, so its invalid bytes were read as Latin-1",
				"event", "connect_log_recoded", "path", b.key, "count", count)
		}
		text = intake.Repair(text)
	}
	if b.textField != "" && !(strings.HasPrefix(text, "{") && json.Valid([]byte(text))) {
		text = intake.JSON(map[string]string{b.textField: text})
	}

	record := intake.Record(b.topic, b.key, text)
	record.Headers = b.origin.headers()
	b.records = append(b.records, record)
}

func (b *batch) warnOfMalformed() {
	if count, due := b.malformed.Add(struct{}{}); due {
		b.env.Warn("a line does not have the format in line.format, so it was passed on as it is",
			"event", "connect_log_malformed", "path", b.key, "count", count)
	}
}

func (b *batch) warnOfUnfinished() {
	if count, due := b.unfinished.Add(struct{}{}); due {
		b.env.Warn("a partial line was passed on without its end, which becomes another record",
			"event", "connect_log_divided", "path", b.key, "count", count)
	}
}

func (b *batch) warnOfDivision() {
	if count, due := b.divided.Add(struct{}{}); due {
		b.env.Warn("an event is longer than max.event.bytes, so it was divided into several records",
			"event", "connect_log_divided", "path", b.key, "count", count)
	}
}
