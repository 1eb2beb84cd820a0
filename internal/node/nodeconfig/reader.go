package nodeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Source is what Read makes a Config of.
type Source struct {
	// File is the name of the properties file, for messages.
	File string
	// Data is the file's content.
	Data []byte
	// Environment holds environment variables as NAME=value. Those that name a key override the file:
	// KAFKA_NUM_PARTITIONS is num.partitions. As in Kafka's container images, _ stands for a dot, __ for an
	// underscore and ___ for a dash. Other variables are ignored.
	Environment []string
	// Overrides are key=value strings that override the file and the environment. If a key is repeated, the
	// last value wins.
	Overrides []string
	// InsecureListen allows listeners that other machines can reach.
	InsecureListen bool
	// KafkaTrust accepts the listeners between nodes that Kafka accepts, and warns of those that are unsafe. The
	// container image sets it.
	KafkaTrust bool
	// Strict also refuses a contradiction that a starting node only warns of, because earlier releases could run with it.
	Strict bool
	// Keys are the configuration keys; nil means Keys().
	Keys *config.Set
	// IntendedServiceKey returns the key of a service that was probably meant by an unknown key, or "". It may be nil. The
	// caller provides it, because a node must not link the services.
	IntendedServiceKey func(key string) string
}

// Read returns the Config for a file in Kafka's format. The error lists all invalid values, each with its place,
// the reason and what to write instead. An unknown key is refused if it is one slip away from a known one, and
// otherwise leads to a warning.
func Read(s Source) (Config, error) {
	r := &reader{source: s, keys: s.Keys, values: map[string]property{}, variables: map[string]string{}}
	if r.keys == nil {
		var err error
		if r.keys, err = Keys(); err != nil {
			return Config{}, err
		}
	}
	if err := r.load(); err != nil {
		return Config{}, err
	}
	r.resolve()
	services, serviceKeys := r.services()
	shared := r.sharedServiceKeys()
	r.aliases()
	r.check()
	r.groups()
	cfg := Config{
		Keys:          r.keys,
		Services:      services,
		ServiceKeys:   serviceKeys,
		Static:        config.Static{},
		AdminOptional: !r.isSet("admin.listener"),
	}
	cfg.SharedServiceKeys = shared
	r.identity(&cfg)
	r.listeners(&cfg)
	r.admin(&cfg)
	r.voters(&cfg)
	r.logins(&cfg)
	r.controllerLink(&cfg)
	r.trust(&cfg)
	r.directories(&cfg)
	r.store(&cfg)
	r.authorizer(&cfg)
	r.misplacedAuthorizer()
	r.ignoredSecurityKeys(&cfg)
	if len(r.errs) > 0 {
		for _, stray := range r.strays {
			r.errs = append(r.errs, errors.New(stray))
		}
		return Config{}, errors.Join(r.errs...)
	}
	cfg.FirstUsers, _ = parseFirstUsers(r.value(keyFirstUsers)) // check has refused errors
	cfg.FirstACLs, _ = parseFirstRoles(r.value(KeyFirstRoles))
	for k, p := range r.values {
		cfg.Static[k] = p.value
	}
	cfg.Origins = r.origins()
	cfg.NoEffect = slices.Sorted(slices.Values(r.noEffect))
	cfg.Warnings = append(r.strays, r.warnings...)
	return cfg, nil
}

// property is the value of a key.
type property struct {
	key, value string
	line       int    // its first line in the file, from 1; 0 if it is set elsewhere
	dropped    string // see properties.Entry
}

// reader collects the values of a Source and what is wrong with them.
type reader struct {
	source    Source
	keys      *config.Set
	values    map[string]property
	variables map[string]string // names of environment variables, by the key that they set
	bareHosts []string          // listeners without a host
	strays    []string          // messages about lines that lost their backslash, which often explain errs
	noEffect  []string
	warnings  []string
	errs      []error
}

// load reads all values: first the file, then the environment and the overrides.
func (r *reader) load() error {
	file, err := properties.Parse(r.source.File, r.source.Data)
	if err != nil {
		return err
	}
	previous := ""
	for _, e := range file.Entries {
		_, known := r.keys.LookupListener(e.Key)
		if e.Continues != "" && !known {
			if e.Continues != previous {
				r.strays = append(r.strays, fmt.Sprintf("%s:%d: %s", r.source.File, e.Line, e.StrayHint()))
			}
			previous = e.Continues
			continue
		}
		p := property{key: e.Key, value: e.Value, line: e.Line, dropped: e.Dropped}
		if before, twice := r.values[p.key]; twice && before.value != p.value {
			r.warn("%s:%d: %s is also set in line %d; the last value wins", r.source.File, p.line, p.key, before.line)
		}
		r.values[p.key] = p
	}
	r.environment()
	for _, o := range r.source.Overrides {
		k, v, ok := strings.Cut(o, "=")
		if k = strings.TrimSpace(k); !ok || k == "" {
			return fmt.Errorf("--override %s: write key=value, such as --override num.partitions=3", o)
		}
		r.values[k] = property{key: k, value: strings.TrimSpace(v)}
		delete(r.variables, k)
	}
	return nil
}

// variablePrefix is the prefix of environment variables that set keys.
const variablePrefix = "KAFKA_"

// ofBitnami begins the names in Bitnami's images: KAFKA_CFG_NUM_PARTITIONS.
const ofBitnami = "CFG_"

// KeyOfVariable returns the key that an environment variable spells, if it begins with KAFKA_.
func KeyOfVariable(name string) (key string, ok bool) {
	rest, ok := strings.CutPrefix(name, variablePrefix)
	if !ok {
		return "", false
	}

	rest = strings.TrimPrefix(rest, ofBitnami)
	return strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(rest)), true
}

// VariableOfKey returns the name of the environment variable that sets a key.
func VariableOfKey(key string) string {
	return variablePrefix + strings.ToUpper(strings.NewReplacer("-", "___", "_", "__", ".", "_").Replace(key))
}

// IsKey reports whether key belongs to a node, its config providers or its services.
func IsKey(keys *config.Set, key string) bool {
	_, known := keys.LookupListener(key)
	isShared := strings.HasPrefix(key, SharedServicePrefix)
	return known || strings.HasPrefix(key, properties.KeyProviders+".") || ServiceOf(key) != "" || isShared
}

// environment adds the values of environment variables.
func (r *reader) environment() {
	for _, kv := range r.source.Environment {
		name, value, _ := strings.Cut(kv, "=")
		key, ok := KeyOfVariable(name)
		if !ok {
			continue
		}
		if !IsKey(r.keys, key) {
			// Many other variables begin like this, such as KAFKA_OPTS, so only what looks like a typing error is reported.
			if intended := r.intended(key); intended != "" && len(key) > 8 {
				r.errs = append(r.errs, fmt.Errorf("%s in the environment is unknown; did you mean %s?", name, VariableOfKey(intended)))
				continue
			}

			near := r.keys.Nearest(config.Broker, key)
			if config.Distance(key, near, 3) >= 3 || len(key) <= 8 {
				near = r.intendedServiceKey(key)
			}
			if near != "" {
				r.warn("%s in the environment has no effect; did you mean %s?", name, VariableOfKey(near))
			} else if isSecurityKey(key) {
				r.warn("%s in the environment is ignored, because %s is no key; write __ for an underscore and ___ for a dash", name, key)
			}
			continue
		}
		r.values[key] = property{key: key, value: strings.TrimSpace(value)}
		r.variables[key] = name
	}
}

// origins returns where each key was set, for Config.Origins.
func (r *reader) origins() map[string]string {
	all := map[string]string{}
	for key, p := range r.values {
		switch {
		case p.line > 0:
			all[key] = fmt.Sprintf("%s:%d", r.source.File, p.line)
		case r.variables[p.key] != "":
			all[key] = "environment " + r.variables[p.key]
		default:
			all[key] = "flag --override"
		}
	}
	return all
}

// aliases copies the values of broker.id and log.dir to their newer names. Like Kafka, it keeps both.
func (r *reader) aliases() {
	id, hasID := r.values["node.id"]
	old, hasOld := r.values["broker.id"]
	switch {
	case hasID && hasOld && strings.TrimSpace(id.value) != strings.TrimSpace(old.value):
		r.fail("broker.id", fmt.Sprintf("node.id is %s, but both are the id of this node", id.value), "remove broker.id")
	case hasOld && !hasID:
		r.values["node.id"] = old
	case hasID && !hasOld:
		r.values["broker.id"] = id
	}
	if dir, ok := r.values["log.dir"]; ok && !r.isSet("log.dirs") {
		r.values["log.dirs"] = dir
	}
}

// check validates all values, and notes keys that are unknown or have no effect.
func (r *reader) check() {
	for _, p := range r.sorted() {
		name := p.key
		if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
			_, name, _ = strings.Cut(rest, ".")
		}
		k, known := r.keys.LookupListener(p.key)
		if known {
			name = k.Name
		}
		switch {
		case p.key == balancing.KeyDrain:
			r.fail(p.key, "The controller does not read this node's file", "remove it, and run klamm node drain")
		case known:
			if p.dropped != "" && !k.Secret() {
				r.warn("%s%s loses the backslash in %s, as it does in Java; write two backslashes to keep one", r.place(p), p.key, p.dropped)
			}
			if p.value == "" && k.Null && (k.Kind == config.String || k.Kind == config.Class || k.Kind == config.Password) {
				delete(r.values, p.key) // an empty value means that the key is not set
			} else if err := k.Validate(p.value); err != nil {
				r.fail(p.key, strings.TrimPrefix(err.Error(), fmt.Sprintf("Invalid value %s for configuration %s: ", p.value, name)), "")
			}
			if k.NoEffect != "" || name != p.key && !ofListener(name) {
				r.noEffect = append(r.noEffect, p.key)
			}
		case strings.HasPrefix(name, properties.KeyProviders+"."):
		case strings.HasPrefix(name, "rsm.config.") || strings.HasPrefix(name, "rlmm.config."):
			r.noEffect = append(r.noEffect, p.key)
		case strings.HasPrefix(name, "zookeeper."):
			r.warn("%s%s is ignored, because Klamm does not need ZooKeeper; remove it", r.place(p), p.key)
		default:
			r.unknown(p)
		}
	}
}

// groups checks that what is set for all groups is within the limits for single groups.
func (r *reader) groups() {
	l := config.Layers{Static: config.Static{}}
	for key, p := range r.values {
		l.Static[key] = p.value
	}
	for _, k := range r.keys.Keys(config.Broker) {
		n := r.keys.Int64(config.Broker, k.Name, l)
		switch lowest, highest := r.keys.Limits(k.Name, l); {
		case n < lowest.Value:
			r.fail(k.Name, fmt.Sprintf("must be at least %d", lowest.Value), "or lower "+lowest.Key)
		case n > highest.Value:
			r.fail(k.Name, fmt.Sprintf("must be at most %d", highest.Value), "or raise "+highest.Key)
		}
	}
	for _, kind := range []string{"consumer", "share", "streams"} {
		session, heartbeat := "group."+kind+".session.timeout.ms", "group."+kind+".heartbeat.interval.ms"
		if r.keys.Int64(config.Broker, session, l) <= r.keys.Int64(config.Broker, heartbeat, l) {
			r.fail(session, "must be more than "+heartbeat, "or members that are alive time out")
		}
	}
}

// intended returns the key of the node or of a service from which an unknown key is one slip away, or "".
func (r *reader) intended(key string) string {
	if near := r.intendedServiceKey(key); config.IsSlip(key, near) {
		return near
	}

	// A listener's name may come first, and then a mechanism's.
	words := strings.Split(key, ".")
	starts := []int{0}
	if len(words) > 4 && strings.HasPrefix(key, "listener.name.") {
		starts = []int{3, 4}
	}

	for _, start := range starts {
		if near := r.keys.Intended(config.Broker, strings.Join(words[start:], ".")); near != "" {
			return strings.Join(append(words[:start:start], near), ".")
		}
	}

	return ""
}

// unknown refuses an unknown key whose intent is clear, and warns of any other.
func (r *reader) unknown(p property) {
	if k, ok := r.keys.Lookup(config.Topic, p.key); ok {
		if len(k.Synonyms) == 0 {
			r.warn("%s%s is ignored, because it is a topic's key and not a broker's; set it on a topic instead", r.place(p), p.key)
			return
		}

		r.errs = append(r.errs, fmt.Errorf("%s%s is a topic's key and not a broker's; for all topics of the broker, set %s",
			r.place(p), p.key, k.Synonyms[0]))
		return
	}

	if intended := r.intended(p.key); intended != "" {
		r.errs = append(r.errs, fmt.Errorf("%s%s is unknown; did you mean %s?", r.place(p), p.key, intended))
		return
	}
	if near := cmp.Or(r.intendedServiceKey(p.key), r.keys.Nearest(config.Broker, p.key)); near != "" {
		r.warn("%s%s is unknown and ignored; did you mean %s?", r.place(p), p.key, near)
		return
	}
	r.warn("%s%s is unknown and ignored", r.place(p), p.key)
}

// identity sets the id of the node, and checks its roles and quorum.
func (r *reader) identity(cfg *Config) {
	id, err := strconv.ParseInt(r.value("node.id"), 10, 32)
	switch {
	case !r.isSet("node.id"):
		r.errs = append(r.errs, fmt.Errorf("%s: node.id is missing; add the line node.id=1", r.source.File))
	case err == nil && id < 0:
		r.fail("node.id", "must be 0 or greater", "write node.id=1")
	case err == nil:
		cfg.NodeID = int32(id)
	}
	roles := config.SplitList(r.value("process.roles"))
	if len(roles) == 0 && !r.isSet("process.roles") {
		r.warn("process.roles is not set, so this node is both broker and controller")
		roles = []string{"broker", "controller"}
	}
	cfg.Broker, cfg.Controller = slices.Contains(roles, "broker"), slices.Contains(roles, "controller")
	if !cfg.Broker && !cfg.Controller {
		r.fail("process.roles", "the node has no role", "write process.roles=broker,controller")
	}
}

// directories sets the directories of logs and metadata.
func (r *reader) directories(cfg *Config) {
	dirs := config.SplitList(r.value("log.dirs"))
	if len(dirs) == 0 {
		dirs = config.SplitList(r.value("log.dir"))
	}
	for _, d := range dirs {
		if d = filepath.Clean(d); slices.Contains(cfg.LogDirs, d) {
			r.fail("log.dirs", fmt.Sprintf("%s is listed twice", d), "remove one of the two")
			continue
		}
		cfg.LogDirs = append(cfg.LogDirs, d)
	}
	if len(cfg.LogDirs) == 0 {
		r.fail("log.dirs", "no directory is listed", "write log.dirs=/var/lib/klamm")
		return
	}
	if cfg.MetadataDir = cfg.LogDirs[0]; r.value("metadata.log.dir") != "" {
		cfg.MetadataDir = filepath.Clean(r.value("metadata.log.dir"))
	}
	r.walDirs(cfg)

	// A node that is only a controller has no other data than its metadata log.
	isNamed := r.value("log.dirs") != "" || r.isSet("log.dir")
	cfg.DirsByDefault = !isNamed && (cfg.Broker || r.value("metadata.log.dir") == "")
}

// authorizer checks the authorizer, and that nodes may work together under it.
func (r *reader) authorizer(cfg *Config) {
	class := r.value("authorizer.class.name")
	if class == "" {
		if strings.TrimSpace(r.value(KeyFirstRoles)) != "" {
			r.warn("%s restricts nobody without authorizer.class.name=%s", KeyFirstRoles, acl.StandardAuthorizer)
		}
		return
	}
	if class != acl.StandardAuthorizer {
		r.fail("authorizer.class.name", "only Kafka's own authorizer is supported, which keeps its ACLs in the metadata log", "write authorizer.class.name="+acl.StandardAuthorizer)
	}
	if strings.EqualFold(r.value(acl.KeyOpen), "true") {
		r.warn("%s=true: everyone may use each topic, group and transactional id that has no ACL, and the cluster as long as it has none", acl.KeyOpen)
	}
	for _, l := range cfg.Listeners {
		switch {
		case r.authenticates(l) || l.local() || !cfg.ForClients(l):
		case slices.Contains(cfg.SuperUsers, auth.Anonymous):
			r.warn("clients of listener %s do not log in, and User:ANONYMOUS is in super.users, so anyone who can connect may do anything; use SASL_SSL for the listener", l.Name)
		default:
			r.warn("clients of listener %s do not log in, so ACLs treat all of them as User:ANONYMOUS; use SASL_SSL for the listener", l.Name)
		}
	}
	for _, l := range cfg.Listeners {
		if len(cfg.Voters) > 0 && cfg.ForNodes(l) && l.Protocol == plaintext && !slices.Contains(cfg.SuperUsers, auth.Anonymous) {
			r.fail("super.users", fmt.Sprintf("nodes connect to listener %s without authentication, as User:ANONYMOUS, who may not replicate", l.Name), "use SSL for the listener, or add User:ANONYMOUS if clients cannot connect without authentication")
			return
		}
	}
}

// value returns the value of a broker key, or its default, or "" if that is null.
func (r *reader) value(key string) string {
	if p, ok := r.values[key]; ok {
		return strings.TrimSpace(p.value)
	}
	if k, ok := r.keys.Lookup(config.Broker, key); ok && !k.Null {
		return k.Default
	}
	return ""
}

// isSet reports whether the file, the environment or an override sets key.
func (r *reader) isSet(key string) bool { _, ok := r.values[key]; return ok }

// sorted returns all values except those that aliases added: overrides first, then the file's in its order.
func (r *reader) sorted() []property {
	var ps []property
	for k, p := range r.values {
		if p.key == k {
			ps = append(ps, p)
		}
	}
	slices.SortStableFunc(ps, func(a, b property) int {
		if c := cmp.Compare(a.line, b.line); c != 0 {
			return c
		}
		return cmp.Compare(a.key, b.key)
	})
	return ps
}

// place returns where a property is set, as the beginning of a message.
func (r *reader) place(p property) string {
	if p.line == 0 {
		if name := r.variables[p.key]; name != "" {
			return name + " in the environment: "
		}
		return "--override "
	}
	return fmt.Sprintf("%s:%d: ", r.source.File, p.line)
}

// fail adds an error about a value: where it is set, what is wrong with it, and what to write instead.
func (r *reader) fail(key, why, try string) {
	p, ok := r.values[key]
	where := r.source.File + ": " + key + " (default)"
	if ok {
		where = r.place(p) + p.key
	}
	text := fmt.Sprintf("%s=%s: %s", where, r.shown(key), why)
	if try != "" {
		text += "; " + try
	}
	r.errs = append(r.errs, errors.New(text))
}

// warn adds a warning.
func (r *reader) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

// shown returns the value of a key as a message may have it. A URL's query may be a signature that grants access.
func (r *reader) shown(key string) string {
	if k, ok := r.keys.LookupListener(key); ok && k.Secret() {
		return "[hidden]"
	}

	if address, _, hasQuery := strings.Cut(r.value(key), "?"); hasQuery && strings.Contains(address, "://") {
		return address + "?[hidden]"
	}
	return r.value(key)
}
