package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

// commonGroup is the group of the keys that the worker reads.
const commonGroup = "Common"

// Plugin is a connector, a converter, a transform or a predicate.
type Plugin struct {
	// Class is the plugin's class.
	Class string `json:"class"`
	// Type is source, sink, converter, header_converter, transformation or predicate.
	Type string `json:"type"`
	// Version is the plugin's version.
	Version string `json:"version"`
	// Runtime is java for a Java plugin, and otherwise empty.
	Runtime string `json:"runtime,omitempty"`

	keys, common []connect.Key
}

// Plugins returns the connectors, and, if all is set, the other plugins too.
func Plugins(connectors []connect.Connector, all bool) []Plugin {
	plugins := []Plugin{}
	add := func(d connect.Definition, kind string, common []connect.Key) {
		plugins = append(plugins, Plugin{Class: d.Class, Type: kind, Version: spec.Version(d), keys: d.Keys, common: common})
	}
	for _, c := range connectors {
		add(c.Definition(), spec.Type(c), spec.CommonKeys(c))
	}
	slices.SortStableFunc(plugins, func(a, b Plugin) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Class, b.Class)) })
	if !all {
		return plugins
	}
	for _, p := range transform.Plugins() {
		if p.IsPredicate {
			add(p.Definition, "predicate", nil)
		} else {
			add(p.Definition, "transformation", nil)
		}
	}
	for _, p := range convert.Plugins() {
		if p.ForRecords {
			add(p.Definition, "converter", nil)
		}
		if p.ForHeaders {
			add(p.Definition, "header_converter", nil)
		}
	}
	return plugins
}

// FindPlugin returns the plugin with a class, which may be short.
func FindPlugin(plugins []Plugin, name string) (Plugin, bool) {
	for _, p := range plugins {
		if spec.Names(name, p.Class) {
			return p, true
		}
	}
	return Plugin{}, false
}

// KeyDefinition describes a key, with the fields of Java's ConfigKeyInfo.
type KeyDefinition struct {
	Name          string             `json:"name"`
	Type          connect.KeyType    `json:"type"`
	Required      bool               `json:"required"`
	Default       *string            `json:"default_value"`
	Importance    connect.Importance `json:"importance"`
	Documentation string             `json:"documentation"`
	Group         *string            `json:"group"`
	Order         int                `json:"order_in_group"`
	Width         string             `json:"width"`
	DisplayName   string             `json:"display_name"`
	Dependents    []string           `json:"dependents"`

	values []string
}

type keyValue struct {
	Name        string   `json:"name"`
	Value       *string  `json:"value"`
	Recommended []string `json:"recommended_values"`
	Errors      []string `json:"errors"`
	Visible     bool     `json:"visible"`
}

type keyResult struct {
	Definition KeyDefinition `json:"definition"`
	Value      keyValue      `json:"value"`
}

func define(k connect.Key) KeyDefinition {
	return KeyDefinition{
		Name:          k.Name,
		Type:          cmp.Or(k.Type, connect.KeyString),
		Required:      k.Required,
		Default:       orNull(k.Default),
		Importance:    cmp.Or(k.Importance, connect.Medium),
		Documentation: k.Doc,
		Order:         -1,
		Width:         "NONE",
		DisplayName:   k.Name,
		Dependents:    []string{},
		values:        k.Values,
	}
}

// Keys returns the plugin's keys, except those that a user interface should not offer.
func (p Plugin) Keys() []KeyDefinition {
	definitions := []KeyDefinition{}
	for i, k := range slices.Concat(p.keys, p.common) {
		if strings.HasSuffix(k.Name, "*") || k.Unsupported != "" {
			continue
		}
		d := define(k)
		if i >= len(p.keys) {
			d.Group, d.Order = new(commonGroup), i-len(p.keys)+1
		}
		definitions = append(definitions, d)
	}
	return definitions
}

func (a *API) listPlugins(r *http.Request) (int, any, error) {
	plugins, err := InstalledPlugins(a.worker, strings.EqualFold(r.URL.Query().Get("connectorsOnly"), "false"))
	if err != nil { // the built-in plugins still work
		a.log.Warn("a problem in the configuration", "event", "config_warning", "warning", err.Error())
	}
	return http.StatusOK, plugins, nil
}

func (a *API) findPlugin(name string, all bool) (Plugin, error) {
	if p, ok := FindPlugin(Plugins(a.worker.Connectors, all), name); ok {
		return p, nil
	}
	installed, _ := InstalledPlugins(a.worker, all) // the list reports the error
	if p, ok := FindPlugin(installed, name); ok {
		return p, nil
	}
	if command := spec.AddCommand(name); command != "" {
		return Plugin{}, errorf(http.StatusNotFound, "Unknown plugin %s. Add it with: %s", name, command)
	}
	return Plugin{}, errorf(http.StatusNotFound, "Unknown plugin %s.", name)
}

func (a *API) pluginKeys(r *http.Request) (int, any, error) {
	p, err := a.findPlugin(r.PathValue("plugin"), true)
	if p.Runtime != store.RuntimeJava {
		keys := p.Keys()
		for i, key := range keys {
			if len(key.values) > 0 { // Java's ConfigKeyInfo has no field for them
				keys[i].Documentation = strings.TrimSpace(key.Documentation + " Values: " + strings.Join(key.values, ", ") + ".")
			}
		}
		return http.StatusOK, keys, err
	}

	var keys json.RawMessage
	err = a.herder.UseJava(r.Context(), func(ctx context.Context, api *java.API) error { return api.Keys(ctx, p.Class, &keys) })
	return http.StatusOK, keys, err
}

func (a *API) validate(r *http.Request) (int, any, error) {
	var body spec.Values
	if err := readBody(r, &body); err != nil {
		return 0, nil, err
	}
	name, config := r.PathValue("plugin"), body.Set()
	if isTrue(r, "compare") {
		return a.compare(r, config)
	}

	p, err := a.findPlugin(name, false)
	if err != nil {
		return 0, nil, err
	}
	if class := config["connector.class"]; !spec.Names(strings.TrimSpace(class), p.Class) {
		return 0, nil, errorf(http.StatusBadRequest, "Included connector type %s does not match request type %s", class, name)
	}

	if _, err := herder.ChargeConfig(r.Context(), config); err != nil { // until the request ends
		return 0, nil, err
	}

	inJava, err := a.herder.ValidateInJava(r.Context(), config)
	if _, invalid := errors.AsType[*connect.KeyError](err); inJava != nil || err != nil && !invalid {
		return http.StatusOK, inJava, err
	}

	var warnings []string
	if err == nil {
		warnings, err = a.herder.Review(r.Context(), config)
	}

	shown := a.worker.Redact(config)
	var results []keyResult
	positions := map[string]int{}
	add := func(d KeyDefinition) {
		if _, listed := positions[d.Name]; !listed {
			positions[d.Name] = len(results)
		}

		value := keyValue{d.Name, cmp.Or(orNull(shown[d.Name]), d.Default), append([]string{}, d.values...), []string{}, true}
		results = append(results, keyResult{d, value})
	}
	for _, d := range p.Keys() {
		add(d)
	}
	problems := spec.KeyErrors(err)
	for _, problem := range problems {
		i, listed := positions[problem.Key]
		if !listed {
			i = len(results)
			add(define(connect.Key{Name: problem.Key}))
		}
		results[i].Value.Errors = append(results[i].Value.Errors, problem.Error())
	}

	answer := map[string]any{
		"name": config["connector.class"], "error_count": len(problems), "groups": []string{commonGroup}, "configs": results,
	}
	if err == nil && isTrue(r, "warnings") { // only on request, because Java's clients refuse unknown fields
		answer["warnings"] = warnings
	}
	return http.StatusOK, answer, nil
}

// compare names the keys of a configuration that differ from the stored connector's, which a client cannot tell
// for secrets. It is not in Java's API. The caller may change connectors, and so could send their secrets anywhere.
func (a *API) compare(r *http.Request, config map[string]string) (int, any, error) {
	stored, err := a.herder.Connector(r.Context(), config["name"])
	if err != nil {
		return 0, nil, err
	}

	changed := []string{}
	for key, value := range config {
		if old, ok := stored.Config[key]; !ok || old != value {
			changed = append(changed, key)
		}
	}

	slices.Sort(changed)
	return http.StatusOK, map[string]any{"changed_keys": changed}, nil
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
