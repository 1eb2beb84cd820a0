package streams

import (
	"context"

	"github.com/klamm/klamm/serde"
)

// KeysOnly makes a grouping that is only counted send empty values through its repartition topic, which saves encoding and
// decoding them. Null values stay null.
//
// An application with the option also reads the records from before it. The reverse fails, because an empty value cannot be
// decoded. So stop all instances to add it, and let the topic drain before you remove it or a Java application takes over.
func KeysOnly() Option { return Option{"KeysOnly", func(o *options) { o.keysOnly = true }} }

// emptyValues returns a serde that writes no bytes, and reads any as a value that must not be used.
func emptyValues(of *dataType) *refSerde {
	type unused struct{}

	return &refSerde{
		dataType: of,
		typed:    unused{},
		append:   func(_ context.Context, dst []byte, _ *serde.Field, _ ref) ([]byte, error) { return dst, nil },
		decode:   func(context.Context, *serde.Field, []byte, *slot) (ref, error) { return &unused{}, nil },
	}
}

// needValues refuses the option KeysOnly for an operator that reads the values of a grouping.
func (g *grouping) needValues(operator string) {
	if g.keysOnly {
		g.stream.b.graph().Errorf("%s needs the values that KeysOnly leaves out; group the stream again without it", operator)
	}
}
