package budget

const (
	// jsonByteCost covers the copies that a decoder makes of a text.
	jsonByteCost = 3
	// jsonValueCost covers a value in a slice, a map or a tree, including the room that these keep for growth.
	jsonValueCost = 160
)

// JSONBytes returns an upper bound for the memory that decoding a JSON text takes.
func JSONBytes[T string | []byte](text T) int64 {
	values := int64(1)
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case !quoted && (c == ',' || c == '[' || c == '{'):
			values++
		}
	}

	return jsonByteCost*int64(len(text)) + jsonValueCost*values
}
