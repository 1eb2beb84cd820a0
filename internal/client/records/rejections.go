package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/produce"
)

// maxCulprits is how many invalid records of a batch a failure names.
const maxCulprits = 10

// writeFailure is the first record that a Writer has not written.
type writeFailure struct {
	number int64 // counted from 1
	topic  string
	err    error
	// answer is err with the broker's own words, or nil.
	answer *produce.ExplainedError
	// invalid has the numbers of the records for which the broker has refused the batch, and culprits a line for the first ones.
	invalid  []int64
	culprits []string
}

// newWriteFailure returns the failure of a batch that was given up.
func newWriteFailure(o produce.Outcome) *writeFailure {
	f := &writeFailure{number: o.Tickets[0].Number, topic: o.Topic, err: o.Err}
	if failed, ok := errors.AsType[*produce.WriteError](o.Err); ok {
		f.err = failed.Err
	}

	if f.answer, _ = errors.AsType[*produce.ExplainedError](f.err); f.answer == nil {
		return f
	}
	f.err = f.answer.Err

	for _, culprit := range o.Culprits {
		i := int(culprit.RelativeOffset)
		if i < 0 || i >= len(o.Tickets) {
			continue
		}

		f.invalid = append(f.invalid, o.Tickets[i].Number)
		if culprit.ErrorMessage != nil && len(f.culprits) < maxCulprits {
			f.culprits = append(f.culprits, fmt.Sprintf("record %d: %s", o.Tickets[i].Number, *culprit.ErrorMessage))
		}
	}
	return f
}

// Invalid returns the numbers of the records, from 1, for which a broker has refused the first batch that failed. If there are
// any, no record that has failed is in a topic, so the others may be written again.
func (w *Writer) Invalid() []int64 {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.failure == nil || w.inDoubt > 0 {
		return nil
	}
	return w.failure.invalid
}

// Failure returns the failure for Err, or nil. to is the destination of the records.
func (w *Writer) Failure(to string) *failure.Error {
	w.mu.Lock()
	defer w.mu.Unlock()

	first := w.failure
	if first == nil {
		return nil
	}

	f := failure.Wrap(first.err, "could not write record %d to %s; %s", first.number, to, w.describeWritten())
	if first.answer != nil && first.answer.Message != "" {
		f.Why = inBrokersWords(first.answer)
	}

	switch {
	case f.Code == failure.CodeStopped:
		f.Why = strings.Replace(first.err.Error(), context.Canceled.Error(), "interrupted", 1)
	case f.Code == failure.CodeNotFound && errors.Is(first.err, kerr.UnknownTopicOrPartition):
		f.Try = fmt.Sprintf("klamm topic create %s, or klamm topic list", to)
	case isTooLarge(first.err):
		f.Try = fmt.Sprintf("klamm topic alter %s --set max.message.bytes=BYTES, with a higher limit", to)
	case errors.Is(first.err, kerr.InvalidRecord):
		first.explainInvalid(f)
	}
	return f
}

// describeWritten says which records were written despite the failure. Other partitions may have taken later ones.
// mu is held.
func (w *Writer) describeWritten() string {
	before := w.failure.number - 1
	text := humanize.Count(before, "record") + " before it were written"
	if before == 1 {
		text = "1 record before it was written"
	}

	if after := w.done - before; after > 0 {
		text += fmt.Sprintf(", and %s after it in other partitions", humanize.Count(after, "record"))
	}
	if w.inDoubt > 0 {
		text += fmt.Sprintf("; %s got no response, and may have been written too", humanize.Count(w.inDoubt, "record"))
	}
	return text
}

// inBrokersWords returns the text of an error, with the broker's own message in place of the standard one.
func inBrokersWords(err error) string {
	answer, _ := errors.AsType[*produce.ExplainedError](err)
	code, isCode := errors.AsType[*kerr.Error](err)
	if answer == nil || answer.Message == "" || !isCode {
		return err.Error()
	}

	return code.Message + ": " + answer.Message
}

// explainInvalid adds the broker's reason and a remedy to the failure for an invalid record.
func (w *writeFailure) explainInvalid(f *failure.Error) {
	to := w.topic
	f.Try = "records of a compacted topic need keys, such as -f '%k\\t%v\\n'; see klamm topic config " + to
	if w.answer == nil {
		return
	}

	reason := cmp.Or(strings.Join(w.culprits, "\n"), w.answer.Message)
	if reason == "" {
		return
	}

	f.Why = kerr.InvalidRecord.Message + ": the broker refuses a whole batch if one record is invalid\n" + reason
	switch lower := strings.ToLower(reason); {
	case strings.Contains(lower, "compacted"):
	case strings.Contains(lower, "schema"):
		f.Try = fmt.Sprintf("klamm produce %s --encode converts JSON with the topic's schema, and --encode-key converts keys; "+
			"klamm topic config %[1]s shows what the topic validates", humanize.Quote(to))
	default:
		f.Try = "correct the record, or see klamm topic config " + humanize.Quote(to)
	}
}
