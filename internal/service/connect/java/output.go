package java

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// maxLineBytes limits a line of the JVM's output, and maxShownBytes what is logged of it. The second is far lower, so
	// that no part shows of a secret that the first has cut.
	maxLineBytes  = 1 << 20
	maxShownBytes = 16 << 10
)

// An event is one line: its level, its logger and its text, separated by tabs. Kafka before 4.0 has the older Log4j.
const (
	log4j2Configuration = `appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.alwaysWriteExceptions=false
appender.out.layout.pattern=%%p\t%%c\t%%enc{%%X{connector.context}%%m %%ex}{CRLF}%%n
rootLogger.level=%s
rootLogger.appenderRef.out.ref=out
logger.jobs.name=` + workerLogger + `
logger.jobs.level=INFO
`
	log4jConfiguration = `log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%%p\t%%c\t%%X{connector.context}%%m%%n
log4j.rootLogger=%s,out
log4j.logger.` + workerLogger + `=INFO
`
)

// harmless are parts of errors that a healthy JVM logs.
var harmless = []string{
	"invalid key: " + store.KeyAuthority,
	"invalid key: " + store.KeyIsolation,
	"because it is unexpectedly null", // Klamm deletes the configurations of tasks
	"Uncaught exception in REST call", // the caller gets the error, or repeats the request
}

// logConfigurations returns the files that Log4j finds on the class path, by their names.
func logConfigurations(log *slog.Logger) map[string]string {
	level := "WARN"
	if log.Enabled(context.Background(), slog.LevelDebug) {
		level = "INFO"
	}

	return map[string]string{
		"log4j2.properties": fmt.Sprintf(log4j2Configuration, level),
		"log4j.properties":  fmt.Sprintf(log4jConfiguration, level),
	}
}

// output passes what a JVM prints on to the worker's log, without secrets. It is not safe for concurrent use.
type output struct {
	log     *slog.Logger
	secrets *secretSet

	evidence evidence

	line []byte
	// lastError is the best guess at why the JVM ends.
	lastError string
}

// Write implements io.Writer.
func (o *output) Write(data []byte) (int, error) {
	for part := range bytes.Lines(data) {
		o.line = append(o.line, part[:min(len(part), maxLineBytes-len(o.line))]...)
		if part[len(part)-1] == '\n' {
			o.emit(strings.TrimRight(string(o.line), " \r\n"))
			o.line = nil
		}
	}

	return len(data), nil
}

// emit logs a line one level lower than Java has, whose healthy worker warns of many things.
func (o *output) emit(line string) {
	o.evidence.note(line)

	// A secret may have a line break, or the two characters that stand for one.
	text := strings.NewReplacer(`\n`, "\n", `\r`, "").Replace(o.secrets.scrub(line))
	text = o.secrets.scrub(text)

	var level, logger string
	if fields := strings.SplitN(text, "\t", 3); len(fields) == 3 && fields[0] != "" {
		level, logger = fields[0], fields[1]
		text = fields[2]
	}
	shown := text[:min(len(text), maxShownBytes)]

	switch {
	case text == "", slices.ContainsFunc(harmless, func(part string) bool { return strings.Contains(text, part) }):
	case level == "ERROR", level == "FATAL":
		o.lastError = summarize(text)
		o.log.Warn("Java's worker reports an error", "event", "connect_java_error", "class", logger, "text", shown)
	case level == "WARN":
		o.log.Info("Java's worker reports a warning", "event", "connect_java_output", "class", logger, "text", shown)
	case level == "" && isFatal(text):
		o.lastError = shown
		o.log.Warn("Java's worker reports an error", "event", "connect_java_error", "text", shown)
	default:
		o.log.Debug("Java's worker reports", "event", "connect_java_output", "class", logger, "text", shown)
	}
}

// isFatal recognizes the lines with which the JVM itself gives up.
func isFatal(line string) bool {
	starts := []string{
		"Unrecognized ", "Invalid ", "Error: Could not find", "Error occurred", "Error opening", "Initial heap", "Too small",
		"Exception in thread", "Terminating due to", "Aborting due to",
	}
	return slices.ContainsFunc(starts, func(start string) bool { return strings.HasPrefix(line, start) })
}

// summarize returns the first line of a stack trace, and its root cause.
func summarize(trace string) string {
	summary, _, _ := strings.Cut(trace, "\n")

	const marker = "\nCaused by: "
	if at := strings.LastIndex(trace, marker); at >= 0 {
		cause, _, _ := strings.Cut(trace[at+len(marker):], "\n")
		if !strings.Contains(summary, cause) {
			summary += "; caused by " + cause
		}
	}

	return summary[:min(len(summary), maxShownBytes)]
}
