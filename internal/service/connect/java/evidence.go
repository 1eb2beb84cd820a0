package java

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	outOfMemory = "java.lang.OutOfMemoryError"
	// workerLogger says which jobs the JVM starts, before any code of their plugins runs.
	workerLogger = "org.apache.kafka.connect.runtime.Worker"
	// maxReportBytes is enough for the head of the report of a fatal error, which names the thread.
	maxReportBytes = 64 << 10
)

type evidencePatterns struct {
	job, stuckTask, failedTask, deadThread, abort, signal, report, currentThread, owner *regexp.Regexp
}

// The patterns are strict about an OutOfMemoryError, because an error may also quote one from another system.
var patterns = sync.OnceValue(func() evidencePatterns {
	const (
		worker = `^\w+\t` + workerLogger + `\t(?:\[.*?\] )?`
		kafka  = `^ERROR\torg\.apache\.kafka\.\S+\t`
		memory = `(java\.lang\.OutOfMemoryError(?:: [^\\]*)?)`
	)

	return evidencePatterns{
		job:       regexp.MustCompile(worker + `Creating (?:task (.+)-\d+|connector (.+) of type \S+)$`),
		stuckTask: regexp.MustCompile(worker + `Graceful stop of task (.+)-\d+ failed`),
		failedTask: regexp.MustCompile(kafka + `.*?Task\{id=(.+?)-\d+\} Task threw an uncaught and unrecoverable exception` +
			`.*?(?:restarted |\\nCaused by: )` + memory),
		deadThread: regexp.MustCompile(`^(?:Exception: |Exception in thread ".*" |` + strings.TrimPrefix(kafka, "^") +
			`[^\\]*(?:Uncaught exception in (?:thread|herder)|Unexpected exception in|Heartbeat thread failed)[^\\]* )` + memory),
		abort:         regexp.MustCompile(`^(?:Aborting|Terminating) due to ` + memory),
		signal:        regexp.MustCompile(`^#  ((?:SIG|EXCEPTION_)\w+) \(`),
		report:        regexp.MustCompile(`^# (.*hs_err_pid\d+\.log)$`),
		currentThread: regexp.MustCompile(`\nCurrent thread .*?JavaThread "(.*)"`),
		owner:         regexp.MustCompile(`(?:task-thread|connector-producer)-(.+)-\d+$|^connector-thread-(.+)`),
	}
})

// evidence is what the output of a JVM says about why it ends, or should. It is safe for concurrent use.
type evidence struct {
	mu        sync.Mutex // guards what follows
	previous  string     // the last line that Log4j has begun
	ran       map[string]bool
	lastStart time.Time

	cause      string // the JVM's own words for its end
	report     string // the path of its report of a fatal error
	isExternal bool   // it ends for a reason that no connector has given

	memoryError string    // the first OutOfMemoryError that the JVM has survived
	failedAt    time.Time // when a task has last failed with one
	isDamaged   bool      // such an error has hit more than the tasks of one connector

	// These connectors are suspects, the likeliest first.
	crashed, outOfMemory, stuck string
}

// note takes a line of the output, in which line breaks are escaped. What it keeps may have secrets.
func (e *evidence) note(line string) {
	e.mu.Lock()
	defer e.mu.Unlock()

	// The older Log4j prints an exception on lines of its own.
	switch {
	case strings.HasPrefix(line, outOfMemory):
		line = e.previous + " " + line
	case strings.HasPrefix(line, "Caused by: "+outOfMemory):
		line = e.previous + `\n` + line
	case strings.IndexByte(line, '\t') > 0:
		e.previous = line
	}

	switch {
	case strings.Contains(line, outOfMemory):
		e.noteMemory(line)
	case strings.Contains(line, workerLogger+"\t"):
		e.noteJob(line)
	case strings.HasPrefix(line, "# "):
		e.noteFatalError(line)
	case strings.Contains(line, "Uncaught exception in herder work thread"): // such as a missing right of the worker
		e.isExternal = true
	}
}

func (e *evidence) noteJob(line string) {
	if match := patterns().job.FindStringSubmatch(line); match != nil {
		if e.ran == nil {
			e.ran = map[string]bool{}
		}
		e.ran[match[1]+match[2]] = true
		e.lastStart = time.Now()
	}

	// System.exit never returns, so the task that has called it is the one that does not stop.
	if match := patterns().stuckTask.FindStringSubmatch(line); match != nil {
		e.stuck = match[1]
	}
}

// noteMemory looks for the errors at which the JVM does not end by itself, such as for direct buffers and threads.
func (e *evidence) noteMemory(line string) {
	if match := patterns().abort.FindStringSubmatch(line); match != nil {
		e.cause = match[1]
	}

	if match := patterns().failedTask.FindStringSubmatch(line); match != nil {
		e.memoryError = cmp.Or(e.memoryError, match[2])
		e.outOfMemory = cmp.Or(e.outOfMemory, match[1])
		e.failedAt = time.Now()
		e.isDamaged = e.isDamaged || match[1] != e.outOfMemory
	} else if match := patterns().deadThread.FindStringSubmatch(line); match != nil {
		e.memoryError = cmp.Or(e.memoryError, match[1])
		e.isDamaged = true
		e.isExternal = false
	}
}

func (e *evidence) noteFatalError(line string) {
	if match := patterns().signal.FindStringSubmatch(line); match != nil {
		e.cause = match[1]
		e.isExternal = strings.Contains(line, "sent by kill")
	}
	if match := patterns().report.FindStringSubmatch(line); match != nil {
		e.report = match[1]
	}
}

// readReport finds the thread in which a JVM has ended. It returns the path of the report if that is about an
// OutOfMemoryError, and otherwise "".
func (e *evidence) readReport(pid int) (memoryReport string) {
	e.mu.Lock()
	defer e.mu.Unlock()

	// Any plugin can print such a line, so no other file is touched.
	if filepath.Base(e.report) != fmt.Sprintf("hs_err_pid%d.log", pid) {
		return ""
	}

	file, err := os.Open(e.report)
	if err != nil {
		return ""
	}
	defer file.Close()

	head, _ := io.ReadAll(io.LimitReader(file, maxReportBytes)) // a part may do
	if thread := patterns().currentThread.FindSubmatch(head); thread != nil {
		if match := patterns().owner.FindStringSubmatch(string(thread[1])); match != nil {
			e.crashed = match[1] + match[2]
		}
	}

	if strings.HasPrefix(e.cause, outOfMemory) {
		return e.report
	}
	e.cause = cmp.Or(e.cause, "a fatal error") + ", described in " + e.report
	return ""
}

// ending returns the JVM's own words for its end, if it has any, and whether no connector can be the reason.
func (e *evidence) ending() (cause string, isExternal bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	return e.cause, e.isExternal
}

// memory returns the OutOfMemoryError that the JVM has survived, or "". Unless the JVM is damaged, only the tasks of
// one connector have failed, the last of them at failedAt.
func (e *evidence) memory() (text string, failedAt time.Time, isDamaged bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	return e.memoryError, e.failedAt, e.isDamaged
}

// jobs returns the connectors that have had a job in the JVM, and when the last job has started.
func (e *evidence) jobs() (ran map[string]bool, lastStart time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()

	ran = map[string]bool{}
	maps.Copy(ran, e.ran)
	return ran, e.lastStart
}

// hint returns the connector that is most likely to have ended the JVM, or "".
func (e *evidence) hint() string {
	e.mu.Lock()
	defer e.mu.Unlock()

	return cmp.Or(e.crashed, e.outOfMemory, e.stuck)
}
