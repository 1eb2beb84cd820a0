package logfile

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/testing/mutate"
)

const lineTime = "2026-01-31T12:00:00.123456789Z"

// wrap returns a runtime's lines for texts. A text is partial without a line feed, and on stderr after "!".
func wrap(format string, texts ...string) string {
	var file strings.Builder
	for _, text := range texts {
		stream := "stdout"
		if strings.HasPrefix(text, "!") {
			stream = "stderr"
			text = text[1:]
		}

		switch {
		case format == formatDocker:
			fmt.Fprintln(&file, intake.JSON(map[string]string{"log": text, "stream": stream, "time": lineTime}))
		case strings.HasSuffix(text, "\n"):
			fmt.Fprintf(&file, "%s %s F %s", lineTime, stream, text)
		default:
			fmt.Fprintf(&file, "%s %s P %s\n", lineTime, stream, text)
		}
	}
	return file.String()
}

func eachRuntime(t *testing.T, test func(w *worker, format string)) {
	for _, format := range []string{formatCRI, formatDocker} {
		for _, setting := range []string{format, formatContainer} {
			run(t, []string{"line.format=" + setting, "batch.size=1"}, func(w *worker) { test(w, format) })
		}
	}
}

func TestPartialLinesAreJoinedWhereverTheTaskRestarts(t *testing.T) {
	eachRuntime(t, func(w *worker, format string) {
		content := wrap(format, "a ", "b", "\n", "c", "!d", "e\n", "f\n", "!g\n", "\n", "1%\r2%\r\n",
			"!failed\n", "!\tat ", "!x\n", " other\n", `{"a":`, "1}\n")

		for text := range strings.SplitAfterSeq(content, "std") {
			w.append("app.log", text)
			w.commit(w.poll(time.Millisecond))
			w.stop()
		}
		w.expect("a b", "ce", "dg", "f", "1%\r2%", "failed\n\tat x", " other", `{"a":1}`)
		w.expectWarnings()
	})
}

func TestAPartialLineWaitsUnlessItHoldsUpOthers(t *testing.T) {
	eachRuntime(t, func(w *worker, format string) {
		w.append("app.log", wrap(format, "a\n", "b"))
		w.expect("a")
		if !strings.Contains(w.step, "the end of the last line") {
			w.t.Errorf("the step is %q", w.step)
		}

		w.append("app.log", wrap(format, "c", "!d\n"))
		w.expect("bc", "d")
		w.expectWarnings("without its end")

		w.stop()
		w.append("app.log", wrap(format, "e"))
		w.expect()
		w.rename("app.log", "app.log.1")
		w.append("app.log", wrap(format, "f\n")+"not wrapped\n")
		w.expect("e", "f", "not wrapped")
		w.expectWarnings("without its end", "line.format")
	})
}

func TestAWrappedLineLargerThanAChunkLosesNothing(t *testing.T) {
	const parts = 100
	part := strings.Repeat("€", 5000)

	eachRuntime(t, func(w *worker, format string) {
		w.write("app.log", strings.Repeat(wrap(format, part), parts)+wrap(format, "\n"))
		w.drain(2 * time.Second)

		if got := strings.Join(w.events["app.log"], ""); got != strings.Repeat(part, parts) || w.warnings == nil {
			w.t.Errorf("got %d bytes, and the warnings %q", len(got), w.warnings)
		}
	})
}

func TestWhatTheRuntimeAddsBecomesHeaders(t *testing.T) {
	run(t, []string{"line.format=docker"}, func(w *worker) {
		w.write("app.log", `{"log":"{}\n","stream":"stderr","attrs":{"tag":"web"},"time":"`+lineTime+"\"}\n")

		got := map[string]any{}
		for _, header := range w.poll(time.Second)[0].Headers {
			got[header.Key] = header.Value
		}
		if fmt.Sprint(got) != `map[attrs:{"tag":"web"} stream:stderr time:`+lineTime+"]" {
			w.t.Error(got)
		}
	})
}

func FuzzContainerLog(f *testing.F) {
	for _, format := range []string{formatCRI, formatDocker} {
		mutate.Add(f, 30, []byte(wrap(format, "a", "!b\n", "c\n", " d\n", "e")))
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		var results []string
		for _, size := range []string{"batch.size=1", "batch.size=1000"} {
			run(t, []string{"line.format=container", size}, func(w *worker) {
				w.write("app.log.1.gz", gzipped(string(data)))
				w.drain(time.Millisecond)
				results = append(results, fmt.Sprintf("%q", w.events))
			})
		}

		if results[0] != results[1] {
			t.Errorf("the events depend on the batches: %s", results)
		}
	})
}
