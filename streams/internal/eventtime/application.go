package eventtime

import "slices"

// Application is a topology, as far as event time depends on it.
type Application struct {
	ID string
	// Operators refer to each other by their index here.
	Operators []Operator
}

// Operator is a node of a topology.
type Operator struct {
	// Stage is its subtopology. The operators of a stage run in the same tasks.
	Stage   int
	Parents []int
	// Reads has the topics of a source, and Writes the topic of a sink.
	Reads  []string
	Writes string
	// Watermarks says that a source has some.
	Watermarks bool
	// Holds says that it keeps records or results, and passes them on after later ones.
	Holds bool
	// InStep says that the stage's other inputs wait for the writers of those that reach it.
	InStep bool
	// Lookup is set if it looks up the records of its first parent in the tables of the others.
	Lookup *Lookup
}

// Lookup says how a stream meets a table.
type Lookup struct {
	// AsOf says that the table keeps its versions, so the result is the same however far it is read ahead.
	AsOf bool
	// Grace is how long a record waits for updates at the end of such a table.
	Grace int64
	// Unfetched says that the caller fetches no further records of the stream while one waits.
	Unfetched bool
}

// Feeder is an input of an application whose records can reach a certain topic without passing through another.
type Feeder struct {
	Application, Topic string
}

// path returns some operators, and all whose records reach them. A change of a table does not pass a lookup.
func (a *Application) path(operators ...int) []int {
	found := slices.Clone(operators)
	for i := 0; i < len(found); i++ {
		op := &a.Operators[found[i]]
		if op.Lookup != nil {
			found = appendNew(found, op.Parents[0])
		} else {
			found = appendNew(found, op.Parents...)
		}
	}
	return found
}

// sources returns the topics whose records reach some operators.
func (a *Application) sources(operators ...int) (topics []string) {
	for _, i := range a.path(operators...) {
		topics = appendNew(topics, a.Operators[i].Reads...)
	}
	return topics
}

// sinks returns the operators that write a topic.
func (a *Application) sinks(topic string) (found []int) {
	for i, op := range a.Operators {
		if op.Writes == topic {
			found = append(found, i)
		}
	}
	return found
}

// inputs returns the topics that a stage reads.
func (a *Application) inputs(stage int) (topics []string) {
	for _, op := range a.Operators {
		if op.Stage == stage {
			topics = append(topics, op.Reads...)
		}
	}
	return topics
}

// applications may write each other's sources.
type applications []*Application

// feeders returns the inputs whose records reach a topic directly.
func (all applications) feeders(topic string) (found []Feeder) {
	for _, a := range all {
		for _, source := range a.sources(a.sinks(topic)...) {
			found = append(found, Feeder{a.ID, source})
		}
	}
	return found
}

// withWatermarks returns the inputs that have watermarks.
func (all applications) withWatermarks() map[Feeder]bool {
	found := map[Feeder]bool{}
	for _, a := range all {
		for _, op := range a.Operators {
			for _, topic := range op.Reads {
				found[Feeder{a.ID, topic}] = op.Watermarks
			}
		}
	}
	return found
}

// coInputs returns all inputs of the tasks that write a topic. Any of them can keep these tasks waiting.
func (all applications) coInputs(topic string) (found []Feeder) {
	for _, a := range all {
		for _, sink := range a.sinks(topic) {
			for _, input := range a.inputs(a.Operators[sink].Stage) {
				found = appendNew(found, Feeder{a.ID, input})
			}
		}
	}
	return found
}

// closure returns the inputs before a topic, those before them, and so on.
func closure(topic string, before func(topic string) []Feeder) []Feeder {
	found := before(topic)
	for i := 0; i < len(found); i++ {
		found = appendNew(found, before(found[i].Topic)...)
	}
	return found
}

func appendNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}
