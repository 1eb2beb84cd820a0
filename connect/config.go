package connect

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Definition describes a connector, a converter or a transform.
type Definition struct {
	// Class is the value of connector.class, such as "com.example.RedisSinkConnector". Users may leave out the package, and then
	// also the suffix "Connector".
	Class string
	// Version is shown to users. Empty means Klamm's version.
	Version string
	// Keys are the connector's own keys. The worker warns about keys that neither it nor the connector defines.
	Keys []Key
	// Validate checks rules that involve several keys, once each key is valid by itself. It does no I/O, and returns a [*KeyError]
	// or several joined by errors.Join. It may be nil.
	Validate func(Config) error
	// CheckUndefined is called for each key that neither Keys nor the worker defines. An error refuses the key, and
	// must not contain a secret.
	// used says that the connector reads the key, so that the worker does not warn about it. It may be nil.
	CheckUndefined func(name, value string) (used bool, err error)
	// Upgrade rewrites the keys and values of older versions in place, before they are checked. It returns a warning about each
	// one, which must not contain a secret. It may be nil.
	Upgrade func(properties map[string]string) (warnings []string)
}

// RenameKey moves the value of an older key to the current one, unless that has its own. It is for [Definition.Upgrade], and
// returns a warning if the older key is set.
func RenameKey(properties map[string]string, older, current string) []string {
	value, set := properties[older]
	if !set {
		return nil
	}

	delete(properties, older)
	if strings.TrimSpace(properties[current]) != "" {
		return []string{older + " is ignored, because " + current + " replaces it"}
	}
	properties[current] = value
	return []string{older + " is an older name; use " + current}
}

// KeyType is the type of a key's values.
type KeyType string

// The types of keys.
const (
	KeyString   KeyType = "STRING"
	KeyPassword KeyType = "PASSWORD" // a string that is never shown
	KeyBoolean  KeyType = "BOOLEAN"
	KeyInt      KeyType = "INT"  // 32 bits
	KeyLong     KeyType = "LONG" // 64 bits
	KeyDouble   KeyType = "DOUBLE"
	KeyList     KeyType = "LIST" // strings separated by commas
	KeyClass    KeyType = "CLASS"
)

// Importance tells user interfaces how prominently to show a key.
type Importance string

// The levels of importance.
const (
	High   Importance = "HIGH"
	Medium Importance = "MEDIUM"
	Low    Importance = "LOW"
)

// Key defines a configuration key.
type Key struct {
	// Name is the key. A name that ends in "*" stands for all keys that begin with the rest of it.
	Name string
	// Type is the type of its values. Empty means KeyString.
	Type KeyType
	// Default is the value if the key is not set.
	Default string
	// Required refuses a configuration in which the key is missing or empty.
	Required bool
	// Importance is the key's importance. Empty means Medium.
	Importance Importance
	// Doc describes the key to users.
	Doc string
	// Values lists the allowed values, if there are only a few. Users may write them in any case; Config returns them as listed.
	Values []string
	// Validate checks a value that is not empty and has the right type. Its error says what is expected. It may be nil.
	Validate func(value string) error
	// Unsupported refuses any value except Default, and says why or what to do instead. Use it for keys of a Java connector that
	// would change the data if they were ignored.
	Unsupported string
	// KeepSpace keeps the white space around a string, which is otherwise removed. Use it for separators.
	KeepSpace bool
}

// Matches reports whether the key defines name.
func (k Key) Matches(name string) bool {
	if prefix, ok := strings.CutSuffix(k.Name, "*"); ok {
		return strings.HasPrefix(name, prefix)
	}
	return k.Name == name
}

// AtLeast returns a function for [Key.Validate] that refuses integers below least.
func AtLeast(least int64) func(string) error {
	return func(value string) error {
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < least {
			return fmt.Errorf("expected at least %d", least)
		}
		return nil
	}
}

// NoEffect returns keys that a Java connector has, and that are accepted and ignored because they do not change the data.
func NoEffect(names ...string) []Key {
	keys := make([]Key, len(names))
	for i, name := range names {
		keys[i] = Key{Name: name, Importance: Low, Doc: "Has no effect."}
	}
	return keys
}

// ErrNotBuiltIn is what [Key.Validate] wraps for a value that only the Java connector of the same class carries out. The worker
// then runs the connector in Java, if a plugin there has its class.
var ErrNotBuiltIn = errors.New("the built-in connector does not support this")

// ErrNoDriver is like [ErrNotBuiltIn], for the JDBC URL of a database that the connector has no driver for.
var ErrNoDriver = errors.New("no built-in driver reads this URL")

// KeyError says what is wrong with a key.
type KeyError struct {
	// Key is the key's name.
	Key string
	// Reason says what is wrong and what is expected. It holds no secret.
	Reason string
}

// Error returns the key and the reason.
func (e *KeyError) Error() string { return e.Key + ": " + e.Reason }

// Parse checks properties and applies the defaults. Its error joins a [*KeyError] for each problem.
func (d Definition) Parse(properties map[string]string) (Config, error) {
	values := make(map[string]string, len(properties))
	maps.Copy(values, properties)
	var warnings []string
	if d.Upgrade != nil {
		warnings = d.Upgrade(values)
		properties = maps.Clone(values)
	}

	names := slices.Sorted(maps.Keys(properties))
	var problems []error
	for _, key := range d.Keys {
		if _, set := values[key.Name]; !set && !strings.HasSuffix(key.Name, "*") {
			values[key.Name] = key.Default
		}
		for _, name := range names {
			if !key.Matches(name) {
				continue
			}
			value, err := key.parse(properties[name])
			if err != nil {
				problems = append(problems, &KeyError{Key: name, Reason: err.Error()})
			}
			values[name] = value
		}
		if key.Required && values[key.Name] == "" {
			problems = append(problems, &KeyError{Key: key.Name, Reason: "a value is required"})
		}
	}
	problems = append(problems, d.checkUndefined(names, properties)...)
	config := Config{values: values, given: maps.Clone(properties), warnings: warnings}
	if len(problems) == 0 && d.Validate != nil {
		return config, d.Validate(config)
	}
	return config, errors.Join(problems...)
}

func (d Definition) checkUndefined(names []string, properties map[string]string) (problems []error) {
	if d.CheckUndefined == nil {
		return nil
	}

	for _, name := range names {
		if slices.ContainsFunc(d.Keys, func(k Key) bool { return k.Matches(name) }) {
			continue
		}
		if _, err := d.CheckUndefined(name, properties[name]); err != nil {
			problems = append(problems, &KeyError{Key: name, Reason: err.Error()})
		}
	}
	return problems
}

// parse returns a value in its normal form.
func (k Key) parse(value string) (string, error) {
	if !k.KeepSpace {
		value = strings.TrimSpace(value)
	}
	if k.Unsupported != "" && value != "" && !strings.EqualFold(value, k.Default) {
		return value, errors.New("not supported: " + k.Unsupported)
	}
	if value == "" {
		if len(k.Values) > 0 || slices.Contains([]KeyType{KeyBoolean, KeyInt, KeyLong, KeyDouble}, k.Type) {
			return k.Default, nil
		}
		return "", nil
	}
	err := k.Type.check(value)
	if i := slices.IndexFunc(k.Values, func(v string) bool { return strings.EqualFold(v, value) }); i >= 0 {
		value = k.Values[i]
	} else if len(k.Values) > 0 {
		err = errors.New("expected one of " + strings.Join(k.Values, ", "))
	}
	if err == nil && k.Validate != nil {
		err = k.Validate(value)
	}
	switch {
	case err == nil:
		return value, nil
	case k.Type == KeyPassword, strings.HasPrefix(value, "jdbc:"): // each driver has its own places for a password
		return value, fmt.Errorf("invalid value: %w", err)
	}
	return value, fmt.Errorf("invalid value %q: %w", value, err)
}

func (t KeyType) check(value string) error {
	switch t {
	case KeyBoolean:
		if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
			return errors.New("expected true or false")
		}
	case KeyInt:
		if _, err := strconv.ParseInt(value, 10, 32); err != nil {
			return errors.New("expected a 32-bit integer")
		}
	case KeyLong:
		if _, err := strconv.ParseInt(value, 10, 64); err != nil {
			return errors.New("expected a 64-bit integer")
		}
	case KeyDouble:
		if _, err := strconv.ParseFloat(value, 64); err != nil {
			return errors.New("expected a number")
		}
	}
	return nil
}

// Config is a configuration that [Definition.Parse] has checked. Its methods return the zero value for a key that has neither a
// value nor a default. They also read keys that the definition lacks, such as those from a [Splitter].
type Config struct {
	values   map[string]string
	given    map[string]string // without the defaults
	warnings []string
}

// Warnings returns what [Definition.Upgrade] has reported.
func (c Config) Warnings() []string { return slices.Clone(c.warnings) }

// IsSet reports whether the user has given the key a value, even if that is its default.
func (c Config) IsSet(key string) bool { return strings.TrimSpace(c.given[key]) != "" }

// String returns the value of a key.
func (c Config) String(key string) string { return c.values[key] }

// Bool returns the value of a boolean key.
func (c Config) Bool(key string) bool { return strings.EqualFold(c.values[key], "true") }

// Int returns the value of an integer key.
func (c Config) Int(key string) int64 {
	n, _ := strconv.ParseInt(c.values[key], 10, 64)
	return n
}

// Float returns the value of a numeric key.
func (c Config) Float(key string) float64 {
	f, _ := strconv.ParseFloat(c.values[key], 64)
	return f
}

// Millis returns the value of an integer key that counts milliseconds. Values beyond the range of a Duration are capped.
func (c Config) Millis(key string) time.Duration {
	const limit = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(max(-limit, min(c.Int(key), limit))) * time.Millisecond
}

// List returns the elements of a list, without surrounding spaces and without empty ones.
func (c Config) List(key string) []string {
	var list []string
	for element := range strings.SplitSeq(c.values[key], ",") {
		if element = strings.TrimSpace(element); element != "" {
			list = append(list, element)
		}
	}
	return list
}

// Prefixed returns the keys that begin with prefix, without it, and their values.
func (c Config) Prefixed(prefix string) map[string]string {
	found := map[string]string{}
	for key, value := range c.values {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			found[rest] = value
		}
	}
	return found
}
