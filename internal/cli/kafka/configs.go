package kafka

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// configsTool describes and alters configurations, quotas and SCRAM credentials.
func configsTool() tool {
	return tool{
		name: "kafka-configs", short: "Manage configurations, quotas and SCRAM credentials, like kafka-configs.sh",
		about: "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, client-metrics or group",
		example: `  klamm kafka-configs --bootstrap-server localhost:9092 --describe --topic orders --all
  klamm kafka-configs --bootstrap-server localhost:9092 --alter --topic orders --add-config retention.ms=3600000,cleanup.policy=[compact,delete]
  klamm kafka-configs --bootstrap-server localhost:9092 --alter --entity-type brokers --entity-default --delete-config log.retention.ms`,
		options: func(f *pflag.FlagSet) {
			clientConfig(f)
			f.String("bootstrap-controller", "", "Not supported: klamm connects to `brokers`.")
			f.Bool("alter", false, "Change configurations.")
			f.Bool("describe", false, "List configurations.")
			f.Bool("all", false, "List all configurations, including defaults and those from files.")
			f.StringArray("entity-type", nil, "The `type` of the entity: topics, clients, users, brokers, broker-loggers, ips, client-metrics or groups.")
			f.StringArray("entity-name", nil, "The `name` of the entity: a topic, client, user, group or address, or the id of a broker.")
			f.BoolFunc("entity-default", "The default for all clients, users, brokers or addresses.", func(string) error { return f.Set("entity-name", "") })
			f.String("add-config", "", "The configurations to set: comma-separated `key=value`. Square brackets protect commas: k1=v1,k2=[v1,v2].")
			f.String("add-config-file", "", "A `file` of properties to set.")
			f.StringSlice("delete-config", nil, "The comma-separated `keys` to delete.")
			f.String("topic", "", "The `topic`.")
			f.String("client", "", "The client `id`.")
			f.String("user", "", "The `user`.")
			f.String("broker", "", "The `id` of the broker.")
			f.String("broker-logger", "", "The `id` of the broker whose loggers are meant.")
			f.String("ip", "", "The `address`.")
			f.String("client-metrics", "", "The `name` of a subscription to client metrics.")
			f.String("group", "", "The `group`.")
			f.Bool("client-defaults", false, "The default for all clients.")
			f.Bool("user-defaults", false, "The default for all users.")
			f.Bool("broker-defaults", false, "The default for all brokers.")
			f.Bool("ip-defaults", false, "The default for all addresses.")
		},
		run: runConfigs,
	}
}

// configsRun is one run of kafka-configs. Each name belongs to the kind at the same index. An empty name means the
// default of the kind.
type configsRun struct {
	*run
	kinds, names []string
}

// runConfigs is kafka-configs.
func runConfigs(r *run) error {
	c := configsRun{run: r, kinds: r.all("entity-type"), names: r.all("entity-name")}
	short := false // the entity is named by an option of its own
	for _, o := range []string{"topic", "client", "user", "broker", "broker-logger", "ip", "client-metrics", "group"} {
		if r.has(o) {
			short, c.kinds, c.names = true, append(c.kinds, strings.TrimSuffix(o, "s")+"s"), append(c.names, r.text(o))
		}
	}
	for _, kind := range []string{"client", "user", "broker", "ip"} {
		if r.has(kind + "-defaults") {
			short, c.kinds, c.names = true, append(c.kinds, kind+"s"), append(c.names, "")
		}
	}
	if err := c.check(short); err != nil {
		return err
	}
	add, err := r.configsToAdd()
	if err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	if r.has("describe") {
		err = c.describe()
	} else {
		err = c.alter(add, r.all("delete-config"))
	}
	var said complaint
	if err == nil || errors.As(err, &said) {
		return err
	}
	fmt.Fprintf(r.err, "Error while executing config command with args '%s'\n", strings.Join(r.args, " "))
	return plainf("java.util.concurrent.ExecutionException: %s", caused(err))
}

// check rejects the command lines that Java's tool rejects.
func (c configsRun) check(short bool) error {
	if len(c.given("alter", "describe")) != 1 {
		return usagef("Command must include exactly one action: --describe, --alter")
	}
	if err := c.not("describe", "add-config", "delete-config"); err != nil {
		return err
	}
	valid := []string{"topics", "clients", "users", "brokers", "ips", "client-metrics", "groups", "broker-loggers"}
	all := strings.Join(c.kinds, ",")
	named := slices.ContainsFunc(c.names, func(n string) bool { return n != "" })
	hasDefault := slices.ContainsFunc(c.kinds, func(k string) bool { return slices.Contains([]string{"users", "clients", "brokers", "ips"}, k) })
	for i, k := range c.kinds {
		if slices.Contains(c.kinds[:i], k) {
			return saysf("Duplicate entity type(s) specified: %s", k)
		}
	}
	if !c.hasAny("bootstrap-server", "bootstrap-controller") {
		return saysf("Either --bootstrap-server or --bootstrap-controller must be specified.")
	}
	for _, k := range c.kinds {
		if !slices.Contains(valid, k) {
			return saysf("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument", k, strings.Join(valid, ", "))
		}
	}
	switch {
	case len(c.kinds) == 0:
		return saysf("At least one entity type must be specified")
	case len(c.kinds) > 1 && !(len(c.kinds) == 2 && slices.Contains(c.kinds, "users") && slices.Contains(c.kinds, "clients")):
		return saysf("Only 'users' and 'clients' entity types may be specified together")
	case short && c.hasAny("entity-name", "entity-type"):
		return saysf("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
	case c.has("bootstrap-controller"):
		return saysf("--bootstrap-controller is not supported by klamm: name a broker with --bootstrap-server")
	case len(c.names) > len(c.kinds):
		return saysf("More entity names specified than entity types")
	case c.has("describe") && !hasDefault && c.has("entity-default"):
		return saysf("--entity-default must not be specified with --describe of %s", all)
	case c.has("describe") && all == "broker-loggers" && !named, c.has("alter") && !hasDefault && !named:
		return saysf("An entity name must be specified with --%s of %s", c.given("alter", "describe")[0], all)
	case c.has("alter") && len(c.names) == 0:
		return saysf("An entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
	case c.has("alter") && len(c.names) < len(c.kinds):
		return saysf("An entity name must be specified for every entity type")
	case c.has("add-config") && c.has("add-config-file"):
		return saysf("Only one of --add-config or --add-config-file must be specified")
	case c.has("alter") && !c.hasAny("add-config", "add-config-file", "delete-config"):
		return saysf("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	}
	for i, n := range c.names {
		_, err := strconv.ParseInt(n, 10, 32)
		if n != "" && err != nil && strings.HasPrefix(c.kinds[i], "broker") {
			return saysf("The entity name for %s must be a valid integer broker id, but it is: %s", c.kinds[i], n)
		}
		if n != "" && c.kinds[i] == "ips" {
			if _, err := net.DefaultResolver.LookupHost(c.ctx, n); err != nil {
				return saysf("The entity name for ips must be a valid IP or resolvable host, but it is: %s", n)
			}
		}
	}
	return nil
}

// configsToAdd reads --add-config and --add-config-file.
func (r *run) configsToAdd() (map[string]string, error) {
	add, err := r.properties(r.text("add-config-file"), nil)
	if err != nil {
		return nil, err
	}
	// Square brackets protect commas and equals signs.
	for _, pair := range regexp.MustCompile(`(\[[^\]]*\]|[^,])+`).FindAllString(r.text("add-config"), -1) {
		k, v, ok := strings.Cut(pair, "=")
		if !ok || strings.Contains(v, "=") && v[0] != '[' {
			return nil, saysf("requirement failed: Invalid entity config: all configs to be added must be in the format \"key=val\" or  \"key=[val1,val2]\" to group values which contain commas.")
		}
		add[strings.TrimSpace(k)] = strings.TrimSpace(strings.Trim(v, "[]"))
	}
	key := regexp.MustCompile(`^[$a-zA-Z0-9._-]*$`)
	for k := range add {
		if !key.MatchString(k) {
			return nil, saysf("Invalid character found for config key: %s", k)
		}
	}
	return add, nil
}

// describe is --describe.
func (c configsRun) describe() error {
	switch kind := c.kinds[0]; kind {
	case "users", "clients", "ips":
		if err := c.describeQuotas(); err != nil || kind == "ips" || slices.Contains(c.kinds, "clients") || slices.Contains(c.names, "") {
			return err
		}
		return c.describeSCRAM()
	}
	return c.describeResources(c.kinds[0])
}

// resource returns the type of a resource, and the source of values that were set on that resource itself.
func resource(kind, name string) (kmsg.ConfigResourceType, kmsg.ConfigSource) {
	switch kind {
	case "topics":
		return kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig
	case "brokers":
		if name == "" {
			return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicDefaultBrokerConfig
		}
		return kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig
	case "broker-loggers":
		return kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigSourceDynamicBrokerLoggerConfig
	case "client-metrics":
		return kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigSourceClientMetricsConfig
	}
	return kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig
}

// describeResources lists the configurations of topics, brokers, their loggers, groups or client metrics.
func (c configsRun) describeResources(kind string) error {
	names, one := c.names, strings.TrimSuffix(kind, "s")
	if len(names) == 0 || !c.has("all") && names[0] != "" {
		all, err := c.existing(kind)
		switch {
		case err != nil:
			return err
		case len(names) == 0:
			names = all
		case !slices.Contains(all, names[0]):
			c.printf("The %s '%s' doesn't exist and doesn't have dynamic config.\n", one, names[0])
			return nil
		}
	}
	what := "Dynamic"
	if c.has("all") {
		what = "All"
	}
	of, _ := resource(kind, "")
	configs := settings.Describe(c.ctx, c.cl, settings.Query{Kind: of, Names: names})
	for _, n := range names {
		if n == "" {
			c.printf("Default configs for %s in the cluster are:\n", kind)
		} else {
			c.printf("%s configs for %s %s are:\n", what, one, n)
		}
		if err := configs[n].Err; err != nil {
			return failure.WithMessage(err, configs[n].Message)
		}
		_, own := resource(kind, n)
		for _, row := range configs[n].Rows {
			if !c.has("all") && row.From() != own && kind != "broker-loggers" {
				continue
			}
			var synonyms []string
			for _, s := range row.Synonyms {
				synonyms = append(synonyms, fmt.Sprintf("%s:%s=%s", sourceName(s.Source), s.Name, deref(s.Value, "null")))
			}
			c.printf("  %s=%s sensitive=%t synonyms={%s}\n", row.Key, deref(row.Value, "null"), row.Sensitive, strings.Join(synonyms, ", "))
		}
	}
	return nil
}

// sourceName returns Java's name for the source of a configuration.
func sourceName(s kmsg.ConfigSource) string {
	if s == kmsg.ConfigSourceClientMetricsConfig || s == kmsg.ConfigSourceGroupConfig {
		return "DYNAMIC_" + s.String()
	}
	return s.String()
}

// existing returns the names of all entities of a kind that have a configuration, including the brokers' default.
func (c configsRun) existing(kind string) (names []string, err error) {
	switch kind {
	case "topics":
		topics, err := c.cl.Admin.ListTopicsWithInternal(c.ctx)
		return topics.Names(), err
	case "brokers", "broker-loggers":
		brokers, err := c.cl.Admin.ListBrokers(c.ctx)
		names = humanize.IDTexts(brokers.NodeIDs())
		if kind == "brokers" {
			names = append(names, "")
		}
		return names, err
	case "groups":
		groups, err := c.cl.Admin.ListGroups(c.ctx)
		if err != nil {
			return nil, err
		}
		names = groups.Groups()
	}
	of, _ := resource(kind, "")
	listed, err := c.cl.Admin.ListConfigResources(c.ctx, of)
	if err != nil && kind != "groups" { // not every cluster lists groups with a configuration
		return nil, err
	}
	names = append(names, listed.Names()...)
	slices.Sort(names)
	return slices.Compact(names), nil
}

// alter is --alter.
func (c configsRun) alter(add map[string]string, remove []string) error {
	kind, name := c.kinds[0], c.names[0]
	var err error
	switch kind {
	case "users", "clients", "ips":
		err = c.alterQuotas(add, remove)
	default:
		err = c.alterResource(kind, name, add, remove)
	}
	switch {
	case err != nil:
		return err
	case name != "":
		c.printf("Completed updating config for %s %s.\n", strings.TrimSuffix(kind, "s"), name)
	default:
		c.printf("Completed updating default config for %s in the cluster.\n", kind)
	}
	return nil
}

// alterResource sets and deletes configurations of a topic, broker, its loggers, a group or client metrics.
func (c configsRun) alterResource(kind, name string, add map[string]string, remove []string) error {
	of, _ := resource(kind, name)
	if kind == "broker-loggers" {
		known := settings.Describe(c.ctx, c.cl, settings.Query{Kind: of, Names: []string{name}})[name]
		bad := slices.DeleteFunc(slices.AppendSeq(slices.Clone(remove), maps.Keys(add)), func(k string) bool { _, ok := known.Row(k); return ok })
		if known.Err == nil && len(bad) > 0 {
			return saysf("Invalid broker logger(s): %s", strings.Join(bad, ","))
		}
	}
	var changes []settings.Change
	for _, k := range remove {
		changes = append(changes, settings.Change{Key: strings.TrimSpace(k), Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	for k, v := range add {
		changes = append(changes, settings.Change{Key: k, Op: kmsg.IncrementalAlterConfigOpSet, Value: &v})
	}
	done := settings.Alter(c.ctx, c.cl, of, []string{name}, changes, false)[0]
	return failure.WithMessage(done.Err, done.Message)
}
