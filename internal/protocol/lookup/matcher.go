package lookup

// Matcher finds the keys of a Query that a record has. It is safe for concurrent use.
type Matcher struct {
	byBytes map[string][]keyedForm
}

// keyedForm is a form with the index of its key.
type keyedForm struct {
	Form
	key int
}

// NewMatcher returns a Matcher for Query.Keys.
func NewMatcher(keys [][]Form) *Matcher {
	m := &Matcher{byBytes: make(map[string][]keyedForm, len(keys))}
	for key, forms := range keys {
		for _, f := range forms {
			m.byBytes[string(f.Bytes)] = append(m.byBytes[string(f.Bytes)], keyedForm{f, key})
		}
	}

	return m
}

// MayMatch reports whether a record with this key can match, depending on its headers. A null key never does.
func (m *Matcher) MayMatch(key []byte) bool { return key != nil && m.byBytes[string(key)] != nil }

// Match returns the indexes of the keys that a record has, in ascending order. Usually there is one at most.
func (m *Matcher) Match(key []byte, hasHeader func(name string) bool) (keys []int) {
	if key == nil {
		return nil
	}

	for _, f := range m.byBytes[string(key)] {
		isNew := len(keys) == 0 || keys[len(keys)-1] != f.key
		if isNew && (f.With == "" || hasHeader(f.With)) && (f.Without == "" || !hasHeader(f.Without)) {
			keys = append(keys, f.key)
		}
	}
	return keys
}
