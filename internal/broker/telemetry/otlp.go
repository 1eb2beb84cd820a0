package telemetry

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/data/otlpdata"
	"github.com/klamm/klamm/internal/foundation/code"
)

// Limits of a single push. Points beyond them are counted and skipped.
const (
	mostPoints     = 4096
	mostAttributes = 16 // of a point, including those of its resource
	longestName    = 255
	longestKey     = 64
	longestValue   = 128
)

// maxValues limits the memory for decoding a point and its resource. A push with a larger one is refused.
const maxValues = 10_000

// kind is the meaning of a point's value.
type kind uint8

const (
	gauge   kind = iota // the current value
	counter             // the total since the client started
	delta               // the increase of a total since the last push
	change              // the same for a total that can decrease
)

// label is a Prometheus label.
type label struct{ name, value string }

// point is one number of a push. It does not use the push's memory.
type point struct {
	name   string  // valid in Prometheus, without the prefix
	labels []label // sorted, without duplicates
	value  float64
	kind   kind
}

// Values of OTLP's fields.
const (
	deltaTemporality = 1
	noRecordedValue  = 1 // a flag
)

var metricsSignal = sync.OnceValue(otlpdata.Metrics)

// decode decodes MetricsData of OTLP. It returns the points of sums and gauges, and how many it skipped: histograms,
// summaries, points without a number, and those beyond the limits. It returns code.InvalidRecord if b is invalid.
func decode(b []byte) (points []point, skipped int, err error) {
	r := pointReader{decoder: otlpdata.Decoder{MaxValues: maxValues}}
	push, err := r.decoder.Decode(b, metricsSignal())
	if err == nil {
		err = r.decoder.Each(push["resources"], r.addResource)
	}

	if err != nil {
		return nil, 0, code.Errorf(code.InvalidRecord,
			"the metrics (%d bytes) are not valid MetricsData of the OpenTelemetry protocol: %.300v", len(b), err)
	}
	return r.points, r.skipped, nil
}

// pointReader collects the points of one push.
type pointReader struct {
	decoder otlpdata.Decoder
	points  []point
	skipped int
}

func (r *pointReader) addResource(group otlpdata.Object) error {
	common := withAttributes(nil, otlpdata.Child(group, "resource"))

	return r.decoder.Each(group["scopes"], func(scope otlpdata.Object) error {
		return r.decoder.Each(scope["items"], func(metric otlpdata.Object) error { return r.addMetric(metric, common) })
	})
}

func (r *pointReader) addMetric(metric otlpdata.Object, common []label) error {
	metricType, data := otlpdata.TakeData(metric)
	if data != nil && metricType != "gauge" && metricType != "sum" {
		r.skipped++
		return nil
	}

	name, _ := metric["name"].(string)
	if len(name) > longestName {
		name = ""
	}
	name = letters(name)

	return r.decoder.Each(data["data_points"], func(p otlpdata.Object) error {
		value := valueOf(p)
		if math.IsNaN(value) || name == "" || len(r.points) >= mostPoints {
			r.skipped++
			return nil
		}

		labels := withAttributes(common, p)
		r.points = append(r.points, point{name: name, labels: labels, value: value, kind: kindOf(data)})
		return nil
	})
}

// kindOf returns the kind of the points of a sum or a gauge.
func kindOf(data otlpdata.Object) kind {
	monotonic, _ := data["is_monotonic"].(bool)
	temporality, _ := data["aggregation_temporality"].(uint64)

	switch {
	case temporality == deltaTemporality && monotonic:
		return delta
	case temporality == deltaTemporality:
		return change
	case monotonic:
		return counter
	}
	return gauge
}

// valueOf returns the number of a data point, or NaN if it has none.
func valueOf(p otlpdata.Object) float64 {
	if flags, _ := p["flags"].(uint64); flags&noRecordedValue != 0 {
		return math.NaN()
	}
	return toFloat(p["value"])
}

func toFloat(value any) float64 {
	switch v := value.(type) {
	case float64:
		return v
	case int64:
		return float64(v)
	case otlpdata.NonFinite:
		number, _ := strconv.ParseFloat(string(v), 64) // it knows all three names
		return number
	}
	return math.NaN()
}

// withAttributes returns a sorted copy of labels with the attributes of a resource or a point, which replace those of
// the same name.
func withAttributes(labels []label, owner otlpdata.Object) []label {
	labels = slices.Clone(labels)
	attributes, _ := owner["attributes"].(otlpdata.Object)

	for _, key := range slices.Sorted(maps.Keys(attributes)) {
		if value, ok := labelValue(attributes[key]); ok && len(key) <= longestKey {
			labels = setLabel(labels, label{letters(key), value})
		}
	}

	slices.SortFunc(labels, func(a, b label) int { return strings.Compare(a.name, b.name) })
	return labels
}

// labelValue takes only strings, booleans and numbers.
func labelValue(value any) (string, bool) {
	switch v := value.(type) {
	case string:
		start := strings.Clone(v[:min(len(v), longestValue)]) // the label must not keep the rest in memory
		return strings.ToValidUTF8(start, "\uFFFD"), true
	case bool, int64:
		return fmt.Sprint(v), true
	case float64, otlpdata.NonFinite:
		return strconv.FormatFloat(toFloat(v), 'g', -1, 64), true
	}
	return "", false
}

func setLabel(labels []label, l label) []label {
	if l.name == "" || fixed(l.name) {
		return labels
	}
	if l.name[0] >= '0' && l.name[0] <= '9' || strings.HasPrefix(l.name, "__") {
		l.name = "attribute_" + l.name
	}
	if i := slices.IndexFunc(labels, func(o label) bool { return o.name == l.name }); i >= 0 {
		labels[i] = l
		return labels
	}
	if len(labels) >= mostAttributes {
		return labels
	}
	return append(labels, l)
}

// letters replaces characters that Prometheus does not allow in names with _.
func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' {
			return r
		}
		return '_'
	}, name)
}
