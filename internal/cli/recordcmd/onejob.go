package recordcmd

import (
	"bytes"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
)

// maxJobBytes limits what JobFlags.Read takes from standard input.
const maxJobBytes = 64 << 20

// JobFlags describe one job, with the flags that klamm queue send has for that.
type JobFlags struct {
	app        *app.App
	key, value string
	headers    []string
	ttl        ttlFlag
	encodings  []*encodeFlags
}

// AddJobFlags adds the flags to a command.
func AddJobFlags(a *app.App, c *cobra.Command) *JobFlags {
	j := &JobFlags{app: a}
	f := c.Flags()
	f.StringVar(&j.value, "value", "", "the job (default: all of standard input, without its last line break)")
	f.StringVarP(&j.key, "key", "k", "", "key of the job")
	f.StringArrayVarP(&j.headers, "header", "H", nil, "header of the job, as key=value (repeatable)")

	j.ttl.add(c)
	j.encodings = []*encodeFlags{
		newEncodeFlags(a, c, schema.Key, "encode-key", "key-"),
		newEncodeFlags(a, c, schema.Value, "encode", ""),
	}
	a.RegistryFlag(c)
	return j
}

// Read returns the job, encoded for a queue. topic is where it waits.
func (j *JobFlags) Read(c *cobra.Command, queue, topic string) (*kgo.Record, error) {
	if err := j.ttl.check(c); err != nil {
		return nil, err
	}

	job := &records.JSONRecord{Record: kgo.Record{Topic: topic}}
	if c.Flags().Changed("key") {
		job.Key = []byte(j.key)
	}
	for _, h := range j.headers {
		key, value, ok := strings.Cut(h, "=")
		if !ok || key == "" {
			return nil, app.Usage(c, "-H %s: expected key=value", h)
		}
		job.Headers = append(job.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	j.ttl.apply(&job.Record)

	var err error
	if job.Value, err = j.readValue(c); err != nil {
		return nil, err
	}

	for _, flags := range j.encodings {
		encoder, err := flags.encoder(j.app, c, topic, queue)
		if err != nil {
			return nil, err
		}
		if encoder == nil {
			continue
		}
		if err := encoder.Encode(c.Context(), job); err != nil {
			return nil, encodeFailure(err, "the job")
		}
	}

	return &job.Record, nil
}

func (j *JobFlags) readValue(c *cobra.Command) ([]byte, error) {
	if c.Flags().Changed("value") {
		return []byte(j.value), nil
	}
	if app.IsTerminal(j.app.In) {
		j.app.Say("type the job; press Ctrl-D at the end")
	}

	value, err := io.ReadAll(io.LimitReader(Interruptible(c.Context(), j.app.In), maxJobBytes+1))
	switch {
	case err != nil:
		return nil, failure.Wrap(err, "could not read the job from standard input")
	case len(value) > maxJobBytes:
		return nil, app.Usage(c, "the job on standard input has more than %s", humanize.Bytes(maxJobBytes))
	case len(value) == 0:
		return nil, app.Usage(c, "standard input is empty; give the job there or with --value, which may be empty")
	}

	if line, ok := bytes.CutSuffix(value, []byte("\n")); ok {
		return bytes.TrimSuffix(line, []byte("\r")), nil
	}
	return value, nil
}
