package logfile

import (
	"strings"

	"github.com/klamm/klamm/internal/connector/tail"
)

// minWrappedBytes holds the 16 KiB that runtimes put in one line, even if JSON needs six bytes for each.
const minWrappedBytes = 128 << 10

// wrappedBytes limits a line of a runtime's file, and the distance from a line's first part to its last.
func (b *batch) wrappedBytes() int { return max(2*b.maxEventBytes, minWrappedBytes) }

// nextUnwrapped returns the lines up to the next point where no stream is within a line, because a task can resume
// only there. If the chunk has no such point yet, it returns none and leaves the chunk as it was.
func (b *batch) nextUnwrapped(chunk *tail.Chunk, end ending) []line {
	chunk.OnlyLF = true
	start := *chunk

	var j joiner
	for chunk.Offset()-start.Offset() < b.wrappedBytes() {
		text, ok := b.nextLine(chunk, end, b.wrappedBytes())
		if !ok {
			// Complete lines do not wait long for the other stream.
			holdsOthers := len(j.lines) > len(j.open)
			if end >= fileReplaced || end == eventEnded && holdsOthers {
				break
			}

			b.heldBack = holdsOthers
			*chunk = start
			return nil
		}

		l, ok := unwrap(text, b.format)
		if !ok {
			l = line{text: text}
		}
		j.add(l)
		if len(j.open) == 0 {
			break
		}
	}

	for stream := range j.open {
		j.finish(stream)
	}
	return j.lines
}

// joiner joins partial lines. Those of stdout and stderr may alternate.
type joiner struct {
	lines []line               // in the order of their first parts
	open  map[string]*openLine // by stream
}

type openLine struct {
	index int
	text  strings.Builder
}

func (j *joiner) add(l line) {
	open := j.open[l.stream]
	if open == nil && !l.partial {
		l.text = strings.TrimSuffix(l.text, "\r")
		j.lines = append(j.lines, l)
		return
	}

	if j.open == nil {
		j.open = map[string]*openLine{}
	}
	if open == nil {
		open = &openLine{index: len(j.lines)}
		j.open[l.stream] = open
		j.lines = append(j.lines, l)
	}

	open.text.WriteString(l.text)
	if !l.partial {
		j.lines[open.index].partial = false
		j.finish(l.stream)
	}
}

func (j *joiner) finish(stream string) {
	open := j.open[stream]
	j.lines[open.index].text = strings.TrimSuffix(open.text.String(), "\r")
	delete(j.open, stream)
}
