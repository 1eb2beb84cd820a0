package telemetry

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// allMetrics, instead of a prefix, means all metrics.
	allMetrics = "*"
	// defaultInterval is the default of interval.ms.
	defaultInterval = 5 * time.Minute
)

// Subscription is a resource of type CLIENT_METRICS.
type Subscription struct {
	// Name is the resource's.
	Name string
	// Metrics are prefixes of metric names; "*" means all.
	Metrics []string
	// Interval is the time between two pushes, 100 ms to an hour.
	Interval time.Duration
	// Match selects clients, which have to match every selector. An empty list selects all.
	Match []Selector
}

// Selector is one element of match: a property of a client and a pattern.
type Selector struct {
	// Property is one of client_instance_id, client_id, client_software_name, client_software_version,
	// client_source_address and client_source_port.
	Property string
	// Expr has to match the whole value.
	Expr *regexp.Regexp
}

// properties returns the valid properties of selectors.
func properties() []string {
	return []string{"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port"}
}

// ParseMatch parses the value of match, a list of property=regular expression. If a property is repeated, the last
// expression wins. Expressions have RE2 syntax, without Java's lookarounds and back references.
func ParseMatch(value string) ([]Selector, error) {
	var all []Selector
	for _, text := range config.SplitList(value) {
		property, expr, ok := strings.Cut(text, "=")
		property, expr = strings.TrimSpace(property), strings.TrimSpace(expr)
		switch {
		case !ok || expr == "" || strings.Contains(expr, "="):
			return nil, fmt.Errorf("illegal client matching pattern: %s; write property=regular expression", text)
		case !slices.Contains(properties(), property):
			return nil, fmt.Errorf("illegal client matching pattern: %s; a property is one of %s", text, strings.Join(properties(), ", "))
		}
		compiled, err := regexp.Compile(`^(?:` + expr + `)$`)
		if err != nil {
			return nil, fmt.Errorf("illegal client matching pattern: %s; invalid regular expression: %w", text, err)
		}
		all = slices.DeleteFunc(all, func(s Selector) bool { return s.Property == property })
		all = append(all, Selector{property, compiled})
	}
	return all, nil
}

// parseSubscription returns the subscription that a resource configures.
func parseSubscription(name string, values map[string]string) (Subscription, error) {
	s := Subscription{Name: name, Metrics: config.SplitList(values["metrics"]), Interval: defaultInterval}
	if text, ok := values["interval.ms"]; ok {
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
		if err != nil || n <= 0 {
			return s, fmt.Errorf("invalid interval.ms=%s; use 100 to 3600000 milliseconds", text)
		}
		s.Interval = time.Duration(n) * time.Millisecond
	}
	var err error
	s.Match, err = ParseMatch(values["match"])
	return s, err
}

// matches reports whether the subscription applies to a client. Unknown properties never match.
func (s *Subscription) matches(id wire.UUID, c Client) bool {
	for _, m := range s.Match {
		var text string
		switch m.Property {
		case "client_instance_id":
			text = id.String()
		case "client_id":
			text = c.ID
		case "client_software_name":
			text = c.Software
		case "client_software_version":
			text = c.Version
		case "client_source_address":
			text = c.Address
		case "client_source_port":
			text = c.Port
		}
		if text == "" || !m.Expr.MatchString(text) {
			return false
		}
	}
	return true
}

// KeyOffer is the broker key that decides when clients are offered the telemetry APIs: once a subscription exists, or
// with OfferAlways from the start. Clients that connect earlier do not notice a new subscription otherwise.
const (
	KeyOffer    = "klamm.client.metrics"
	OfferAlways = "always"
)

// ConfigKeys returns the keys of subscriptions, and the broker keys about clients' metrics.
func ConfigKeys() []config.Key {
	elements := func(value string) error {
		if slices.Contains(config.SplitList(value), "") {
			return errors.New("the list has an empty element; remove the extra comma")
		}
		return nil
	}
	match := func(value string) error {
		_, err := ParseMatch(value)
		return err
	}
	return []config.Key{
		{Name: "telemetry.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "1048576", Check: config.Positive(),
			Doc: "The maximum size of the metrics that a client sends at once (KIP-714), in bytes, both compressed and decompressed."},
		{Name: KeyOffer, Scope: config.Broker, Kind: config.String, Default: "subscribed", Check: config.OneOf("subscribed", OfferAlways),
			Doc: "When clients are asked to send their own metrics (KIP-714): always, or with subscribed only if a subscription exists."},
		{Name: "interval.ms", Scope: config.ClientMetrics, Kind: config.Int, Default: "300000", Check: config.Range(100, 3_600_000),
			Doc: "How often clients send their metrics, in milliseconds."},
		{Name: "match", Scope: config.ClientMetrics, Kind: config.List, Default: "", Check: config.All(elements, match),
			Doc: "The clients that the subscription applies to, as property=regular expression; all clients if empty."},
		{Name: "metrics", Scope: config.ClientMetrics, Kind: config.List, Default: "", Check: elements,
			Doc: "The prefixes of the metrics that clients send; * means all."},
	}
}
