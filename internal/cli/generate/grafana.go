package generate

import (
	"encoding/json"
	"fmt"
)

// Grafana returns boards for Grafana 10 and later by file name: an overview, topics, groups, clients and nodes. The data
// source is a variable of each board, so that it can be imported unchanged.
func Grafana() map[string][]byte {
	files := make(map[string][]byte)
	for _, b := range []board{overview(), topics(), groups(), clients(), nodes()} {
		text, err := json.MarshalIndent(b.dashboard(), "", "  ")
		if err != nil {
			panic(err) // cannot happen with strings and numbers
		}
		files[b.uid+".json"] = append(text, '\n')
	}
	return files
}

// board is one dashboard.
type board struct {
	uid, title, about string
	variables         []variable
	rows              []row
}

// variable is a selector at the top of a board. It offers the values of a label.
type variable struct{ name, title, query string }

// row is a line of panels, of the same height.
type row struct {
	title  string
	height int
	panels []panel
}

// panel is one visualization.
type panel struct {
	title, about string
	kind         string // stat, timeseries or table
	unit         string // Grafana's id of a unit
	width        int    // of 24
	queries      []query
	steps        []step // colours of a stat
	stacked      bool
}

// query is a query of a panel. The legend can contain {{label}}.
type query struct{ expr, legend string }

// step is the colour for values of at least from. nil means the lowest step.
type step struct {
	colour string
	from   *float64
}

// good returns steps that are green below warn, yellow from warn, and red from bad.
func good(warn, bad float64) []step {
	return []step{{"green", nil}, {"yellow", &warn}, {"red", &bad}}
}

// needed returns steps that are red below from, and green otherwise.
func needed(from float64) []step { return []step{{"red", nil}, {"green", &from}} }

// stat returns a panel with one number.
func stat(title, about, unit, expr string, steps []step) panel {
	return panel{title: title, about: about, kind: "stat", unit: unit, width: 4, queries: []query{{expr, ""}}, steps: steps}
}

// graph returns a panel with a time series.
func graph(width int, title, about, unit string, queries ...query) panel {
	return panel{title: title, about: about, kind: "timeseries", unit: unit, width: width, queries: queries}
}

// table returns a panel with a table of current values.
func table(width int, title, about, unit, expr string) panel {
	return panel{title: title, about: about, kind: "table", unit: unit, width: width, queries: []query{{expr, ""}}}
}

// object is a JSON object of a dashboard.
type object = map[string]any

// source returns the data source that the board's variable selects.
func source() object { return object{"type": "prometheus", "uid": "${datasource}"} }

// dashboard returns the board in Grafana's JSON model, schema version 39 (Grafana 10.4).
func (b *board) dashboard() object {
	list := []object{{"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus",
		"refresh": 1, "hide": 0, "includeAll": false, "multi": false}}
	for _, v := range b.variables {
		list = append(list, object{
			"name": v.name, "label": v.title, "type": "query", "datasource": source(),
			"query": object{"query": v.query, "refId": v.name}, "definition": v.query,
			"refresh": 2, "sort": 1, "hide": 0, "includeAll": true, "allValue": ".*", "multi": true,
			"current": object{"text": []string{"All"}, "value": []string{"$__all"}},
		})
	}
	var panels []object
	id, y := 1, 0
	for _, r := range b.rows {
		if r.title != "" {
			panels = append(panels, object{"id": id, "type": "row", "title": r.title, "collapsed": false,
				"gridPos": object{"h": 1, "w": 24, "x": 0, "y": y}, "panels": []object{}})
			id++
			y++
		}
		x := 0
		for i := range r.panels {
			p := &r.panels[i]
			if x+p.width > 24 {
				x, y = 0, y+r.height
			}
			o := p.object()
			o["id"], o["gridPos"] = id, object{"h": r.height, "w": p.width, "x": x, "y": y}
			panels = append(panels, o)
			id++
			x += p.width
		}
		y += r.height
	}
	return object{
		"uid": b.uid, "title": b.title, "description": b.about, "tags": []string{"klamm", "kafka"}, "schemaVersion": 39,
		"version": 1, "editable": true,
		"graphTooltip": 1, "refresh": "30s", "timezone": "", "time": object{"from": "now-1h", "to": "now"},
		"fiscalYearStartMonth": 0, "liveNow": false,
		"annotations": object{"list": []object{}}, "templating": object{"list": list}, "panels": panels,
		"links": []object{{"type": "dashboards", "title": "Klamm", "tags": []string{"klamm"}, "asDropdown": true,
			"includeVars": true, "keepTime": true, "targetBlank": false, "icon": "external link", "tooltip": "", "url": ""}},
	}
}

// object returns the panel in Grafana's JSON model.
func (p *panel) object() object {
	defaults := object{"unit": p.unit}
	options := object{}
	var targets []object
	for i, q := range p.queries {
		t := object{"refId": string(rune('A' + i)), "datasource": source(), "expr": q.expr, "legendFormat": q.legend,
			"editorMode": "code", "range": p.kind == "timeseries", "instant": p.kind != "timeseries"}
		if p.kind == "table" {
			t["format"] = "table"
		}
		targets = append(targets, t)
	}
	switch p.kind {
	case "stat":
		var steps []object
		for _, s := range p.steps {
			steps = append(steps, object{"color": s.colour, "value": s.from})
		}
		if steps == nil {
			steps = []object{{"color": "text", "value": nil}}
		}
		defaults["thresholds"] = object{"mode": "absolute", "steps": steps}
		defaults["color"] = object{"mode": "thresholds"}
		options = object{"colorMode": "value", "graphMode": "area", "justifyMode": "auto", "textMode": "auto",
			"orientation":   "auto",
			"reduceOptions": object{"calcs": []string{"lastNotNull"}, "fields": "", "values": false}}
	case "timeseries":
		stacking := object{"mode": "none", "group": "A"}
		if p.stacked {
			stacking["mode"] = "normal"
		}
		defaults["custom"] = object{"drawStyle": "line", "lineWidth": 1, "fillOpacity": 10, "showPoints": "never",
			"spanNulls": false, "stacking": stacking}
		defaults["color"] = object{"mode": "palette-classic"}
		defaults["min"] = 0
		options = object{"legend": object{"displayMode": "list", "placement": "bottom", "showLegend": true,
			"calcs": []string{}}, "tooltip": object{"mode": "multi", "sort": "desc"}}
	case "table":
		defaults["custom"] = object{"align": "auto", "cellOptions": object{"type": "auto"}, "filterable": true}
		options = object{"showHeader": true, "cellHeight": "sm", "footer": object{"show": false}}
	}
	o := object{
		"type": p.kind, "title": p.title, "description": p.about, "datasource": source(), "targets": targets,
		"fieldConfig": object{"defaults": defaults, "overrides": []object{}}, "options": options,
	}
	if p.kind == "table" {
		o["transformations"] = []object{{"id": "organize",
			"options": object{"excludeByName": object{"Time": true, "job": true, "__name__": true}}}}
	}
	return o
}

// on restricts a metric to the instances that the board's variable selects.
func on(metric string, matchers string) string {
	if matchers != "" {
		matchers = ", " + matchers
	}
	return fmt.Sprintf(`%s{instance=~"$instance"%s}`, metric, matchers)
}

// rate returns the rate of a counter.
func rate(metric, matchers string) string {
	return "rate(" + on(metric, matchers) + "[$__rate_interval])"
}

// instances returns the variable that selects nodes.
func instances() variable {
	return variable{"instance", "Node", "label_values(klamm_build_info, instance)"}
}
