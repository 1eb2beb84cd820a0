package scheduler

import (
	"context"
	"fmt"
	"strconv"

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
}

// Keys explains the keys of a scheduler.
func Keys() []service.Key {
	return append([]service.Key{
		{
			Name: keyMaxPending, Kind: config.Long, Default: strconv.Itoa(defaultMaxPending),
			Doc: "How many pending records the scheduler tracks, at 16 bytes each. " +
				"At the limit it reads no newer ones, and is unhealthy.",
		},
		{Name: "listeners", Kind: config.List,
			Doc: "The URLs of /healthz and /metrics, with http or https. By default there are none."},
		{Name: "listeners.https.*", Doc: "An ssl key of the https listeners, such as ssl.keystore.location."},
		service.LoginKeys(),
	}, service.ClientKeys("", client.KnownProperty)...)
}

// ParseOptions reads the properties of a scheduler. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := Options{MaxPending: defaultMaxPending}
	shared := service.SharedOptions{Command: "scheduler", Title: "the scheduler", HTTP: &o.HTTP, Client: &o.Client}
	err := shared.Parse(properties, prefix, o.set)
	return o, err
}

func (o *Options) set(key, value string) (err error) {
	switch {
	case key == keyMaxPending:
		o.MaxPending, err = strconv.ParseInt(value, 10, 64)
		if err != nil || o.MaxPending < 1 {
			return fmt.Errorf("%q is not a positive number", value)
		}
	case key == "listeners" && value == "": // a scheduler needs none
	default:
		return service.ErrNotOwnKey
	}
	return nil
}
