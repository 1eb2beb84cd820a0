package java

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Validation is the verdict of Java's worker on a configuration, with the fields of its REST API. It has no secrets.
type Validation struct {
	// Name is the connector's class.
	Name string `json:"name"`
	// ErrorCount is the number of problems.
	ErrorCount int `json:"error_count"`
	// Groups are the groups of the keys.
	Groups []string `json:"groups"`
	// Configs has the definition and the result of each key.
	Configs []keyResult `json:"configs"`
	// Runtime is what Inspect returns.
	Runtime store.Runtime `json:"-"`
}

type keyResult struct {
	Definition map[string]any `json:"definition"`
	Value      *keyValue      `json:"value"`
}

type keyValue struct {
	Name        string   `json:"name"`
	Value       *string  `json:"value"`
	Recommended []string `json:"recommended_values"`
	Errors      []string `json:"errors"`
	Visible     bool     `json:"visible"`
}

// addMistakes adds the keys that Java would ignore, although they were clearly meant to have an effect.
func (v *Validation) addMistakes(config map[string]string) {
	var defined []string
	for _, key := range v.Configs {
		if name, ok := key.Definition["name"].(string); ok {
			defined = append(defined, name)
		}
	}

	for _, problem := range spec.KeyErrors(spec.Mistakes(config, defined)) {
		v.ErrorCount++
		v.Configs = append(v.Configs, keyResult{
			Definition: map[string]any{"name": problem.Key, "type": connect.KeyString},
			Value:      &keyValue{Name: problem.Key, Recommended: []string{}, Errors: []string{problem.Reason}, Visible: true},
		})
	}
}

// Err joins a *connect.KeyError for each problem.
func (v *Validation) Err() error {
	var problems []error
	for _, key := range v.Configs {
		if key.Value == nil {
			continue
		}
		for _, reason := range key.Value.Errors {
			problems = append(problems, &connect.KeyError{Key: key.Value.Name, Reason: reason})
		}
	}

	return errors.Join(problems...)
}

// CompareDefaults joins a *connect.KeyError for each choice that a configuration leaves open, and for which the plugin has
// another default than a built-in connector with some keys.
func (v *Validation) CompareDefaults(builtIn []connect.Key, config map[string]string) error {
	defaults := map[string]string{}
	for _, key := range v.Configs {
		name, _ := key.Definition["name"].(string)
		defaults[name], _ = key.Definition["default_value"].(string)
	}

	var problems []error
	for _, key := range builtIn {
		theirs := cmp.Or(defaults[key.Name], key.Default)
		isChoice := len(key.Values) > 0 || key.Type == connect.KeyBoolean
		if isChoice && config[key.Name] == "" && key.Default != "" && !strings.EqualFold(theirs, key.Default) {
			remedy := fmt.Sprintf("to keep what it has now, set %s=%s", key.Name, key.Default)
			if key.Default == "auto" { // Java's plugins do not choose by themselves
				remedy = "choose a value for " + key.Name
			}

			reason := fmt.Sprintf("the connector moves to Java, where the default is %s; %s", theirs, remedy)
			problems = append(problems, &connect.KeyError{Key: key.Name, Reason: reason})
		}
	}

	return errors.Join(problems...)
}

// Inspect asks the plugins of a connector for its type and its passwords. It does not show them the configuration.
func (a *API) Inspect(ctx context.Context, config map[string]string) (store.Runtime, error) {
	runtime := store.Runtime{Name: store.RuntimeJava, Type: "unknown"}

	var plugins []struct{ Class, Type string }
	if err := a.call(ctx, http.MethodGet, "/connector-plugins", nil, &plugins); err != nil {
		return runtime, err
	}
	for _, plugin := range plugins {
		if spec.Names(a.classOf(config), plugin.Class) {
			runtime.Type = plugin.Type
		}
	}

	for _, class := range a.spec.Classes(config) {
		var keys []struct {
			Name string
			Type connect.KeyType
		}
		if err := a.Keys(ctx, class.Name, &keys); hasStatus(err, http.StatusNotFound) {
			reason := "Java's worker could not load " + class.Name + "; " + a.installed.Index.Advice(class.Name)
			return runtime, &connect.KeyError{Key: class.Key, Reason: reason}
		} else if err != nil {
			return runtime, err
		}

		for _, key := range keys {
			if key.Type == connect.KeyPassword {
				runtime.Passwords = append(runtime.Passwords, class.Prefix+key.Name)
			}
		}
	}

	slices.Sort(runtime.Passwords)
	return runtime, nil
}

// Validate has the plugins check a configuration. Many connect to the other system for that.
func (a *API) Validate(ctx context.Context, config map[string]string) (v *Validation, err error) {
	v = &Validation{}
	if v.Runtime, err = a.Inspect(ctx, config); err != nil {
		return nil, err
	}
	a.secrets.addConfig(config, v.Runtime.Passwords) // before the JVM can log them

	path := "/connector-plugins/" + url.PathEscape(a.classOf(config)) + "/config/validate"
	a.validations.Add(1)
	err = a.call(ctx, http.MethodPut, path, a.spec.ForJava(config), v)
	if err == nil || hasStatus(err, http.StatusBadRequest) {
		a.validations.Add(-1)
	}
	if err != nil {
		return nil, err
	}

	v.addMistakes(config)

	shown := a.spec.Mask(store.Connector{Config: config, Runtime: v.Runtime}).Redact(config)
	for _, key := range v.Configs {
		if key.Value == nil {
			continue
		}

		key.Value.Errors = append([]string{}, client.Map(key.Value.Errors, a.secrets.scrub)...)
		if value, set := shown[key.Value.Name]; set {
			key.Value.Value = &value
		} else if key.Value.Value != nil {
			key.Value.Value = new(a.secrets.scrub(*key.Value.Value))
		}
	}

	return v, nil
}

// Warnings says what is known not to work between a connector's plugin and its settings, or this release of Java's worker.
func (a *API) Warnings(config map[string]string) []string {
	class := a.classOf(config)
	return slices.Concat(a.installed.Index.Warnings(class), a.spec.JavaWarnings(config))
}

// WithTemporary calls f with a JVM of its own, which joins no group and writes nothing. It needs a broker.
func WithTemporary(ctx context.Context, w *spec.Worker, log *slog.Logger, f func(*API) error) (err error) {
	l := launch{spec: w, secrets: newSecretSet(w), log: log}
	if l.installed, err = findInstallation(w); err != nil {
		return err
	}
	if l.authority, err = newAuthority(); err != nil {
		return err
	}
	if l.address, err = (address{bind: loopback, host: loopback}).reserve(); err != nil {
		return err
	}

	p, err := l.start(ctx)
	if err != nil {
		return unavailable(err)
	}
	defer p.kill()

	if err := p.awaitAPI(ctx); err != nil {
		return unavailable(err)
	}
	return f(p.api)
}

func (a *API) classOf(config map[string]string) string {
	return a.spec.ForJava(config)["connector.class"]
}
