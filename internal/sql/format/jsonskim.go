package format

import "github.com/klamm/klamm/internal/sql/types"

// Skimmer is a Codec that can read a few columns of a record for less than all of them cost. A query that drops most
// records by those columns then has to decode only the others.
type Skimmer interface {
	// Skim is Decode for the columns at Options.Skimmed. It may set others too. If it reports true, Decode would find a
	// row, and neither an error nor a mismatch.
	Skim(data []byte, into types.Row) bool
}

// Skim implements Skimmer.
func (c *jsonCodec) Skim(data []byte, into types.Row) bool {
	if c.Unwrapped || c.envelope.applies(data) {
		return false
	}

	c.read.isSkimming = true
	read, at := c.read.expectedMembers(data, 0, 0, into)
	c.read.isSkimming = false

	return read > 0 && at == len(data)-1 && data[at] == '}'
}

// fitting returns the size of a short value that surely fits, or 0.
func (r *jsonReader) fitting(w *window) int {
	if w[0] == '"' && r.class == texts {
		return w.text()
	}

	_, scale, size := w.number()
	switch {
	case r.class == doubles, (r.class == ints || r.class == bigInts) && scale == 0:
		return size
	case r.class == decimals && scale <= r.t.Scale && size-scale <= r.t.Precision-r.t.Scale:
		return size
	}
	return 0
}

// fittingEnd is simpleValue that leaves out a text, because that always fits.
func (r *jsonReader) fittingEnd(data []byte, into *any) int {
	if data[0] == '"' && r.class == texts {
		return simpleEnd(data)
	}
	return r.simpleValue(data, into)
}
