package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
)

// encodeFlags holds the flags that encode the keys or the values of records.
type encodeFlags struct {
	part     schema.Part
	prefix   string // of the flags' names
	on       bool
	subject  string
	id       int32
	message  string
	avroJSON bool
}

// newEncodeFlags adds the flag name and its options, whose names begin with prefix, to a command.
func newEncodeFlags(a *app.App, c *cobra.Command, part schema.Part, name, prefix string) *encodeFlags {
	e := &encodeFlags{part: part, prefix: prefix}
	f := c.Flags()
	f.BoolVar(&e.on, name, false, fmt.Sprintf("convert %ss from JSON with the latest schema of the subject TOPIC-%[1]s", part))
	f.StringVar(&e.subject, prefix+"schema", "", fmt.Sprintf("encode %ss with this SUBJECT[:VERSION]", part))
	f.Int32Var(&e.id, prefix+"schema-id", 0, fmt.Sprintf("encode %ss with the schema that has this id", part))
	f.StringVar(&e.message, prefix+"message", "", fmt.Sprintf("encode %ss as this Protobuf message (default: the first)", part))
	f.BoolVar(&e.avroJSON, prefix+"avro-json", false,
		fmt.Sprintf("encode %ss from Avro's own JSON, where decimals are bytes", part))
	_ = c.RegisterFlagCompletionFunc(prefix+"schema", a.CompleteSubjects())
	return e
}

// encoder returns the Encoder that the flags ask for, or nil. It has the schema of topic, unless that is empty.
// queue names the queue that the topic belongs to, if that is known.
func (e *encodeFlags) encoder(a *app.App, c *cobra.Command, topic, queue string) (*subjects.Encoder, error) {
	bySubject, byID := c.Flags().Changed(e.prefix+"schema"), c.Flags().Changed(e.prefix+"schema-id")
	switch {
	case !e.on && !e.avroJSON && !bySubject && !byID && e.message == "":
		return nil, nil
	case bySubject && byID:
		return nil, app.Usage(c, "--%sschema and --%[1]sschema-id cannot be combined", e.prefix)
	case bySubject && e.subject == "":
		return nil, app.Usage(c, "--%sschema is empty", e.prefix)
	case byID && e.id < 1:
		return nil, app.Usage(c, "--%sschema-id %d: must be 1 or more", e.prefix, e.id)
	}
	registry, err := a.Registry(c)
	if err != nil {
		return nil, err
	}
	choice := subjects.Choice{ID: int(e.id), Message: e.message, AvroJSON: e.avroJSON}
	choice.Subject, choice.Version = subjects.SplitVersion(e.subject)
	choice.TargetOf = func(ctx context.Context, topic string) string {
		if queue != "" { // a sender may lack the right to ask the brokers
			return queue
		}
		return delayTarget(ctx, a, c, topic)
	}
	encoder := registry.NewEncoder(e.part, choice)
	if topic != "" {
		err = app.Misuse(c, encoder.Prepare(c.Context(), topic))
	}
	return encoder, err
}

// delayTarget returns the target of a delay topic, or "". A dry run needs no brokers, so it does not wait long for them.
func delayTarget(ctx context.Context, a *app.App, c *cobra.Command, topic string) string {
	const timeout = 5 * time.Second

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	cl, err := a.Client(ctx, c)
	if err != nil {
		return ""
	}
	defer cl.Close()

	return delays.TargetOf(ctx, cl, topic)
}

// encodeFailure returns the failure for an error of an Encoder. where names the record in the input.
func encodeFailure(err error, where string) *failure.Error {
	mismatch, ok := errors.AsType[*subjects.MismatchError](err)
	if !ok {
		return failure.From(err)
	}
	f := failure.Input(fmt.Errorf("%s: %w", where, err), "the input does not match schema id %d", mismatch.ID)
	f.Try = fmt.Sprintf("klamm schema get --id %d; --dry-run checks the input and writes nothing", mismatch.ID)
	if errors.Is(mismatch.Err, avro.ErrTextAsDecimal) {
		f.Try += "; if a program wrote the decimals as bytes, add --avro-json or --key-avro-json"
	}
	return f
}
