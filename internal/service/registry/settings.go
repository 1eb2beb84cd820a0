package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// configChange is the body of a request that changes a config, and of its response. Only there the level has this name.
type configChange struct {
	catalog.Config
	Compatibility catalog.Level `json:"compatibility,omitempty"`
}

func (c *call) getConfig() (any, error) {
	return viewScope(c, func(cat *catalog.Catalog, scope string) (any, error) {
		if c.flag("defaultToGlobal") {
			return cat.EffectiveConfig(scope), nil
		}
		return cat.Config(scope)
	})
}

func (c *call) setConfig() (any, error) {
	var change configChange
	return updateScope(c, &change, catalog.InvalidLevel, func(cat *catalog.Catalog, scope string) (any, []statelog.Record, error) {
		config := change.Config
		config.Level = cmp.Or(change.Compatibility, config.Level)
		records, err := cat.SetConfig(scope, config)
		if err == nil {
			err = c.registry.checkRoom(cat)
		}

		response := configChange{change.Config, catalog.Level(strings.ToUpper(string(config.Level)))}
		response.Level = ""
		return response, records, err
	})
}

func (c *call) deleteConfig() (any, error) {
	return updateScope(c, nil, 0, func(cat *catalog.Catalog, scope string) (any, []statelog.Record, error) {
		return cat.DeleteConfig(scope)
	})
}

func (c *call) getMode() (any, error) {
	return viewScope(c, func(cat *catalog.Catalog, scope string) (any, error) {
		if c.flag("defaultToGlobal") {
			return catalog.ModeChange{Mode: cat.EffectiveMode(scope)}, nil
		}
		mode, err := cat.Mode(scope)
		return catalog.ModeChange{Mode: mode}, err
	})
}

func (c *call) setMode() (any, error) {
	change := catalog.ModeChange{Force: c.flag("force")}
	return updateScope(c, &change, catalog.InvalidMode, func(cat *catalog.Catalog, scope string) (any, []statelog.Record, error) {
		change.Mode = catalog.Mode(strings.ToUpper(string(change.Mode)))
		records, err := cat.SetMode(scope, change)
		if _, unset := cat.Mode(scope); err == nil && unset != nil {
			// A mode that is set can always be changed, because READONLY keeps schemas from being deleted.
			err = c.registry.checkRoom(cat)
		}

		return change, records, cmp.Or(c.checkModesMutable(), err)
	})
}

func (c *call) deleteMode() (any, error) {
	return updateScope(c, nil, 0, func(cat *catalog.Catalog, scope string) (any, []statelog.Record, error) {
		mode, records, err := cat.DeleteMode(scope)
		return catalog.ModeChange{Mode: mode}, records, cmp.Or(c.checkModesMutable(), err)
	})
}

func (c *call) checkModesMutable() error {
	if c.registry.o.FixedModes {
		return catalog.Errorf(catalog.NotPermitted, "Modes cannot be changed, because the registry runs with mode.mutability=false.")
	}
	return nil
}

func (c *call) listContexts() (any, error) {
	return viewScope(c, func(cat *catalog.Catalog, _ string) (any, error) {
		prefix := c.query.Get("contextPrefix")
		return page(c, slices.DeleteFunc(cat.Contexts(), func(name string) bool { return !strings.HasPrefix(name, prefix) })), nil
	})
}

func (c *call) deleteContext() (any, error) {
	return updateScope(c, nil, 0, func(cat *catalog.Catalog, scope string) (any, []statelog.Record, error) {
		records, err := cat.DeleteContext(scope)
		return struct{}{}, records, err
	})
}

// viewScope calls f with the scope of the path, if the caller may read its settings.
func viewScope(c *call, f func(*catalog.Catalog, string) (any, error)) (any, error) {
	if err := c.authorize(mayRead, c.scope()); err != nil {
		return nil, err
	}
	if err := c.refresh(); err != nil {
		return nil, err
	}
	return view(c, func(cat *catalog.Catalog) (any, error) { return f(cat, c.scope()) })
}

// updateScope changes the settings of the path's scope. It first decodes the request into body, unless that is nil.
func updateScope(c *call, body any, code catalog.Code, decide func(*catalog.Catalog, string) (any, []statelog.Record, error)) (any, error) {
	if err := c.authorize(mayConfigure, c.scope()); err != nil {
		return nil, err
	}
	if body != nil {
		if err := c.decode(body, code); err != nil {
			return nil, err
		}
	}
	return update(c, func(cat *catalog.Catalog) (any, []statelog.Record, error) { return decide(cat, c.scope()) })
}
