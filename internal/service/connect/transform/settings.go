package transform

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/data/values"
)

// settings are what a transform or a predicate is opened with. A predicate has only Config.
type settings struct {
	connect.Config
	defaults *connect.Defaults // nil if nulls stay
	gaps     *unavailable.Detector
	// warn counts what the transform has done to a record, and reports it now and then. The text is a constant.
	warn func(text string)
}

// readField returns a field on which a decision depends. It returns nil if v is null or lacks the field.
func (s settings) readField(r *connect.Record, v any, name string) (any, error) {
	if v != nil && !values.HasFields(v) {
		return nil, errNoFields(v)
	}
	value, _ := values.Field(v, name, s.defaults)
	return value, s.checkAvailable(r, name, value)
}

// checkAvailable refuses a value that change data capture has left out.
func (s settings) checkAvailable(r *connect.Record, name string, value any) error {
	if s.gaps.GapsOf(r).Has(name, value) {
		return errUnavailable(name)
	}
	return nil
}

func errUnavailable(field string) error { return unavailable.Error(field, "this transform needs it") }
