package spec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Values is a configuration in JSON. Numbers and booleans count as their text, and null is nil.
type Values map[string]*string

// UnmarshalJSON implements json.Unmarshaler.
func (v *Values) UnmarshalJSON(data []byte) error {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(data, &raw); err != nil {
		return errors.New("a configuration is an object with keys and values")
	}
	*v = Values{}
	for key, value := range raw {
		parsed := new(string(value))
		switch value[0] {
		case '{', '[':
			return fmt.Errorf("the value of %q must be a string, a number or a boolean", key)
		case '"', 'n':
			if err := json.Unmarshal(value, &parsed); err != nil {
				return err
			}
		}
		(*v)[key] = parsed
	}
	return nil
}

// Set returns the keys whose values are not null.
func (v Values) Set() map[string]string {
	set := map[string]string{}
	for key, value := range v {
		if value != nil {
			set[key] = *value
		}
	}
	return set
}

// Creation is a request to create a connector.
type Creation struct {
	// Name is the connector's name.
	Name string `json:"name"`
	// Config is its configuration.
	Config Values `json:"config"`
	// InitialState is RUNNING, PAUSED, STOPPED or empty.
	InitialState string `json:"initial_state,omitempty"`
}

// Target returns the state in which the connector starts.
func (c Creation) Target() (store.Target, error) {
	switch target := store.Target(strings.ToUpper(c.InitialState)); target {
	case "", "RUNNING":
		return store.Started, nil
	case store.Paused, store.Stopped:
		return target, nil
	}
	return "", fmt.Errorf("initial_state %q is not RUNNING, PAUSED or STOPPED", c.InitialState)
}

// ReadFile reads the configuration of a connector or a worker; see [ParseFile].
func ReadFile(path string) (Creation, error) {
	data, err := text.ReadFileBytes(path, properties.MaxBytes)
	if err != nil {
		return Creation{}, err
	}
	return ParseFile(path, data)
}

// ParseFile parses properties, a flat JSON object, or the JSON of a [Creation]. The result's Config has the name too.
func ParseFile(name string, data []byte) (c Creation, err error) {
	if decoded, _ := text.Decode(data); strings.HasPrefix(strings.TrimSpace(decoded), "{") {
		var fields map[string]json.RawMessage
		var into any = &c.Config
		if json.Unmarshal([]byte(decoded), &fields) == nil && fields["config"] != nil {
			into = &c
		}
		if err := text.UnmarshalJSON([]byte(decoded), into); err != nil {
			return c, fmt.Errorf("%s: %w", name, err)
		}
	} else {
		f, err := properties.Parse(name, data)
		if err != nil {
			return c, err
		}
		c.Config = Values{}
		for _, e := range f.Entries {
			// Such a line may be part of a secret, and a warning would show it as a key. A query has quotes like a JAAS option.
			if e.Continues != "" && e.Key != "query" {
				return c, fmt.Errorf("%s: line %d: %s", name, e.Line, e.StrayHint())
			}
			if strings.HasPrefix(e.Key, "{") {
				return c, fmt.Errorf("%s: line %d: JSON must start the file; remove the text before it, such as a comment", name, e.Line)
			}
			c.Config[e.Key] = &e.Value
		}
	}
	if c.Name = strings.TrimSpace(cmp.Or(c.Name, c.Config.Set()["name"])); c.Name != "" && c.Config != nil && c.Config["name"] == nil {
		c.Config["name"] = new(c.Name)
	}
	return c, nil
}
