package logfile

import (
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
)

// The values of line.format.
const (
	formatPlain     = "plain"
	formatCRI       = "cri"
	formatDocker    = "docker"
	formatContainer = "container"
)

// line is a line that a program has written, or a part of one.
type line struct {
	origin
	text    string
	partial bool // the next line of the same stream continues it
}

// origin is what a container runtime notes about a line. It is zero for other lines.
type origin struct{ stream, time, attrs string }

var headerSchema = &connect.Schema{Type: connect.TypeString}

func (o origin) headers() (headers []connect.Header) {
	for _, pair := range [...][2]string{{"stream", o.stream}, {"time", o.time}, {"attrs", o.attrs}} {
		if pair[1] != "" {
			headers = append(headers, connect.Header{Key: pair[0], Schema: headerSchema, Value: pair[1]})
		}
	}
	return headers
}

func (o origin) valid() bool {
	_, err := time.Parse(time.RFC3339, o.time)
	return err == nil && (o.stream == "stdout" || o.stream == "stderr")
}

// unwrap reads a line of a container runtime's file.
func unwrap(text, format string) (line, bool) {
	if format == formatDocker || format == formatContainer && strings.HasPrefix(text, "{") {
		return unwrapDocker(text)
	}
	return unwrapCRI(text)
}

// unwrapCRI reads "TIME STREAM TAGS TEXT". Colons separate the tags, and the first is P for partial or F for full.
func unwrapCRI(text string) (l line, ok bool) {
	l.time, text, _ = strings.Cut(text, " ")
	l.stream, text, _ = strings.Cut(text, " ")
	tags, text, _ := strings.Cut(text, " ")
	tag, _, _ := strings.Cut(tags, ":")

	l.text = text
	l.partial = tag == "P"
	return l, l.valid() && (l.partial || tag == "F")
}

// unwrapDocker reads a line of the driver json-file, in which a text without a line feed is partial.
func unwrapDocker(text string) (l line, ok bool) {
	var entry struct {
		Log          *string
		Stream, Time string
		Attrs        json.RawMessage
	}

	// The decoder would replace invalid bytes silently.
	if !utf8.ValidString(text) || json.Unmarshal([]byte(text), &entry) != nil || entry.Log == nil {
		return l, false
	}

	l.origin = origin{stream: entry.Stream, time: entry.Time, attrs: string(entry.Attrs)}
	l.text = strings.TrimSuffix(*entry.Log, "\n")
	l.partial = len(l.text) == len(*entry.Log)
	return l, l.valid()
}
