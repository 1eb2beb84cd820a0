// Package logfile has the source that follows log files through rotation.
//
// Rotation moves content between names and inodes, so neither says what was read. A cursor therefore belongs to content:
// it has a position, and checksums of the first bytes and of the bytes before that position. The tracker finds the file that has
// this content now, and gives a new cursor to a file that is neither known nor a copy of another.
package logfile

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/connector/tail"
)

// Source writes a record for each event in the files that match its patterns. The key is the path of the log.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return connect.Definition{
		Class:          "klamm.connect.LogSourceConnector",
		CheckUndefined: connecttls.RefuseDemands,
		Upgrade:        intake.DefaultToStrings,
		Keys: []connect.Key{
			{
				Name: "path", Type: connect.KeyList, Required: true, Importance: connect.High, Validate: checkPatterns,
				Doc: "The patterns of the logs, such as /var/log/app/*.log. Their rotated and compressed files are read too.",
			},
			{Name: "topic", Required: true, Importance: connect.High, Doc: "The topic to write to."},
			{
				Name: "start.position", Default: "beginning", Values: []string{"beginning", "end"},
				Doc: "Whether a connector without offsets reads what the logs already have.",
			},
			{
				Name: "line.format", Default: formatPlain,
				Values: []string{formatPlain, formatCRI, formatDocker, formatContainer},
				Doc:    "How a container runtime has wrapped the lines. container takes both cri and docker.",
			},
			{Name: "multiline", Type: connect.KeyBoolean, Default: "true", Doc: "Whether to join the lines of stack traces."},
			{
				Name: "multiline.start.pattern", Validate: checkRegexp,
				Doc: "A regular expression that finds the first line of an event. It replaces the rules for stack traces.",
			},
			{
				Name: "multiline.timeout.ms", Type: connect.KeyInt, Default: "1000", Validate: connect.AtLeast(0),
				Importance: connect.Low, Doc: "How long the last event of a file waits for more lines.",
			},
			{Name: "text.field", Doc: "Wraps an event that is not a JSON object in one, with its text in this field."},
			{
				Name: "max.event.bytes", Type: connect.KeyInt, Default: "262144", Validate: checkEventBytes,
				Importance: connect.Low, Doc: "A longer event is divided into several records, with a warning.",
			},
			{
				Name: "batch.size", Type: connect.KeyInt, Default: "10000", Validate: connect.AtLeast(1),
				Importance: connect.Low, Doc: "How many events end a transaction.",
			},
		},
		Validate: func(c connect.Config) error {
			if !c.Bool("multiline") && c.String("multiline.start.pattern") != "" {
				return &connect.KeyError{Key: "multiline.start.pattern", Reason: "it needs multiline=true"}
			}
			return nil
		},
	}
}

// CanReplay implements connect.Replayer.
func (Source) CanReplay(connect.Config) bool { return true }

// CheckOffset implements connect.OffsetChecker.
func (Source) CheckOffset(_ connect.Config, partition, offset map[string]any) error {
	if offset == nil {
		return nil
	}
	if slot, ok := partition[slotField].(int64); !ok || slot < 0 || slot >= maxFiles {
		return fmt.Errorf("the partition needs a %q from 0 to %d", slotField, maxFiles-1)
	}

	_, err := parseOffset(offset)
	return err
}

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	t, err := newTracker(env)
	if err != nil {
		return err
	}
	defer t.close()

	if _, err := t.list(); err != nil {
		return err
	}
	if len(t.files) == 0 {
		// A task waits for the first file.
		return connect.Retriable(fmt.Errorf("no readable file matches %s; check the key path", env.Config.String("path")))
	}

	for _, f := range t.files {
		if f.archive == nil {
			tail.WarnIfUnterminated(env, f.handle)
		}
	}
	return nil
}

// OpenSource implements connect.Source.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	tracker, err := newTracker(env.Env)
	if err != nil {
		return nil, err
	}
	if err := tracker.restore(env.Offset); err != nil {
		return nil, err
	}

	t := &task{env: env, tracker: tracker, batch: newBatch(env.Env)}
	if len(tracker.slots) > 0 {
		return t, nil
	}

	// The first slot is committed even without a file, so that the next task knows that it is not the first.
	tracker.slots = make([]slot, 1)
	if env.Config.String("start.position") == "end" && !env.DryRun {
		if err := t.skipToEnd(ctx); err != nil {
			return nil, errors.Join(err, t.Close())
		}
	}
	return t, nil
}

func checkPatterns(list string) error {
	if strings.Trim(list, ", ") == "" {
		return errors.New("expected a pattern")
	}

	for pattern := range strings.SplitSeq(list, ",") {
		if strings.ContainsAny(pattern, "{}") {
			return errors.New("braces are not supported; write a pattern for each alternative")
		}
		for part := range strings.SplitSeq(filepath.ToSlash(strings.TrimSpace(pattern)), "/") {
			if part != anyDepth && strings.Contains(part, anyDepth) {
				return fmt.Errorf("%s: ** must be a whole part of the path, as in /logs/**/*.log", pattern)
			}
			if _, err := filepath.Match(part, ""); err != nil {
				return fmt.Errorf("%s: %w", pattern, err)
			}
		}
	}
	return nil
}

func checkRegexp(pattern string) error {
	_, err := regexp.Compile(pattern)
	return err
}

func checkEventBytes(value string) error {
	if n, err := strconv.Atoi(value); err != nil || n < 64 || n > 16<<20 {
		return errors.New("expected 64 to 16777216")
	}
	return nil
}
