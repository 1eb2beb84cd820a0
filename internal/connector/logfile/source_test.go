package logfile

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func TestTheSourceSurvivesACrashAtEveryPoint(t *testing.T) {
	connecttest.Source{
		Connector: Source{},
		Records:   4,
		ID:        func(r connect.Record) string { return r.Value.(string) },
		Setup: func(t testing.TB) map[string]string {
			dir := t.TempDir()
			err := errors.Join(
				os.WriteFile(dir+"/app.log.1.gz", []byte(gzipped("1\n2")), 0o600),
				os.WriteFile(dir+"/app.log", []byte("3\n\tat a\n{}\n"), 0o600),
			)
			if err != nil {
				t.Fatal(err)
			}
			return connecttest.Config("path="+dir+"/*.log", "topic=t", "batch.size=1")
		},
	}.Crash(t)
}

func TestStackTracesJoinTheLineBeforeThem(t *testing.T) {
	data, err := os.ReadFile("testdata/events.txt")
	if err != nil {
		t.Fatal(err)
	}
	events := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n====\n")

	run(t, nil, func(w *worker) {
		for line := range strings.Lines(strings.Join(events, "\n") + "\n") {
			w.append("app.log", line)
			w.drain(300 * time.Millisecond)
		}
		w.expect(events...)
	})
}

func TestTheKeysShapeTheEvents(t *testing.T) {
	for _, c := range []struct{ config, content, want, warning string }{
		{"multiline=false", "a\n b\n\nc\n", "a| b|c", ""},
		{`multiline.start.pattern=^\[`, "[1] a\nb\n{}\n[2] c\n", "[1] a\nb\n{}|[2] c", ""},
		{"text.field=message", "{\"a\": 1}\nb \"c\"\n{d}\n", `{"a": 1}|{"message":"b \"c\""}|{"message":"{d}"}`, ""},
		{"", "\uFEFFa\r\n b\r\nc\r", "a\n b|c", ""},
		{"", "\xff\xfea\x00\r\x00\n\x00\xe9\x00\n\x00", "a|é", ""},
		{"", "caf\xe9 é\n", "café é", "not UTF-8"},
		{"", strings.Repeat("\x00", 1<<20) + "a\n", "a", ""},
		{"max.event.bytes=64", strings.Repeat("x", 70) + "\nb\n", strings.Repeat("x", 64) + "|xxxxxx|b", "divided"},
		{"max.event.bytes=64", "a\n" + strings.Repeat(" ", 62) + "b\n", "a|" + strings.Repeat(" ", 62) + "b", "divided"},
	} {
		run(t, strings.Fields(c.config), func(w *worker) {
			w.write("app.log", c.content)
			w.expect(strings.Split(c.want, "|")...)
			w.expectWarnings(strings.FieldsFunc(c.warning, func(r rune) bool { return r == '|' })...)
		})
	}
}

func TestEventsLargerThanAChunkLoseNothing(t *testing.T) {
	content := "a\n" + strings.Repeat("\tat frame\n", 100_000) + strings.Repeat("é", 1<<20) + "\n"
	run(t, nil, func(w *worker) {
		w.write("app.log", content)
		w.drain(2 * time.Second)

		got := strings.ReplaceAll(strings.Join(w.events["app.log"], ""), "\n", "")
		if want := strings.ReplaceAll(content, "\n", ""); got != want {
			w.t.Errorf("got %d bytes, want %d", len(got), len(want))
		}
	})
}

func TestRotatedNamesBelongToTheirLog(t *testing.T) {
	for base, log := range map[string]string{
		"app.log": "app.log", "app.log.1": "app.log", "app.log.12.gz": "app.log", "app.log-20260131.zst": "app.log",
		"app.log.2026-01-31_12": "app.log", "app.1.log": "app.log", "app-2026-01-31.0.log.gz": "app.log",
		"app.log.old":  "app.log",
		"worker-1.log": "worker-1.log", "10.0.0.1.log": "10.0.0.1.log", "app.log.lock": "", ".app.log": "", "app.txt.1": "",
	} {
		var got string
		if readings := parseName(base, "*.log"); readings != nil {
			got = newLogSet(nil, []string{"app.log"}).choose(match{readings: readings, pattern: "*.log"}).log
		}
		if got != log {
			t.Errorf("%s belongs to %q, want %q", base, got, log)
		}
	}
}

func TestTheFirstStartReadsArchivesUnlessItBeginsAtTheEnd(t *testing.T) {
	const bzipped = "\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\x32\x29\x21\xbd\x00\x00\x00\xc8\x00\x00" +
		"\x10\x20\x00\x20\x00\x21\x00\x82\xb1\x77\x24\x53\x85\x09\x03\x22\x92\x1b\xd0"
	encoder, _ := zstd.NewWriter(nil)

	for position, old := range map[string][]string{"beginning": {"1", "2", "3", "4"}, "end": nil} {
		run(t, []string{"start.position=" + position}, func(w *worker) {
			w.write("app.log.3.bz2", bzipped)
			w.write("app.log.2.zst", string(encoder.EncodeAll([]byte("2\n"), nil)))
			w.write("app.log.1.gz", gzipped("3\n"))
			w.write("app.log", "4\n")
			w.expect(old...)

			w.stop()
			w.append("app.log", "5\n")
			w.expect("5")
			w.expectWarnings()
		})
	}
}

func TestOnlyTheFirstStartBeginsAtTheEnd(t *testing.T) {
	run(t, []string{"start.position=end"}, func(w *worker) {
		w.expect()
		if !strings.HasPrefix(w.step, "waiting for a file that matches") {
			w.t.Errorf("the step is %q", w.step)
		}

		w.stop()
		w.write("app.log", "1\n")
		w.expect("1")
	})
}

func TestALastLineWaitsForItsEndUntilItsFileIsAbandoned(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.write("app.log", "1\n2")
		w.drain(2 * abandonTime)
		w.expect("1")
		if !strings.HasPrefix(w.step, "waiting for the end of the last line") {
			w.t.Errorf("the step is %q", w.step)
		}

		w.append("app.log", "3")
		w.rename("app.log", "app.log.1")
		w.drain(2 * abandonTime)
		w.expect("23")
	})
}

func TestAFileThatLeavesThePatternsIsReadToItsEndAndItsSlotIsReused(t *testing.T) {
	run(t, nil, func(w *worker) {
		for i := range 3 {
			w.write("app.log", fmt.Sprintln(i))
			w.write("empty.log", "")
			w.expect(fmt.Sprint(i))

			w.rename("app.log", "elsewhere")
			w.append("elsewhere", "late\n")
			w.expect("late")
			w.drain(closeDelay + forgetDelay)
			w.remove("elsewhere")
		}

		w.expectWarnings()
		if len(w.offsets) != 1 {
			w.t.Errorf("the offsets are %v", w.offsets)
		}
	})
}

func TestFilesWithTheSameHeaderAreDifferentFiles(t *testing.T) {
	header := strings.Repeat("#", 5000)
	run(t, nil, func(w *worker) {
		w.write("app.log", header+"\n1\n")
		w.expect(header, "1")

		w.stop()
		w.rename("app.log", "app.log.2")
		w.write("app.log.1", header+"\n2\n")
		w.write("app.log", header+"\n3\n")
		w.expect(header, "2", header, "3")
		w.expectWarnings()
	})
}

func TestACopyThatLacksTheLastLinesIsNotReadAgain(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.write("app.log", "1\n2\n")
		w.expect("1", "2")

		w.write("app.log.1", "1\n")
		w.write("app.log", "3\n")
		w.expect("3")
		w.expectWarnings("written to after it was copied")

		w.stop()
		w.expect()
	})
}

func TestWhatIsNotReadIsNamed(t *testing.T) {
	for warning, change := range map[string]func(*worker){
		"no rotated file continues it": func(w *worker) { w.write("app.log", "") },
		"begins with the same lines":   func(w *worker) { w.write("app.log.1", "1\n") },
		".xz is not supported":         func(w *worker) { w.write("app.log.1.xz", "x") },
		"invalid header":               func(w *worker) { w.write("app.log.1.gz", "this is not compressed") },
		"not a regular file":           func(w *worker) { w.must(os.Symlink(w.dir, w.path("link.log"))) },
		"refused by the worker":        func(w *worker) { w.write("secret.log", "x\n") },
	} {
		run(t, nil, func(w *worker) {
			w.checkPath = func(path string) error {
				if strings.HasSuffix(path, "secret.log") {
					return errors.New("refused by the worker")
				}
				return nil
			}
			w.write("app.log", "1\n")
			w.expect("1")

			change(w)
			w.drain(rotationTime + time.Second)
			w.expectWarnings(warning)
			if len(w.events) > 0 {
				w.t.Errorf("%s: got %q", warning, w.events)
			}

			w.append("app.log", "2\n")
			w.expect("2")
		})
	}
}

func TestABusyLogDoesNotStarveTheOthers(t *testing.T) {
	run(t, []string{"batch.size=2"}, func(w *worker) {
		w.write("a.log", strings.Repeat("{}\n", 100))
		w.write("b.log", "{}\n")
		w.commit(w.poll(time.Second))
		w.commit(w.poll(time.Second))
		if len(w.events["b.log"]) != 1 {
			w.t.Errorf("got %q", w.events)
		}
	})
}

func TestMistakesInKeysAndOffsetsAreRefused(t *testing.T) {
	for _, line := range []string{
		"path=/a/**.log", "path=/a/[", "path=/{a,b}", "multiline.start.pattern=(", "max.event.bytes=1",
	} {
		_, err := Source{}.Definition().Parse(connecttest.Config("path=a", "topic=t", line))
		if key, _, _ := strings.Cut(line, "="); !strings.HasPrefix(fmt.Sprint(err), key+": ") {
			t.Errorf("%s: got %v", line, err)
		}
	}

	moved := offset{log: "a", position: 10}.fields()
	moved["position"] = int64(5)
	for _, fields := range []map[string]any{moved, {"version": int64(3)}, {"position": int64(1)}} {
		if (Source{}).CheckOffset(connect.Config{}, partitionOf(0), fields) == nil {
			t.Errorf("%v was accepted", fields)
		}
	}
}
