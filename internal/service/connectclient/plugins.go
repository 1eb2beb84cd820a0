package connectclient

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// Plugins returns the worker's connector plugins, and the other plugins too if all is set.
func (c *Client) Plugins(ctx context.Context, all bool) (plugins []rest.Plugin, err error) {
	err = c.Call(ctx, http.MethodGet, "/connector-plugins?connectorsOnly="+strconv.FormatBool(!all), nil, &plugins)
	return plugins, err
}

// Keys returns the keys of a plugin.
func (c *Client) Keys(ctx context.Context, class string) (keys []rest.KeyDefinition, err error) {
	err = c.Call(ctx, http.MethodGet, "/connector-plugins/"+url.PathEscape(class)+"/config", nil, &keys)
	return keys, err
}

// Mask returns what hides the secrets of a plugin's connectors. Klamm's workers do that themselves, but Java's do not.
func (c *Client) Mask(ctx context.Context, class string) (mask spec.Mask, err error) {
	keys, err := c.Keys(ctx, class)
	if err != nil && failure.From(err).Code != failure.CodeNotFound { // without the plugin, the names of the keys have to do
		return mask, err
	}
	for _, key := range keys {
		if key.Type == connect.KeyPassword {
			mask.Passwords = append(mask.Passwords, connect.Key{Name: key.Name})
		}
	}
	return mask, nil
}

// Unmask puts a connector's stored secrets in place of their masks in config, because Java's workers would store the masks. It
// fails if a mask stands for no stored secret.
func (c *Client) Unmask(ctx context.Context, name string, config spec.Values) error {
	sent := config.Set()
	if !slices.ContainsFunc(slices.Collect(maps.Values(sent)), func(value string) bool { return strings.Contains(value, spec.Hidden) }) {
		return nil
	}
	if status, err := c.Status(ctx, name); err == nil && status.Runtime != "" {
		return nil // Klamm's worker knows the passwords of all the connector's plugins
	}
	stored, err := c.Info(ctx, name)
	if err != nil {
		return err
	}
	mask, err := c.Mask(ctx, stored.Config[KeyClass])
	if err != nil {
		return err
	}
	if unknown := mask.Restore(sent, stored.Config); len(unknown) > 0 {
		return &failure.Error{
			Code: failure.CodeConfig, What: "the value of " + strings.Join(unknown, ", ") + " contains " + spec.Hidden + " in place of a secret",
			Try: "the secret itself, or a reference to a config provider",
		}
	}
	for key, value := range sent {
		config[key] = &value
	}
	return nil
}

// Problem is why a configuration is not valid.
type Problem struct {
	Key     string `json:"key"`
	Message string `json:"message"`
}

// Validate returns the problems of a configuration. It changes nothing.
func (c *Client) Validate(ctx context.Context, config spec.Values) ([]Problem, error) {
	problems, _, err := c.Review(ctx, config)
	return problems, err
}

// Review is like Validate, and also returns the warnings about a valid configuration. Only Klamm's workers
// have those.
func (c *Client) Review(ctx context.Context, config spec.Values) (problems []Problem, warnings []string, err error) {
	var result struct {
		Warnings []string
		Configs  []struct {
			Value struct {
				Name   string
				Errors []string
			}
		}
	}
	err = c.Call(ctx, http.MethodPut, validationPath(config)+"?warnings=true", config, &result)
	for _, key := range result.Configs {
		for _, message := range key.Value.Errors {
			problems = append(problems, Problem{key.Value.Name, message})
		}
	}
	return problems, result.Warnings, err
}

// ChangedKeys returns the keys of a configuration whose values differ from the stored ones, including secrets. Only
// Klamm's workers can tell.
func (c *Client) ChangedKeys(ctx context.Context, config spec.Values) ([]string, error) {
	var result struct {
		Keys []string `json:"changed_keys"`
	}

	err := c.Call(ctx, http.MethodPut, validationPath(config)+"?compare=true", config, &result)
	if err == nil && result.Keys == nil {
		err = errors.New("the worker is too old to compare secrets")
	}
	return result.Keys, err
}

func validationPath(config spec.Values) string {
	return "/connector-plugins/" + url.PathEscape(config.Set()[KeyClass]) + "/config/validate"
}
