package server

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// The buckets are those of a Prometheus native histogram with schema 3: eight for each power of two, so that
// values are accurate to 9 percent.
const (
	latencySchema = 3
	perOctave     = 1 << latencySchema
	// leastExp and mostExp are the powers of two, in seconds, between which buckets lie: from one
	// microsecond to seventeen minutes.
	leastExp = -20
	mostExp  = 10
	// latencyBuckets counts those buckets, one for shorter values, and one for longer ones.
	latencyBuckets = (mostExp-leastExp)*perOctave + 2
)

// latency counts durations. Any number of goroutines may add to it, without a lock or an allocation. The
// windows belong to its reader.
type latency struct {
	counts [latencyBuckets]atomic.Uint64
	sum    atomic.Int64 // nanoseconds
	// before are the counts as they were at the last two turns of the window, the older ones first.
	before [2][latencyBuckets]uint32
}

// bounds are the upper ends of the buckets of one octave, as fractions of its end: 2^(i/8)/2.
func bounds() (b [perOctave]float64) {
	for i := range b {
		b[i] = math.Exp2(float64(i)/perOctave) / 2
	}
	return b
}

// octave holds bounds, so that they are computed once.
type octave [perOctave]float64

// bucket returns the index of d in counts. A bucket holds values above its lower end, up to and including its
// upper end.
func (o *octave) bucket(d int64) int {
	if d <= 0 {
		return 0
	}
	fraction, exp := math.Frexp(float64(d) / float64(time.Second))
	i := 0
	if fraction > o[4] {
		i = 5
	}
	for i < perOctave && fraction > o[i] {
		i++
	}
	// fraction lies in [1/2, 1): the bucket i of the octave that ends at 2^exp, where 0 is the last of the one before.
	n := (exp-1-leastExp)*perOctave + i
	return min(max(n, 0), latencyBuckets-1)
}

// upper returns the upper end of a bucket in seconds.
func upper(bucket int) float64 {
	if bucket == latencyBuckets-1 {
		return math.Inf(1)
	}
	return math.Exp2(leastExp + float64(bucket)/perOctave)
}

// add counts n durations of d nanoseconds.
func (l *latency) add(o *octave, d int64, n uint64) {
	l.counts[o.bucket(d)].Add(n)
	l.sum.Add(max(d, 0) * int64(n))
}

// turn moves the window forward.
func (l *latency) turn() {
	l.before[0] = l.before[1]
	for i := range l.counts {
		l.before[1][i] = uint32(l.counts[i].Load())
	}
}

// reading is the state of a latency, or of several together, at one moment.
type reading struct {
	counts [latencyBuckets]uint64 // since the start
	recent [latencyBuckets]uint32 // within the window
	sum    time.Duration
}

// read adds the state of l.
func (r *reading) read(l *latency) {
	for i := range l.counts {
		n := l.counts[i].Load()
		r.counts[i] += n
		r.recent[i] += uint32(n) - l.before[0][i] // it wraps as the counts do
	}
	r.sum += time.Duration(l.sum.Load())
}

// count is how many durations were counted.
func (r *reading) count() (n uint64) {
	for _, c := range r.counts {
		n += c
	}
	return n
}

// nothing adds durations of 0 until there are n in all. Phases that a request did not have are not recorded, and
// count as 0.
func (r *reading) nothing(n uint64) {
	if have := r.count(); have < n {
		r.counts[0] += n - have
	}
}

// quantiles returns the quantiles qs, in rising order, of the recent durations in seconds, or 0 if there are
// none. total is the number of recent durations, including those of 0.
func (r *reading) quantiles(qs []float64, total uint64) []float64 {
	out := make([]float64, len(qs))
	var recorded uint64
	for _, c := range r.recent {
		recorded += uint64(c)
	}
	total = max(total, recorded)
	below := total - recorded // of no length
	at := 0
	for i, c := range r.recent {
		upTo := below + uint64(c)
		for at < len(qs) && float64(upTo) >= qs[at]*float64(total) {
			if c > 0 && i > 0 && i < latencyBuckets-1 {
				low := upper(i - 1)
				out[at] = low + (upper(i)-low)*(qs[at]*float64(total)-float64(below))/float64(c)
			} else if c > 0 && i > 0 {
				out[at] = math.Exp2(mostExp)
			}
			out[at] = max(out[at], 0)
			at++
		}
		below = upTo
	}
	return out
}

// recently is how many durations of the window were counted.
func (r *reading) recently() (n uint64) {
	for _, c := range r.recent {
		n += uint64(c)
	}
	return n
}

// secondsHistogram is a reading as a Prometheus histogram, both native and classic. Its classic buckets end at the
// powers of two in classic.
type secondsHistogram struct {
	desc    *prometheus.Desc
	labels  []*dto.LabelPair
	reading *reading
	classic []int
}

// Desc implements prometheus.Metric.
func (h *secondsHistogram) Desc() *prometheus.Desc { return h.desc }

// Write implements prometheus.Metric.
func (h *secondsHistogram) Write(m *dto.Metric) error {
	r := h.reading
	var below uint64
	d := &dto.Histogram{
		SampleCount: new(r.count()), SampleSum: new(r.sum.Seconds()),
		Schema: new(int32(latencySchema)), ZeroThreshold: new(math.Exp2(leastExp)), ZeroCount: new(r.counts[0]),
	}
	next, last, gap := 0, int64(0), int32(0)
	for i, c := range r.counts {
		below += c
		if next < len(h.classic) && i == (h.classic[next]-leastExp)*perOctave {
			d.Bucket = append(d.Bucket, &dto.Bucket{UpperBound: new(math.Exp2(float64(h.classic[next]))), CumulativeCount: new(below)})
			next++
		}
		switch {
		case i == 0:
		case c == 0:
			gap++
		default:
			// A native bucket k ends at 2^(k/8).
			if len(d.PositiveSpan) == 0 {
				d.PositiveSpan = append(d.PositiveSpan, &dto.BucketSpan{Offset: new(int32(leastExp*perOctave + i)), Length: new(uint32(0))})
			} else if gap > 0 {
				d.PositiveSpan = append(d.PositiveSpan, &dto.BucketSpan{Offset: new(gap), Length: new(uint32(0))})
			}
			*d.PositiveSpan[len(d.PositiveSpan)-1].Length++
			d.PositiveDelta = append(d.PositiveDelta, int64(c)-last)
			last, gap = int64(c), 0
		}
	}
	if len(d.PositiveSpan) == 0 { // says that it is a native one
		d.PositiveSpan = []*dto.BucketSpan{{Offset: new(int32(0)), Length: new(uint32(0))}}
	}
	m.Label, m.Histogram = h.labels, d
	return nil
}
