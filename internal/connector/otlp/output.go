package otlp

import (
	"maps"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/intake"
)

// maxOutputBytes limits the records of a request. Each record repeats its resource and its scope.
const maxOutputBytes = 32 << 20

// output collects the records of a request.
type output struct {
	topic          string
	maxRecordBytes int

	records  []connect.Record
	bytes    int
	rejected int
}

func (o *output) addRequest(s signal, request object) error {
	for _, group := range children(request, "resources") {
		resource := withSchemaURL(group, "resource")
		attributes, _ := resource["attributes"].(object)
		service, _ := attributes["service.name"].(string)

		for _, group := range children(group, "scopes") {
			scope := withSchemaURL(group, "scope")
			for _, item := range children(group, "items") {
				item["resource"] = resource
				item["scope"] = scope
				if err := o.addItem(s, service, item); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// addItem keeps the spans of a trace in one partition, and the other records of a service.
func (o *output) addItem(s signal, service string, item object) error {
	switch s.name {
	case "metrics":
		return o.addMetric(service, item)
	case "traces":
		trace, _ := item["trace_id"].(string)
		return o.add(trace, item)
	}
	return o.add(service, item)
}

// addMetric adds a record for each data point, with the fields of the metric.
func (o *output) addMetric(service string, metric object) error {
	var points []object
	for _, name := range metricTypes {
		if data, ok := metric[name].(object); ok {
			points = children(data, "data_points")
			delete(data, "data_points")
			delete(metric, name)
			maps.Copy(metric, data)
			metric["type"] = name
		}
	}

	for _, point := range points {
		maps.Copy(point, metric)
		if err := o.add(service, point); err != nil {
			return err
		}
	}
	return nil
}

func (o *output) add(key string, value object) error {
	text := intake.JSON(value)
	r := intake.Record(o.topic, nil, text)
	if key != "" {
		r.Key = key
	}

	o.bytes += intake.Size(r)
	if o.bytes > maxOutputBytes {
		return tooLarge("32 MiB of records")
	}

	if len(key)+len(text) > o.maxRecordBytes {
		o.rejected++
	} else {
		o.records = append(o.records, r)
	}
	return nil
}

// withSchemaURL returns the resource or the scope of a group, with the group's schema URL.
func withSchemaURL(group object, name string) object {
	c := child(group, name)
	if url, ok := group["schema_url"]; ok {
		c["schema_url"] = url
	}
	return c
}

func children(o object, name string) []object {
	list, _ := o[name].([]any)
	objects := make([]object, len(list))
	for i, element := range list {
		objects[i] = element.(object)
	}
	return objects
}
