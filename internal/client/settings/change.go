package settings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
)

// Change is the change of one key.
type Change struct {
	// Key is the key's name in Kafka.
	Key string
	// Op says what to do: set Value, reset the key, add Value to a list, or remove it.
	Op kmsg.IncrementalAlterConfigOp
	// Value is nil to reset the key.
	Value *string
}

// Step is the effect of a Change on a resource.
type Step struct {
	// Key is the key's name in Kafka.
	Key string `json:"key"`
	// Old and New are the values before and after. They are nil for no value and for secrets.
	Old *string `json:"old"`
	New *string `json:"new"`
	// Note says where New comes from if the key was reset, or what else the step does.
	Note string `json:"note,omitempty"`

	sensitive bool
}

// String describes the step for people.
func (s Step) String() string {
	if s.New == nil && !s.sensitive && s.Note != "" {
		return fmt.Sprintf("%s %s -> %s", s.Key, ValueText(s.Old, s.sensitive), s.Note)
	}
	text := fmt.Sprintf("%s %s -> %s", s.Key, ValueText(s.Old, s.sensitive), ValueText(s.New, s.sensitive))
	if s.Note != "" {
		text += " (" + s.Note + ")"
	}
	return text
}

// Plan returns the effects of changes in a layer of a resource. Keys that the resource does not have or that are read-only
// are failures. of is the kind of the resource: topic or broker.
func (r *Resource) Plan(of string, in kmsg.ConfigSource, changes []Change) ([]Step, []*failure.Error) {
	var steps []Step
	var fails []*failure.Error
	for _, ch := range changes {
		row, ok := r.Row(ch.Key)
		switch {
		case !ok:
			fails = append(fails, r.Unknown(of, ch.Key))
			continue
		case row.ReadOnly:
			fails = append(fails, &failure.Error{Code: failure.CodeConfig, What: ch.Key + " cannot be changed while the broker runs", Try: "change it in the broker's server.properties, then restart the broker"})
			continue
		}
		steps = append(steps, row.step(in, ch))
	}
	return steps, fails
}

// step returns the effect of one change on a row.
func (r Row) step(in kmsg.ConfigSource, ch Change) Step {
	s := Step{Key: r.Key, Old: r.Value, sensitive: r.Sensitive}
	var below *layer
	for i := range r.layers {
		// Layers are numbered from the one that wins to the default.
		if l := &r.layers[i]; l.source > in {
			below = l
			break
		}
	}
	if i := slices.IndexFunc(r.layers, func(l layer) bool { return l.source >= in }); i >= 0 {
		s.Old = r.layers[i].value
	}
	switch ch.Op {
	case kmsg.IncrementalAlterConfigOpSet:
		s.New = ch.Value
	case kmsg.IncrementalAlterConfigOpDelete:
		switch {
		case below != nil:
			s.New, s.Note = below.value, "from "+SourceText(below.source)
			if below.source == kmsg.ConfigSourceDefaultConfig {
				s.Note = "the default"
			}
		case r.Default != nil:
			s.New, s.Note = r.Default, "the default"
		default:
			s.Note = "the default"
		}
	case kmsg.IncrementalAlterConfigOpAppend:
		list := config.SplitList(client.Deref(s.Old))
		for _, v := range config.SplitList(client.Deref(ch.Value)) {
			if !slices.Contains(list, v) {
				list = append(list, v)
			}
		}
		s.New = kmsg.StringPtr(strings.Join(list, ","))
	case kmsg.IncrementalAlterConfigOpSubtract:
		gone := config.SplitList(client.Deref(ch.Value))
		left := slices.DeleteFunc(config.SplitList(client.Deref(s.Old)), func(v string) bool { return slices.Contains(gone, v) })
		s.New = kmsg.StringPtr(strings.Join(left, ","))
	}
	if r.Sensitive {
		s.Old, s.New = nil, nil
	}
	return s
}

// Outcome is the result of the changes of one resource.
type Outcome struct {
	// Name is the name of the resource.
	Name string
	// Err is nil if all changes were made.
	Err error
	// Message is the broker's message for Err. It may be empty.
	Message string
}

// Failure returns the failure of a resource whose changes were refused, or nil.
func (o Outcome) Failure(format string, args ...any) *failure.Error {
	if o.Err == nil {
		return nil
	}
	f := failure.Refusal(o.Err, o.Message, format, args...)
	// Kafka uses the first for bad values of topics, and the second for those of brokers.
	if errors.Is(o.Err, kerr.InvalidConfig) || errors.Is(o.Err, kerr.InvalidRequest) {
		f.Code = failure.CodeConfig
		if key := RefusedKey(o.Message); key != "" && f.Try == "" {
			f.Try = "klamm config explain " + key
		}
	}
	return f
}

// RefusedKey returns the key that a broker's message about a bad value or an unknown key names, or "".
func RefusedKey(message string) string {
	_, rest, bad := strings.Cut(message, " for configuration ")
	if !bad {
		_, rest, _ = strings.Cut(message, " config name: ")
	}
	key, _, _ := strings.Cut(rest, ":")
	key, _, _ = strings.Cut(key, ";")
	if strings.ContainsAny(key, " \n") {
		return ""
	}
	return key
}

// Request returns the request that makes the changes in every named resource. With validate, the broker only checks them.
func Request(kind kmsg.ConfigResourceType, names []string, changes []Change, validate bool) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = validate
	for _, name := range names {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kind, name
		for _, ch := range changes {
			rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			rc.Name, rc.Op, rc.Value = ch.Key, ch.Op, ch.Value
			r.Configs = append(r.Configs, rc)
		}
		req.Resources = append(req.Resources, r)
	}
	return req
}

// Alter makes the changes in every named resource. With validate, the broker only checks them. The outcomes are in the
// order of names.
func Alter(ctx context.Context, cl *client.Client, kind kmsg.ConfigResourceType, names []string, changes []Change, validate bool) []Outcome {
	return Send(ctx, cl, Request(kind, names, changes, validate))
}

// Send sends a request for resources of one kind. The outcomes are in the order of its resources.
func Send(ctx context.Context, cl *client.Client, req *kmsg.IncrementalAlterConfigsRequest) []Outcome {
	names := client.Map(req.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) string { return r.ResourceName })
	got := make(map[string]Outcome, len(names))
	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			if asked, ok := shard.Req.(*kmsg.IncrementalAlterConfigsRequest); ok {
				for _, r := range asked.Resources {
					got[r.ResourceName] = Outcome{Name: r.ResourceName, Err: shard.Err}
				}
			}
			continue
		}
		for _, r := range shard.Resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			got[r.ResourceName] = Outcome{r.ResourceName, kerr.ErrorForCode(r.ErrorCode), client.Deref(r.ErrorMessage)}
		}
	}
	list := make([]Outcome, len(names))
	for i, name := range names {
		var ok bool
		if list[i], ok = got[name]; !ok {
			list[i] = Outcome{Name: name, Err: errors.New("the broker's response does not include it")}
		}
	}
	return list
}
