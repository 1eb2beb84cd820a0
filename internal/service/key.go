package service

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// Key declares one key of a service: what users read about it, and how it sets its option.
type Key struct {
	// Name is the key without the prefix that it has in a node's file. A name that ends in "*" stands for a family.
	Name string
	// Kind is the type of its value. Zero means text.
	Kind config.Kind
	// Default is empty if there is none, or if Doc says how it is derived.
	Default string
	// ImplicitDefault says that the code which uses the option applies Default, so the option must stay unset.
	ImplicitDefault bool
	// Allowed describes the values, if the type allows more.
	Allowed string
	// Doc is one or more sentences.
	Doc string
	// NoEffect says why a key of the Java product is accepted but changes nothing.
	NoEffect string
	// Since is the release that added the key, such as "0.5". It is empty if the key is as old as its service.
	Since string
	// Includes reports whether a family has a key, given the part that "*" stands for. Nil includes all.
	Includes func(rest string) bool
	// Members returns usual names that "*" stands for, to suggest for a misspelled one. Includes still applies to them. It
	// may be nil.
	Members func() []string
	// Nested says that "*" stands for an id, a dot and another key of the service.
	Nested bool
	// IsAlias reports whether the service also takes the key under a name that no key declares. It may be nil.
	IsAlias func(name string) bool
	// ChecksNames says that Set also gets the names that Includes rejects, to say what is wrong with them.
	ChecksNames bool
	// Set checks a value and stores it in the service's options. If it is nil, any value is accepted.
	Set Setter
}

// matches reports whether name is the key, or belongs to its family. The family's own name counts.
func (k Key) matches(name string) bool {
	rest, ok := k.cutFamily(name)
	return name == k.Name || ok && (k.Includes == nil || k.Includes(rest))
}

// reads reports whether the key takes the value of a property.
func (k Key) reads(name string) bool {
	if rest, ok := k.cutFamily(name); ok {
		return k.Includes == nil || k.ChecksNames || k.Includes(rest)
	}
	return name == k.Name
}

// cutFamily returns the part of name that "*" stands for, if the key is a family and name has its prefix.
func (k Key) cutFamily(name string) (rest string, ok bool) {
	prefix, isFamily := strings.CutSuffix(k.Name, "*")
	rest, hasPrefix := strings.CutPrefix(name, prefix)
	return rest, isFamily && hasPrefix
}

// Keys are the keys of a service. Their setters write to one value of its options.
type Keys []Key

// Explaining returns the key with a name, or else the narrowest family that includes it.
func (keys Keys) Explaining(name string) (Key, bool) { return keys.narrowest(name, Key.matches) }

// Reading returns the key that takes the value of a property.
func (keys Keys) Reading(name string) (Key, bool) { return keys.narrowest(name, Key.reads) }

// SetDefaults sets each key to its default. It panics if a key refuses its own.
func (keys Keys) SetDefaults() {
	for _, key := range keys {
		if key.Default == "" || key.ImplicitDefault {
			continue
		}

		if err := key.Set(key.Name, key.Default); err != nil {
			panic(fmt.Sprintf("service: the default of %s: %v", key.Name, err))
		}
	}
}

// Parse sets properties in the order of their names, and passes those that no key reads to undeclared. It returns all
// warnings and errors, with prefix before each name.
func (keys Keys) Parse(properties map[string]string, prefix string, undeclared Setter) (warnings []string, err error) {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		set := undeclared
		if key, ok := keys.Reading(name); ok {
			set = key.Set
		}
		if set == nil {
			continue
		}

		err := set(name, strings.TrimSpace(properties[name]))
		if warning, ok := errors.AsType[Warning](err); ok {
			warnings = append(warnings, prefix+name+" "+string(warning))
		} else if err != nil {
			errs = append(errs, fmt.Errorf("%s%s: %w", prefix, name, err))
		}
	}

	return warnings, errors.Join(errs...)
}

func (keys Keys) narrowest(name string, fits func(Key, string) bool) (found Key, ok bool) {
	for _, key := range keys {
		if !fits(key, name) {
			continue
		}

		if key.Name == name {
			return key, true
		}
		if !ok || len(key.Name) > len(found.Name) {
			found, ok = key, true
		}
	}

	return found, ok
}

// Setter checks the value of a property and stores it. Its error leaves out the name, and may be a Warning.
type Setter func(name, value string) error

// Warning is an error of a Setter that does not stop the service. It continues a sentence that begins with the
// property's name, as in "has no effect".
type Warning string

// Error implements error.
func (w Warning) Error() string { return string(w) }

// SetText returns a Setter that stores any value.
func SetText(option *string) Setter {
	return func(_, value string) error {
		*option = value
		return nil
	}
}

// SetParsed returns a Setter that stores what parse returns.
func SetParsed[T any](option *T, parse func(value string) (T, error)) Setter {
	return func(_, value string) (err error) {
		*option, err = parse(value)
		return err
	}
}

// SetEntry returns a Setter that stores each property in a map, under its name without prefix.
func SetEntry(entries map[string]string, prefix string) Setter {
	return func(name, value string) error {
		entries[strings.TrimPrefix(name, prefix)] = value
		return nil
	}
}

// Refuse returns a Setter that fails with a reason.
func Refuse(reason string) Setter {
	return func(_, _ string) error { return errors.New(reason) }
}

// RefuseUndeclared returns the Setter for the undeclared keys of a service in which a misspelled restriction must not
// go unnoticed. title is what messages call the service, and command is its noun on the command line.
func RefuseUndeclared(title, command string) Setter {
	return Refuse(title + " has no such key; klamm " + command + " serve --help lists them")
}

// ParseBool is strconv.ParseBool with an error for users.
func ParseBool(value string) (bool, error) {
	b, err := strconv.ParseBool(value)
	if err != nil {
		return false, fmt.Errorf("%q is not true or false", value)
	}
	return b, nil
}
