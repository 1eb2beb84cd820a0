package bulk

import (
	"context"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// checkExisting compares an existing topic's settings with the export's. It never changes them.
func (i *importing) checkExisting(ctx context.Context) error {
	_, actual, err := describeConfigs(ctx, i.cl, i.topic)
	if err != nil {
		i.app.Say("warning: cannot tell whether topic %s keeps the records, because its settings could not be read: %v",
			i.topic, err)
		return nil
	}

	if target := delay.Target(i.configs); target != "" && target != delay.Target(actual) && i.previewed {
		return &failure.Error{
			Code: failure.CodeRefused,
			What: fmt.Sprintf("topic %s would not deliver the records to %s", i.topic, target),
			Why:  "it exists, and only a new topic can get a " + delay.KeyTarget,
			Try:  "import into a topic that does not exist yet",
		}
	}

	wanted := i.description.effective().differing(actual).with(i.configs)
	maps.DeleteFunc(wanted, func(key, value string) bool {
		_, pending := i.begun.Pending[key]
		theirs, known := actual[key]
		return pending || !known || theirs == value
	})
	if len(wanted) > 0 {
		i.app.Say("warning: topic %s exists, and keeps its own settings; to change them: %s",
			i.topic, wanted.alterCommand(i.topic))
	}

	if !i.keepOffsets {
		warnOfWindow(i.app, i.topic, actual)
	}
	if actual[keyTimestampType] == "LogAppendTime" && !i.summary.oldest.IsZero() && !i.keepOffsets {
		warnOfAppendTime(i.app, i.topic)
		delete(actual, keyRetentionMs)
	}
	return i.checkRetention(actual)
}

// warnOfWindow tells the user if a topic that exists has asked to drop duplicates, because they count as written.
func warnOfWindow(a *app.App, topic string, actual configs) {
	if dedup.Window(actual) > 0 {
		a.Say("warning: topic %s accepts each id once, so it drops the records that repeat one; to keep them, "+
			"set %s=0 until the records are copied", topic, dedup.KeyWindow)
	}
}

func warnOfAppendTime(a *app.App, topic string) {
	a.Say("warning: topic %s replaces the records' timestamps, because it uses LogAppendTime; to keep them, "+
		"use --keep-offsets, or set %s=CreateTime until the records are copied", topic, keyTimestampType)
}

// checkRetention refuses a topic that would delete records which the original kept. A log always has some records
// beyond its own retention, so a topic that keeps as much as the original only gets a warning, unless the export has aged.
func (i *importing) checkRetention(actual configs) error {
	lifted := i.liftRetention(actual)
	if len(lifted) == 0 {
		return nil
	}

	original := i.description.effective()
	exceeded := configs{}
	stricter := false
	for key := range lifted {
		exceeded[key] = actual[key]
		keepsLess := actual.limit(key) < original.limit(key) || key == keyRetentionMs && i.hasAged(actual.limit(key))
		stricter = stricter || keepsLess && i.configs[key] != actual[key]
	}

	// With an unknown original, the import is only refused if it fills a segment, which retention deletes at once.
	if len(original) == 0 {
		stricter = stricter && i.summary.needs(i.app.Time())[keyRetentionBytes] > actual.limit("segment.bytes")
	}

	if !stricter || i.allowExpiry {
		i.app.Say("warning: some records are beyond the %s of topic %s, and may be deleted soon; to keep them: %s",
			exceeded, i.topic, lifted.alterCommand(i.topic))
		return nil
	}

	remedy := lifted.alterCommand(i.topic)
	if len(i.detail.Partitions) == 0 {
		remedy = "-c " + strings.Join(lifted.pairs(), " -c ")
	}
	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("topic %s would delete records of the input", i.topic),
		Why:  fmt.Sprintf("some are beyond its %s", exceeded),
		Try:  remedy + ", or --allow-expiry",
	}
}

// hasAged reports whether the export is so old that a retention of so many milliseconds deletes much that the original still had.
func (i *importing) hasAged(retentionMs int64) bool {
	const fresh = time.Hour

	at := i.description.ExportedAt
	return !at.IsZero() && i.app.Time().Sub(at).Milliseconds() > min(retentionMs, fresh.Milliseconds())
}

// liftRetention returns the changes that keep retention from deleting records of the input right away.
func (i *importing) liftRetention(c configs) configs {
	lifted := configs{}
	needs := i.summary.needs(i.app.Time())
	for _, key := range []string{keyRetentionMs, keyRetentionBytes} {
		if needs[key] > c.limit(key) {
			lifted[key] = "-1"
		}
	}

	return lifted
}

// createCopy creates a topic that accepts and keeps at least what a topic with the settings original does.
func (i *importing) createCopy(ctx context.Context, original configs) error {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()

	p, err := i.defaultPlan(ctx)
	if err != nil {
		return err
	}

	wanted := configs{}
	if policy, known := original[keyPolicy]; known && p.defaults.compacts() && !original.compacts() {
		wanted[keyPolicy] = policy
	}
	for _, key := range []string{keyRetentionMs, keyRetentionBytes, keyMaxMessageBytes} {
		if value, known := original[key]; known && original.limit(key) > p.defaults.with(wanted).limit(key) {
			if original.limit(key) == math.MaxInt64 {
				value = "-1"
			}
			wanted[key] = value
		}
	}

	if err := i.adopt(ctx, &p, wanted); err != nil {
		return err
	}
	return i.create(ctx, p)
}
