package scheduler

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
)

const (
	keyMaxPending     = "max.pending.records"
	defaultMaxPending = 20_000_000
)

// Options configure a Service.
type Options struct {
	// HTTP has no listeners by default. They serve only /healthz and /metrics.
	HTTP service.HTTPOptions
	// Client holds the client properties from the scheduler's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// MaxPending is about how many records the scheduler keeps track of.
	MaxPending int64
	// Name, unless it is empty, tells this scheduler from all others and survives a restart. The scheduler then takes over from
	// its predecessor at once.
	Name string
	// AwaitTopics returns the delay topics, sorted by name, once they differ from known. If it is nil, the scheduler asks the
	// brokers every few seconds.
	AwaitTopics func(ctx context.Context, known []delay.Topic) ([]delay.Topic, error)
	// Now returns the time of day, so that a test can make it jump. If it is nil, that is time.Now.
	Now func() time.Time
}

func newOptions() *Options {
	return &Options{HTTP: service.NewHTTPOptions(), Client: map[string]string{}}
}

// ParseOptions reads the properties of a scheduler. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := newOptions()
	keys := o.keys()
	keys.SetDefaults()

	_, err := keys.Parse(properties, prefix, service.RefuseUndeclared("the scheduler", "scheduler")) // no key warns
	return *o, err
}

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return newOptions().keys() }

func (o *Options) keys() service.Keys {
	own := service.Keys{
		{
			Name: keyMaxPending, Kind: config.Long, Default: strconv.Itoa(defaultMaxPending),
			Doc: "How many pending records the scheduler tracks, at 16 bytes each. " +
				"Near the limit it reads distant records again later instead. A small memory budget lowers it.",
			Set: service.SetParsed(&o.MaxPending, parsePositive),
		},
	}

	connection := service.ClientKeys("", client.KnownProperty, service.SetEntry(o.Client, ""))
	return slices.Concat(own, o.HTTP.OptionalListenerKeys(), connection)
}

func parsePositive(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a positive number", text)
	}
	return n, nil
}
