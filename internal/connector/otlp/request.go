package otlp

import (
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/data/otlpdata"
	"github.com/klamm/klamm/internal/process/budget"
)

// maxValues limits one record, including its resource and its scope.
const maxValues = 500_000

type object = otlpdata.Object

// signal is logs, metrics or traces.
type signal struct {
	name          string
	schema        otlpdata.Signal
	rejectedField string // of a partial success in JSON
}

// newSignals returns the signals by their paths.
func newSignals() map[string]signal {
	return map[string]signal{
		"/v1/logs":    {"logs", otlpdata.Logs(), "rejectedLogRecords"},
		"/v1/metrics": {"metrics", otlpdata.Metrics(), "rejectedDataPoints"},
		"/v1/traces":  {"traces", otlpdata.Traces(), "rejectedSpans"},
	}
}

// request is a body whose records are decoded one at a time.
type request struct {
	signal  signal
	decoder otlpdata.Decoder
	root    object
}

// visitor takes a record. It must not keep the value.
type visitor func(key string, value object) error

// parseRequest checks a whole body, and shows each of its records to inspect.
func parseRequest(body []byte, mediaType string, s signal, account *budget.Account, inspect visitor) (*request, error) {
	r := &request{signal: s, decoder: otlpdata.Decoder{
		JSON:      mediaType == jsonType,
		MaxValues: maxValues,
		Repair:    intake.Repair,
		Memory:    budget.NewReservation(account),
	}}

	var err error
	r.root, err = r.decoder.Decode(body, s.schema)
	if err == nil {
		err = r.each(inspect)
	}

	switch {
	case err == nil, errors.As(err, new(*refusal)), errors.As(err, new(*budget.ExceededError)):
		return r, err
	case errors.Is(err, otlpdata.ErrTooManyValues):
		reason := fmt.Sprintf("a record has more than %d values; give it fewer attributes", maxValues)
		return nil, &refusal{http.StatusRequestEntityTooLarge, reason}
	}
	return nil, &refusal{http.StatusBadRequest, fmt.Sprintf("the body is not OTLP in %s: %.300v", mediaType, err)}
}

// each visits the records in their order.
func (r *request) each(visit visitor) error {
	return r.decoder.Each(r.root["resources"], func(group object) error {
		resource := withSchemaURL(group, "resource")
		attributes, _ := resource["attributes"].(object)
		service, _ := attributes["service.name"].(string)

		return r.decoder.Each(group["scopes"], func(group object) error {
			scope := withSchemaURL(group, "scope")

			return r.decoder.Each(group["items"], func(item object) error {
				item["resource"] = resource
				item["scope"] = scope
				return r.visitItem(service, item, visit)
			})
		})
	})
}

// visitItem keeps the spans of a trace in one partition, and the other records of a service.
func (r *request) visitItem(service string, item object, visit visitor) error {
	switch r.signal.name {
	case "metrics":
		return r.visitMetric(service, item, visit)
	case "traces":
		trace, _ := item["trace_id"].(string)
		return visit(trace, item)
	}
	return visit(service, item)
}

// visitMetric makes a record of each data point, with the fields of the metric.
func (r *request) visitMetric(service string, metric object, visit visitor) error {
	metricType, data := otlpdata.TakeData(metric)
	points := data["data_points"]
	delete(data, "data_points")

	maps.Copy(metric, data)
	metric["type"] = metricType

	return r.decoder.Each(points, func(point object) error {
		maps.Copy(point, metric)
		return visit(service, point)
	})
}

// withSchemaURL returns the resource or the scope of a group, with the group's schema URL.
func withSchemaURL(group object, name string) object {
	c := otlpdata.Child(group, name)
	if url, ok := group["schema_url"]; ok {
		c["schema_url"] = url
	}
	return c
}
