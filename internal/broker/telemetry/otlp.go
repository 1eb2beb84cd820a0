package telemetry

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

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

// The field numbers of OTLP's metrics, version 1.
const (
	dataResource     = 1 // MetricsData.resource_metrics
	resourceResource = 1 // ResourceMetrics.resource
	resourceScope    = 2 // ResourceMetrics.scope_metrics
	attributesOf     = 1 // Resource.attributes
	scopeMetric      = 2 // ScopeMetrics.metrics
	metricName       = 1
	metricGauge      = 5
	metricSum        = 7
	metricHistogram  = 9 // 10 is an exponential one, 11 a summary
	metricSummary    = 11
	sumPoint         = 1 // of a gauge too
	sumTemporality   = 2
	sumMonotonic     = 3
	pointDouble      = 4
	pointInt         = 6
	pointAttribute   = 7
	pointFlags       = 8
	deltaTemporality = 1
	noRecordedValue  = 1
)

// decode decodes MetricsData of OTLP. It returns the points of sums and gauges, and how many it skipped: histograms,
// summaries, points without a number, and those beyond the limits. It returns code.InvalidRecord if b is invalid.
func decode(b []byte) (points []point, skipped int, err error) {
	d := decoder{}
	d.message(b, func(f field) {
		if f.number == dataResource {
			d.resource(f.bytes)
		}
	})
	if d.bad {
		return nil, 0, code.Errorf(code.InvalidRecord, "the metrics (%d bytes) are not valid MetricsData of the OpenTelemetry protocol", len(b))
	}
	return d.points, d.skipped, nil
}

// decoder decodes one push.
type decoder struct {
	points  []point
	skipped int
	bad     bool
}

// field is a field of a message.
type field struct {
	number protowire.Number
	kind   protowire.Type
	bytes  []byte // of a message or string; nil for numbers
	n      uint64 // of a number
}

// message calls visit for each field of b. It refuses groups, which OTLP does not use.
func (d *decoder) message(b []byte, visit func(f field)) {
	for len(b) > 0 && !d.bad {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			d.bad = true
			return
		}
		b = b[n:]
		f := field{number: number, kind: kind}
		switch kind {
		case protowire.VarintType:
			f.n, n = protowire.ConsumeVarint(b)
		case protowire.Fixed64Type:
			f.n, n = protowire.ConsumeFixed64(b)
		case protowire.Fixed32Type:
			var v uint32
			v, n = protowire.ConsumeFixed32(b)
			f.n = uint64(v)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(b)
		default:
			n = -1
		}
		if n < 0 {
			d.bad = true
			return
		}
		b = b[n:]
		visit(f)
	}
}

// resource decodes a ResourceMetrics. Its attributes apply to all of its points, even if they come later.
func (d *decoder) resource(b []byte) {
	var common []label
	d.message(b, func(f field) {
		if f.number == resourceResource {
			d.message(f.bytes, func(f field) {
				if f.number == attributesOf {
					common = d.attribute(common, f.bytes)
				}
			})
		}
	})
	d.message(b, func(f field) {
		if f.number == resourceScope {
			d.message(f.bytes, func(f field) {
				if f.number == scopeMetric {
					d.metric(f.bytes, common)
				}
			})
		}
	})
}

// metric decodes a Metric.
func (d *decoder) metric(b []byte, common []label) {
	var name string
	d.message(b, func(f field) {
		if f.number == metricName && len(f.bytes) <= longestName {
			name = letters(string(f.bytes))
		}
	})
	d.message(b, func(f field) {
		switch {
		case f.number == metricGauge, f.number == metricSum:
			d.numbers(f, name, common)
		case f.number >= metricHistogram && f.number <= metricSummary:
			d.skipped++
		}
	})
}

// numbers decodes the points of a Sum or Gauge.
func (d *decoder) numbers(f field, name string, common []label) {
	of := gauge
	if f.number == metricSum {
		monotonic, temporality := false, uint64(0)
		d.message(f.bytes, func(f field) {
			switch f.number {
			case sumMonotonic:
				monotonic = f.n != 0
			case sumTemporality:
				temporality = f.n
			}
		})
		switch {
		case temporality == deltaTemporality && monotonic:
			of = delta
		case temporality == deltaTemporality:
			of = change
		case monotonic:
			of = counter
		}
	}
	d.message(f.bytes, func(f field) {
		if f.number != sumPoint {
			return
		}
		if p, ok := d.number(f.bytes, common); ok && name != "" && len(d.points) < mostPoints {
			p.name, p.kind = name, of
			d.points = append(d.points, p)
		} else {
			d.skipped++
		}
	})
}

// number decodes a NumberDataPoint.
func (d *decoder) number(b []byte, common []label) (p point, ok bool) {
	p.labels = slices.Clone(common)
	d.message(b, func(f field) {
		switch {
		case f.number == pointDouble && f.kind == protowire.Fixed64Type:
			p.value, ok = math.Float64frombits(f.n), true
		case f.number == pointInt && f.kind == protowire.Fixed64Type:
			p.value, ok = float64(int64(f.n)), true
		case f.number == pointAttribute:
			p.labels = d.attribute(p.labels, f.bytes)
		case f.number == pointFlags && f.n&noRecordedValue != 0:
			p.value = math.NaN()
		}
	})
	slices.SortStableFunc(p.labels, func(a, b label) int { return strings.Compare(a.name, b.name) })
	return p, ok && !math.IsNaN(p.value)
}

// attribute adds a KeyValue to labels. If a key is repeated, the last value wins. It ignores values other than strings,
// booleans and numbers.
func (d *decoder) attribute(labels []label, b []byte) []label {
	var l label
	ok := false
	d.message(b, func(f field) {
		switch f.number {
		case 1:
			if len(f.bytes) <= longestKey {
				l.name = letters(string(f.bytes))
			}
		case 2:
			d.message(f.bytes, func(f field) {
				ok = true
				switch f.number {
				case 1:
					l.value = strings.ToValidUTF8(string(f.bytes[:min(len(f.bytes), longestValue)]), "\uFFFD")
				case 2:
					l.value = strconv.FormatBool(f.n != 0)
				case 3:
					l.value = strconv.FormatInt(int64(f.n), 10)
				case 4:
					l.value = strconv.FormatFloat(math.Float64frombits(f.n), 'g', -1, 64)
				default:
					ok = false
				}
			})
		}
	})
	if !ok || l.name == "" || fixed(l.name) {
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
