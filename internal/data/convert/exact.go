package convert

// KeepExact makes a converter read values as their schemas declare them, where Java's would lose something that Connect's types
// lack. Avro's other logical types are then in [LogicalTypeParameter], Protobuf's times keep their nanoseconds, and its unsigned
// 64-bit integers are decimals. So are the numbers in JSON without a schema that a float64 would round.
// Call it before the converter's first use, and only for a sink.
func KeepExact(c Converter) {
	switch c := c.(type) {
	case *registryConverter:
		switch f := c.format.(type) {
		case avroFormat:
			f.Annotate = true
			c.format = f
		case protobufFormat:
			f.exact = true
			c.format = f
		case jsonSchemaFormat:
			f.json.exact = true
			c.format = f
		}

	case *jsonConverter:
		c.codec.exact = true

	case *apicurioAvro:
		f := c.format.(avroFormat)
		f.Annotate = true
		c.format = f
	}
}
