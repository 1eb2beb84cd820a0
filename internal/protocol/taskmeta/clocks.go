package taskmeta

import "strings"

// The entries of an operator's clock have its name, which is usually the name of its store.
const (
	// ClockPrefix keeps the names of clocks apart from the entries of Java's operators.
	ClockPrefix = "klamm."
	// SeenSuffix names the highest timestamp that has reached a clock, if that is held back.
	SeenSuffix = "/seen"
	// LatePrefix names the number of records that came after the clock had passed them. It is left out while there are none.
	LatePrefix = "klamm>late:"
)

// Clock is the time of one operator in one task.
type Clock struct {
	Name string
	// Time is in ms since 1970, or NoTime.
	Time int64
	// Late counts the task's late records since its offsets were last reset.
	Late int64
}

// Clocks returns the clocks of the task. The offsets of all its inputs have the same ones.
func (m *Metadata) Clocks() (clocks []Clock) {
	for _, e := range m.Entries {
		name, isClock := strings.CutPrefix(e.Name, ClockPrefix)
		if !isClock || strings.Contains(name, "/") { // a slash marks another number of the operator
			continue
		}

		late, _ := m.Get(LatePrefix + name)
		clocks = append(clocks, Clock{Name: name, Time: e.Value, Late: late})
	}

	return clocks
}
