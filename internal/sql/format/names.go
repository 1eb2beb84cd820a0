package format

import "strings"

// Names is a set of the names of fields, in any case. It is text, with a name on each line, so that a Spec stays comparable.
type Names string

// Has reports whether the set has a name.
func (n Names) Has(name string) bool {
	return strings.Contains("\n"+string(n), "\n"+strings.ToUpper(name)+"\n")
}

func (n *Names) add(name string) {
	if !n.Has(name) {
		*n += Names(strings.ToUpper(name) + "\n")
	}
}
