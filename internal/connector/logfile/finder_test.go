package logfile

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestANumberIsAGenerationOnlyIfThereIsSuchALog(t *testing.T) {
	logs := map[string]string{
		"web": "web", "web-01": "web-01", "web-01.1": "web-01", "web-02": "web-02", "web-02-20260131": "web-02",
		"10.0.0.1": "10.0.0.1", "10.0.0.1.1": "10.0.0.1", "10.0.0.2.2026-01-31": "10.0.0.2",
		"a/worker.1.log": "worker.1.log", "a/worker.1.log.1": "worker.1.log",
		"b/worker.log": "worker.log", "b/worker.1.log": "worker.log",
		"syslog": "syslog", "old/syslog.1": "syslog", "gone.log.1": "gone.log", "day-2026-01-31.log": "day.log",
		"job-12345678.log": "job-12345678.log", "php.log.4711": "php.log.4711",
	}

	run(t, []string{"path=DIR/**"}, func(w *worker) {
		for file := range logs {
			w.write(file, file+"\n")
		}
		w.drain(rotationTime + time.Second)

		for file, log := range logs {
			if !slices.Contains(w.events[log], file) {
				w.t.Errorf("%s is not in %s: %q", file, log, w.events)
			}
		}
		w.expectWarnings()
	})
}

func TestAFileIsReadOnceIfItsLogAppearsLater(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.write("app.1.log", "1\n")
		w.expect()

		w.stop()
		w.write("app.2.log.gz", gzipped("1\n"))
		w.write("app.log", "2\n")
		w.remove("app.1.log")
		w.expect("2")
		w.expectWarnings()
	})
}

func TestLogsWithTheSameLinesAreNotCopies(t *testing.T) {
	run(t, []string{"path=DIR/*/*.log"}, func(w *worker) {
		for _, dir := range []string{"a", "b"} {
			w.write(dir+"/app.log.1", "started\n")
			w.write(dir+"/app.log", "ready\n")
		}
		w.expect("started", "started", "ready", "ready")
		w.expectWarnings()
	})
}

func TestTwoStarsMatchAnyDepth(t *testing.T) {
	for pattern, want := range map[string]string{
		"**/*.log": "0.log 1.log 2.log 3.log", "a/**/**/*.log": "1.log 2.log 3.log", "**/b/*.log": "2.log",
		"*/**/b/**/*.log": "2.log 3.log",
	} {
		run(t, []string{"path=DIR/" + pattern}, func(w *worker) {
			w.expect()
			for _, file := range []string{"0.log", "a/1.log", "a/b/2.log", "a/b/[c/3.log", "a/.git/4.log"} {
				w.write(file, "{}\n")
			}
			w.link("a/b/cycle", "..")
			w.drain(time.Second)

			if got := strings.Join(slices.Sorted(maps.Keys(w.events)), " "); got != want {
				w.t.Errorf("%s: got %s", pattern, got)
			}
			w.expectWarnings()
		})
	}
}

func TestTheKubeletsRotationsAreReadInOrderThroughLinks(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.write("pod/0.log", "1\n")
		w.write("pod/1.log", "another log\n")
		w.link("between/link", "../pod/0.log")
		w.link("app.log", "between/link")
		w.expect("1")

		w.stop()
		w.write("pod/0.log.20260131-120000.gz", gzipped("1\n2\n"))
		w.write("pod/0.log.20260131-130000", "3\n")
		w.must(os.Chtimes(w.path("pod/0.log.20260131-130000"), time.Time{}, time.Unix(1, 0)))
		w.remove("pod/0.log")
		w.expect("2", "3")
		w.expectWarnings()
	})
}

func TestALinkRevealsNothingOfAForbiddenDirectory(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.checkPath = func(path string) error {
			if target, _ := filepath.EvalSymlinks(path); strings.Contains(target, "secret") {
				return errors.New("refused")
			}
			return nil
		}
		w.write("secret/0.log", "2\n")
		w.write("secret/0.log.1", "1\n")
		w.link("app.log", "secret/0.log")

		w.expect()
		w.expectWarnings("app.log")
	})
}

func TestOffsetsWithoutARevisionRepeatNothing(t *testing.T) {
	run(t, nil, func(w *worker) {
		w.write("pod/0.log", "1\n")
		w.link("app.log", "pod/0.log")
		w.write("worker.1.log", "a\n")
		w.expect("1")

		w.stop()
		for _, fields := range w.offsets {
			delete(fields, revisionField)
			fields["log"] = strings.Replace(fields["log"].(string), "worker.1", "worker", 1)
		}
		w.write("pod/0.log.20260131-110000.gz", gzipped("0\n"))
		w.append("pod/0.log", "2\n")
		w.rename("pod/0.log", "pod/0.log.20260131-120000")
		w.write("pod/0.log.20260131-130000", "3\n")
		w.append("worker.1.log", "b\n")

		for range 2 {
			w.drain(rotationTime + time.Second)
			w.stop()
		}
		if got := fmt.Sprint(w.events); got != "map[app.log:[2 3] worker.1.log:[b]]" {
			w.t.Error(got)
		}
		w.expectWarnings()
	})
}

func TestAStartReadsEachFileOnlyAFewTimes(t *testing.T) {
	if _, err := os.Stat("/proc/self/io"); err != nil {
		t.Skip("this system does not count reads")
	}

	const logs, readsPerLog = 200, 30
	run(t, []string{"path=DIR/*/*.log"}, func(w *worker) {
		reads := func() (n int) {
			data, err := os.ReadFile("/proc/self/io")
			w.must(err)
			_, count, _ := strings.Cut(string(data), "syscr:")
			_, err = fmt.Sscan(count, &n)
			w.must(err)
			return n
		}

		// In the second round, each stored offset has lost its file.
		for round := range 2 {
			for i := range logs {
				w.write(fmt.Sprint(i, "/0.log.1"), fmt.Sprintf("{%d %d}\n", round, i))
			}

			before := reads()
			w.commit(w.poll(time.Second))
			w.stop()
			if n := reads() - before; n > logs*readsPerLog || len(w.events["0.log"]) != (round+1)*logs {
				w.t.Errorf("round %d: %d reads for %d events", round, n, len(w.events["0.log"]))
			}
		}
	})
}
