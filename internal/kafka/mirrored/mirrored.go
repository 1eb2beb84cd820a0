// Package mirrored tells a client which topics are read-only copies that a mirror writes, and which topics they were copied from.
//
// While a program's topics are mirrors, its twin in the source cluster still does the work. It must then not join its group or
// commit either, because the mirror stops copying the offsets of a group that has done so.
package mirrored

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// Error says that a topic cannot be written before it is promoted.
type Error struct {
	// Topic is the topic's name, and Mirror that of its mirror.
	Topic, Mirror string
}

// Error names the topic, the mirror and the remedy.
func (e *Error) Error() string {
	if mirroring.IsImport(e.Mirror) {
		return fmt.Sprintf("topic %s is read-only until its import or replay with --keep-offsets is complete", e.Topic)
	}
	return fmt.Sprintf("topic %s is a read-only copy until it is promoted with klamm mirror promote %s", e.Topic, e.Mirror)
}

// IsError reports whether err wraps an *Error.
func IsError(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

// Topic is what a topic's configuration says about mirrors.
type Topic struct {
	// Name is the topic's name.
	Name string
	// Mirror writes the topic. It is "" if the topic is writable.
	Mirror string
	// Promoting says that it is about to become writable.
	Promoting bool
	// SourceIDs are the topics that had its records at the same offsets.
	SourceIDs [][16]byte
}

// Keys returns the keys that Of reads.
func Keys() []string {
	return []string{mirroring.KeyName, mirroring.KeyPromoting, mirroring.KeySourceIDs}
}

// Of reads the configuration of a topic.
func Of(name string, configs map[string]string) Topic {
	t := Topic{Name: name, Mirror: mirroring.Name(configs)}
	t.Promoting = t.Mirror != "" && strings.EqualFold(strings.TrimSpace(configs[mirroring.KeyPromoting]), "true")

	for _, text := range config.SplitList(configs[mirroring.KeySourceIDs]) {
		if id, err := base64.RawURLEncoding.DecodeString(text); err == nil && len(id) == 16 {
			t.SourceIDs = append(t.SourceIDs, [16]byte(id))
		}
	}
	return t
}

// Err returns an *Error unless the topic is writable.
func (t Topic) Err() error {
	if t.Mirror == "" {
		return nil
	}
	return &Error{Topic: t.Name, Mirror: t.Mirror}
}

// Topics are some topics.
type Topics []Topic

// Describe describes topics. It leaves out those that do not exist, and those whose configuration the client may not describe.
func Describe(ctx context.Context, cl kmsg.Requestor, names ...string) (topics Topics, err error) {
	if len(names) == 0 {
		return nil, nil
	}

	q := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		q.Resources = append(q.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: Keys(),
		})
	}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	for _, r := range resp.Resources {
		switch err := kerr.ErrorForCode(r.ErrorCode); err {
		case nil:
			topics = append(topics, Of(r.ResourceName, Values(r)))
		case kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed, kerr.InvalidTopicException:
		default:
			return nil, fmt.Errorf("describe topic %s: %w", r.ResourceName, err)
		}
	}
	return topics, nil
}

// Values returns the keys of a described topic that have values.
func Values(r kmsg.DescribeConfigsResponseResource) map[string]string {
	values := map[string]string{}
	for _, c := range r.Configs {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return values
}

// Err returns an *Error for the first topic that is not writable, or nil.
func (topics Topics) Err() error {
	for _, t := range topics {
		if t.Mirror != "" {
			return t.Err()
		}
	}
	return nil
}

// Check returns an *Error if one of some topics is not writable, and another error if it cannot tell.
func Check(ctx context.Context, cl kmsg.Requestor, names ...string) error {
	topics, err := Describe(ctx, cl, names...)
	if err != nil {
		return err
	}
	return topics.Err()
}

// CheckMove is Check for the outputs of a program that commits its offsets in some inputs. If the outputs have been copied, it
// also refuses inputs that are being promoted, since their offsets are final only after that. It returns the outputs.
func CheckMove(ctx context.Context, cl kmsg.Requestor, inputs, outputs []string) (Topics, error) {
	written, err := Describe(ctx, cl, outputs...)
	if err = cmp.Or(err, written.Err()); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(written, func(t Topic) bool { return len(t.SourceIDs) > 0 }) {
		return written, nil
	}

	read, err := Describe(ctx, cl, inputs...)
	read = slices.DeleteFunc(read, func(t Topic) bool { return !t.Promoting })
	return written, cmp.Or(err, read.Err())
}
