// Package config defines configuration keys: their types, defaults and allowed
// values, and how the layers of a cluster (a topic's own values, a broker's, the
// default of all brokers, the file, the key's default) determine the effective
// value. Each key is declared by the package that obeys it.
package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Kind is the type of a key's value, numbered as in DescribeConfigs v3 and later (ConfigType).
type Kind int8

// The kinds of values in Kafka.
const (
	Boolean  Kind = 1 // true or false, in upper or lower case
	String   Kind = 2 // any text; spaces at both ends are removed
	Int      Kind = 3 // signed 32-bit integer
	Short    Kind = 4 // signed 16-bit integer
	Long     Kind = 5 // signed 64-bit integer
	Double   Kind = 6 // 64-bit floating point number
	List     Kind = 7 // elements separated by commas; the empty string is the empty list
	Class    Kind = 8 // name of a Java class
	Password Kind = 9 // a string that is never shown
)

// String returns Kafka's name for the kind, such as BOOLEAN.
func (k Kind) String() string {
	names := [...]string{"UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}
	if k < 0 || int(k) >= len(names) {
		return fmt.Sprintf("UNKNOWN_%d", int8(k))
	}
	return names[k]
}

// Scope is the kind of resource that a key belongs to.
type Scope int8

// The scopes of keys. A name can exist in several of them, like min.insync.replicas in Topic and Broker.
const (
	Topic         Scope = iota + 1 // a topic
	Broker                         // a broker, or the default of all brokers
	Group                          // a group
	ClientMetrics                  // a subscription to clients' metrics (KIP-714)
	BrokerLogger                   // a logger of a broker (KIP-412)
)

// String returns the scope's name for use in messages.
func (s Scope) String() string {
	switch s {
	case Topic:
		return "topic"
	case Broker:
		return "broker"
	case Group:
		return "group"
	case ClientMetrics:
		return "client-metrics"
	case BrokerLogger:
		return "broker-logger"
	}
	return fmt.Sprintf("scope-%d", int8(s))
}

// Update says whether a broker key can change while the broker runs. Keys of the other scopes always can.
type Update int8

// The values of Update (KIP-226).
const (
	ReadOnly    Update = iota // only in the configuration file, with a restart
	PerBroker                 // on one broker at a time
	ClusterWide               // on one broker or on all at once
)

// Key describes one configuration key.
type Key struct {
	// Name is the key's name, which is Kafka's if Kafka has the key.
	Name string
	// Scope is the kind of resource it belongs to.
	Scope Scope
	// Kind is the type of its value.
	Kind Kind
	// Default is the value if nothing sets the key, in the form that DescribeConfigs shows.
	Default string
	// Null is set if the default is null. Default is ignored then.
	Null bool
	// Doc explains the key in one sentence. klamm config explain shows it.
	Doc string
	// Update says whether a broker key can change while the broker runs.
	Update Update
	// Sensitive is set if the value must never be shown. Password implies it.
	Sensitive bool
	// Synonyms of a Topic or Group key are the broker keys that apply if the key is not set; the
	// first one that is set wins. Synonyms of a broker key are the same setting in other units, and
	// rank lower: log.retention.ms has log.retention.minutes and log.retention.hours.
	Synonyms []string
	// Check refuses values that the type allows but the key does not. Its error says what is allowed.
	// It gets the normalized value. Nil allows everything. Range, OneOf, ListOf and others return checks.
	Check func(value string) error
	// NoEffect explains why the key is accepted but changes nothing. It is empty if the key is obeyed.
	NoEffect string
	// Since is the release of Klamm that added a key which Kafka lacks, such as "0.5". The oldest keys leave it empty.
	Since string
}

// Secret reports whether the key's value must not be shown.
func (k *Key) Secret() bool { return k.Sensitive || k.Kind == Password }

// Normalize returns value as DescribeConfigs shows it: without surrounding spaces, numbers and booleans in
// their usual form, lists without spaces and, except in broker keys, without repeated elements. The error
// says what the type allows.
func (k *Key) Normalize(value string) (string, error) {
	v := strings.TrimSpace(value)
	switch k.Kind {
	case Boolean:
		switch {
		case strings.EqualFold(v, "true"):
			return "true", nil
		case strings.EqualFold(v, "false"):
			return "false", nil
		}
		return "", fmt.Errorf("must be true or false")
	case Int, Short, Long:
		bits := map[Kind]int{Short: 16, Int: 32, Long: 64}[k.Kind]
		n, err := strconv.ParseInt(v, 10, bits)
		switch {
		case errors.Is(err, strconv.ErrRange):
			return "", fmt.Errorf("must be from %d to %d", math.MinInt64>>(64-bits), math.MaxInt64>>(64-bits))
		case err != nil:
			return "", fmt.Errorf("must be a whole number%s", k.inUnit(v))
		}
		return strconv.FormatInt(n, 10), nil
	case Double:
		f, err := strconv.ParseFloat(v, 64)
		if err != nil || math.IsNaN(f) {
			return "", fmt.Errorf("must be a number such as 0.5")
		}
		return FormatDouble(f, 64), nil
	case List:
		list := SplitList(v)
		if k.Scope != Broker { // Kafka drops repeated elements there, and refuses them in a broker's lists
			seen := map[string]bool{}
			list = slices.DeleteFunc(list, func(e string) bool {
				again := seen[e]
				seen[e] = true
				return again
			})
		}
		return strings.Join(list, ","), nil
	default:
		return v, nil
	}
}

// inUnit completes the error for a value such as 1GB or 7d with the same amount in the key's own unit.
func (k *Key) inUnit(value string) string {
	units := map[string]int64{"s": 1000, "m": 60_000, "min": 60_000, "h": 3_600_000, "d": 86_400_000}
	if strings.HasSuffix(k.Name, ".bytes") {
		units = map[string]int64{"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40}
	} else if !strings.HasSuffix(k.Name, ".ms") {
		return ""
	}
	digits := strings.TrimRight(strings.ToLower(value), "abcdefghijklmnopqrstuvwxyz ")
	unit := strings.TrimSpace(strings.ToLower(value[len(digits):]))
	if strings.HasSuffix(k.Name, ".bytes") {
		unit = strings.TrimSuffix(strings.TrimSuffix(unit, "b"), "i")
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || units[unit] == 0 || n <= 0 || n > math.MaxInt64/units[unit] {
		return ""
	}
	return fmt.Sprintf("; write %d for %s", n*units[unit], value)
}

// Validate checks a value for the key. The error is a *code.Detail with InvalidConfig that names the key, the
// value and what is allowed.
func (k *Key) Validate(value string) error {
	v, err := k.Normalize(value)
	if err == nil && k.Check != nil {
		err = k.Check(v)
	}
	if err == nil {
		return nil
	}
	if k.Secret() {
		value = "[hidden]"
	}
	return code.Errorf(code.InvalidConfig, "Invalid value %s for configuration %s: %s", value, k.Name, err)
}

// Allowed describes the values that the key allows, or returns "" if it allows every value of its type. The
// description comes from the errors of Check for impossible values.
func (k *Key) Allowed() string {
	if k.Check == nil {
		return ""
	}
	probes := []string{"\x00"}
	switch k.Kind {
	case Int, Short, Long, Double:
		probes = []string{strconv.Itoa(math.MinInt), strconv.Itoa(math.MaxInt)}
	case List, Class, Password, Boolean, String:
		probes = append(probes, "")
	}
	var texts []string
	for _, p := range probes {
		if err := k.Check(p); err != nil && !slices.Contains(texts, err.Error()) {
			texts = append(texts, err.Error())
		}
	}
	return strings.Join(texts, "; ")
}

// SplitList returns the elements of a List value without surrounding spaces. The empty string has none.
func SplitList(value string) []string {
	value = strings.TrimSpace(value)
	if value == "" {
		return nil
	}
	parts := strings.Split(value, ",")
	for i, p := range parts {
		parts[i] = strings.TrimSpace(p)
	}
	return parts
}

// FormatDouble formats a number of 32 or 64 bits like Java's toString, as Kafka's clients see it: 0.5, 1.0E10.
func FormatDouble(f float64, bits int) string {
	if math.IsInf(f, 0) {
		return strings.TrimPrefix(strconv.FormatFloat(f, 'f', -1, bits), "+") + "inity"
	}
	if a := math.Abs(f); a != 0 && (a < 1e-3 || a >= 1e7) {
		mant, exp, _ := strings.Cut(strconv.FormatFloat(f, 'E', -1, bits), "E")
		if !strings.Contains(mant, ".") {
			mant += ".0"
		}
		n, _ := strconv.Atoi(exp)
		return mant + "E" + strconv.Itoa(n)
	}
	s := strconv.FormatFloat(f, 'f', -1, bits)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}
