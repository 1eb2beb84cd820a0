package schema

// SplitField is a field at the top of a binary payload that was checked and divided, but not decoded. A reader that needs few
// fields builds only their values. It refers to the payload.
type SplitField struct {
	// IsNull says that the field has no value.
	IsNull bool
	// Number is an integer, a boolean as 0 or 1, or the bits of a float64.
	Number int64
	// Text is a string, which is valid UTF-8, or the symbol of an enum.
	Text []byte
	// End is the position in the payload after the field, if the format keeps its fields in order.
	End int
}
