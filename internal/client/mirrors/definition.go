package mirrors

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// The keys of a definition, beside the client properties of the source and of its schema registry.
const (
	KeyTopicsInclude = "topics.include"
	KeyTopicsExclude = "topics.exclude"
	KeyGroupsInclude = "groups.include"
	KeyGroupsExclude = "groups.exclude"
	KeyRate          = "klamm.max.bytes.per.second"
	KeyStandby       = "klamm.standby"
)

// keyBrokers names the source.
const keyBrokers = "bootstrap.servers"

// defaultPatterns leave out what belongs to one cluster or to MirrorMaker.
var defaultPatterns = map[string]string{
	KeyTopicsInclude: `.*`,
	KeyTopicsExclude: `__.*,mm2-.*\.internal,.*\.checkpoints\.internal`,
	KeyGroupsInclude: `.*`,
	KeyGroupsExclude: `console-consumer-.*`,
}

// vendorPatterns match what a vendor's brokers and tools keep for themselves. A mirror leaves that out unless its file has the
// key.
var vendorPatterns = map[string]*regexp.Regexp{
	KeyTopicsInclude: regexp.MustCompile(`^(_redpanda[._]|_confluent-(metrics|telemetry|monitoring|command|controlcenter|license|` +
		`link-|tier-|quotas|durability)|_confluent_balancer)`),
	KeyGroupsInclude: regexp.MustCompile(`^(amazon\.msk\.canary\.|_confluent-controlcenter)`),
}

// mirrorMakerKeys are MirrorMaker's names for the patterns. The nearest spelling may mean the opposite.
var mirrorMakerKeys = map[string]string{
	"topics":           KeyTopicsInclude,
	"topics.blacklist": KeyTopicsExclude,
	"groups":           KeyGroupsInclude,
	"groups.blacklist": KeyGroupsExclude,
}

// ownTopics are never copied, because every cluster has its own.
var ownTopics = []string{
	StateTopic, copying.ReportsTopic, copying.LossesTopic, queue.DefaultLetterTopic,
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata",
}

// maxName is the length of the longest name of a mirror.
const maxName = 100

// Definition says what a mirror copies, and from where.
type Definition struct {
	// Name is the mirror's name.
	Name string
	// Properties are all that the user has given. They hold references to secrets, but no secrets.
	Properties map[string]string
	// Client holds the source's client properties, and Registry those of its schema registry, by the names of
	// client.RegistryProperty. Registry is empty if the schemas are in a topic, or not wanted.
	Client, Registry map[string]string
	// BytesPerSecond limits what all instances copy together. Zero means no limit.
	BytesPerSecond int64
	// Standby says that a failover returns to a common cut of all topics and groups.
	Standby bool

	patterns map[string]*regexp.Regexp
	// overrides are by topic, with "" for all.
	overrides map[string]map[string]string
}

// Parse checks the name and the properties of a mirror.
func Parse(name string, values map[string]string) (*Definition, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}

	d := &Definition{
		Name:       name,
		Properties: values,
		Client:     map[string]string{},
		Registry:   map[string]string{},
		patterns:   map[string]*regexp.Regexp{},
		overrides:  map[string]map[string]string{},
	}

	all := maps.Clone(defaultPatterns)
	maps.Copy(all, values)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if err := d.set(key, all[key]); err != nil {
			return nil, err
		}
	}

	if strings.TrimSpace(d.Client[keyBrokers]) == "" {
		return nil, invalidKey(keyBrokers, "it is missing", "name the source's brokers, as in bootstrap.servers=kafka1:9092")
	}
	return d, nil
}

// Source returns the source's brokers as the user has given them.
func (d *Definition) Source() string { return d.Client[keyBrokers] }

// ChoosesStandby reports whether KeyStandby is set. Otherwise the mirror becomes a standby if its source is Klamm.
func (d *Definition) ChoosesStandby() bool {
	_, isSet := d.Properties[KeyStandby]
	return isSet
}

// AsStandby returns the properties of a mirror with KeyStandby turned on. That is stored, because a standby has to know what
// it is while its source is lost.
func AsStandby(properties map[string]string) map[string]string {
	next := maps.Clone(properties)
	next[KeyStandby] = "true"
	return next
}

// CopiesTopic reports whether the mirror includes a topic.
func (d *Definition) CopiesTopic(name string) bool {
	return !slices.Contains(ownTopics, name) && d.includes(KeyTopicsInclude, KeyTopicsExclude, name)
}

// ExcludesTopic reports whether the user's patterns leave out a topic that a mirror copies by default.
func (d *Definition) ExcludesTopic(name string) bool {
	return !d.CopiesTopic(name) && defaultDefinition().CopiesTopic(name)
}

// defaultDefinition has only the default patterns.
var defaultDefinition = sync.OnceValue(func() *Definition {
	d := &Definition{patterns: map[string]*regexp.Regexp{}}
	for key, list := range defaultPatterns {
		_ = d.setPatterns(key, list) // they are valid
	}
	return d
})

// IsRepartition reports whether a topic has the name of one from which a stream application deletes what it has read.
func IsRepartition(topic string) bool { return strings.HasSuffix(topic, "-repartition") }

// CopiesGroup reports whether the mirror includes a group.
func (d *Definition) CopiesGroup(name string) bool {
	return name != ServiceGroup && d.includes(KeyGroupsInclude, KeyGroupsExclude, name)
}

func (d *Definition) includes(include, exclude, name string) bool {
	if _, isChosen := d.Properties[include]; !isChosen && vendorPatterns[include].MatchString(name) {
		return false
	}
	return d.patterns[include].MatchString(name) && !d.patterns[exclude].MatchString(name)
}

func (d *Definition) set(key, value string) error {
	if err := checkSecret(key, value); err != nil {
		return err
	}

	short, isRegistry := client.RegistryProperty(key)
	_, isPattern := defaultPatterns[key]
	switch {
	case isPattern:
		return d.setPatterns(key, value)
	case strings.HasPrefix(key, KeyTopicConfig):
		return d.setOverride(key, value)
	case key == KeyRate:
		return d.setRate(value)
	case key == KeyStandby:
		return d.setStandby(value)
	case strings.HasPrefix(key, properties.KeyProviders):
		return invalidKey(key, "a mirror uses the config providers of the service", "move the key to the service's configuration")
	case isRegistry:
		d.Registry[short] = value
	case client.KnownProperty(key):
		d.Client[key] = value
	default:
		return unknownKey(key)
	}
	return nil
}

// setPatterns reads regular expressions with commas between them. Each must match a whole name, as in MirrorMaker.
func (d *Definition) setPatterns(key, list string) error {
	var alternatives []string
	for _, pattern := range splitPatterns(list) {
		parsed, err := syntax.Parse(pattern, syntax.Perl)
		if err != nil {
			return invalidKey(key, err.Error(), `write .* for any text, and no lookaround, as in orders,billing\..*`)
		}

		// A pattern that never matches would silently leave a topic out, or copy one that was to stay.
		if stray := strayCharacter(parsed); stray != "" && (key == KeyTopicsInclude || key == KeyTopicsExclude) {
			why := fmt.Sprintf("%q has %q, which no topic's name has", pattern, stray)
			return invalidKey(key, why, "put commas between the patterns, use no quotes, and give a comment its own line")
		}
		alternatives = append(alternatives, "(?:"+pattern+")")
	}

	joined, err := regexp.Compile("^(?:" + strings.Join(alternatives, "|") + ")$")
	if err != nil {
		return invalidKey(key, err.Error(), "write fewer or simpler regular expressions")
	}

	d.patterns[key] = joined
	return nil
}

// strayCharacter returns a literal character of a pattern that no topic's name can have, or "".
func strayCharacter(pattern *syntax.Regexp) string {
	if pattern.Op == syntax.OpLiteral {
		return regexp.MustCompile(`[^A-Za-z0-9._-]`).FindString(string(pattern.Rune))
	}

	for _, part := range pattern.Sub {
		if stray := strayCharacter(part); stray != "" {
			return stray
		}
	}
	return ""
}

// splitPatterns splits at the commas that are not part of a repetition such as {1,3}.
func splitPatterns(list string) (patterns []string) {
	inBraces := false
	separates := func(r rune) bool {
		inBraces = r == '{' || inBraces && r != '}'
		return r == ',' && !inBraces
	}

	start := 0
	for i, r := range list + "}," {
		if separates(r) {
			patterns = append(patterns, strings.TrimSpace(list[start:min(i, len(list))]))
			start = i + 1
		}
	}
	return slices.DeleteFunc(patterns, func(pattern string) bool { return pattern == "" })
}

func (d *Definition) setRate(value string) error {
	rate, err := humanize.ParseSize(strings.TrimSpace(value))
	if err != nil || rate < 0 {
		return invalidKey(KeyRate, fmt.Sprintf("%q is not a number of bytes", value),
			"write a size such as 50MB, or 0 for no limit")
	}

	d.BytesPerSecond = rate
	return nil
}

func (d *Definition) setStandby(value string) error {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "true":
		d.Standby = true
	case "false":
	default:
		return invalidKey(KeyStandby, fmt.Sprintf("%q is not a boolean", value), "write true or false")
	}
	return nil
}

func checkName(name string) error {
	if len(name) <= maxName && regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`).MatchString(name) {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeUsage,
		What: fmt.Sprintf("%q cannot be the name of a mirror", name),
		Why:  fmt.Sprintf("use up to %d letters, digits, dots, hyphens and underscores, with a letter or a digit first", maxName),
		Try:  "a name such as old-cluster",
	}
}

func unknownKey(key string) error {
	own := append(slices.Sorted(maps.Keys(defaultPatterns)), KeyRate, KeyStandby, KeyTopicConfig+"KEY")
	if similar := cmp.Or(mirrorMakerKeys[key], failure.Nearest(key, own)); similar != "" {
		return invalidKey(key, "a mirror has no such key", "write "+similar)
	}
	return invalidKey(key, client.CheckProperty(key).Error(),
		"correct or remove it; a mirror's own keys are "+strings.Join(own, ", "))
}

func invalidKey(key, why, try string) error {
	return &failure.Error{Code: failure.CodeConfig, What: "invalid " + key + " in the mirror's configuration", Why: why, Try: try}
}
