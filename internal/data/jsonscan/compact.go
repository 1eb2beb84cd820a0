package jsonscan

// maxCompactDepth limits the recursion of SkipCompact.
const maxCompactDepth = 64

// SkipCompact is a faster Skip for a value as programs write it: without white space between its tokens, and without escapes. For
// any other text it returns nil, and stays before the value.
func (s *Scanner) SkipCompact() []byte {
	s.Peek()
	end := compactEnd(s.Data, s.Pos, min(maxCompactDepth, s.MaxDepth-s.Depth))
	if end < 0 {
		return nil
	}

	value := s.Data[s.Pos:end]
	s.Pos = end
	return value
}

// compactEnd returns the position after the value at pos, or -1. The value may nest depth containers.
func compactEnd(data []byte, pos, depth int) int {
	if pos == len(data) {
		return -1
	}

	switch data[pos] {
	case '"':
		return PlainEnd(data, pos+1)
	case '{':
		return itemsEnd(data, pos+1, depth, '}')
	case '[':
		return itemsEnd(data, pos+1, depth, ']')
	}

	return literalEnd(data, pos, false)
}

// itemsEnd is compactEnd for an object or an array whose items begin at pos.
func itemsEnd(data []byte, pos, depth int, closing byte) int {
	if depth <= 0 {
		return -1
	}
	if hasAt(data, pos, closing) {
		return pos + 1
	}

	for {
		if closing == '}' {
			if pos = keyEnd(data, pos); pos < 0 {
				return -1
			}
		}

		pos = compactEnd(data, pos, depth-1)
		switch {
		case hasAt(data, pos, closing):
			return pos + 1
		case !hasAt(data, pos, ','):
			return -1
		}
		pos++
	}
}

// keyEnd returns the position after the name of a member and its colon, or -1.
func keyEnd(data []byte, pos int) int {
	if !hasAt(data, pos, '"') {
		return -1
	}

	pos = PlainEnd(data, pos+1)
	if !hasAt(data, pos, ':') {
		return -1
	}
	return pos + 1
}

// hasAt reports whether c is at a position, which may be -1 or the end.
func hasAt(data []byte, pos int, c byte) bool { return uint(pos) < uint(len(data)) && data[pos] == c }
