package convert

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
)

const keyReplaceNull = "replace.null.with.default"

// jsonCodec converts between values and JSON, for JsonConverter and JsonSchemaConverter.
type jsonCodec struct {
	connectjson.Encoder
	// exact is set by KeepExact.
	exact bool
}

func jsonCodecKeys() []connect.Key {
	return []connect.Key{
		{Name: "decimal.format", Default: "BASE64", Values: []string{"BASE64", "NUMERIC"}, Importance: connect.Low,
			Doc: "How to write decimals. Both forms can be read."},
		{Name: keyReplaceNull, Type: connect.KeyBoolean, Default: "false", Importance: connect.Low,
			Doc: "Whether the default of an optional field replaces null."},
	}
}

func newJSONCodec(config settings) jsonCodec {
	return jsonCodec{Encoder: connectjson.Encoder{
		NumericDecimals: config.String("decimal.format") == "NUMERIC",
		Defaults:        config.defaultsIf(config.Bool(keyReplaceNull), keyReplaceNull+"=false"),
	}}
}

// forSchemas returns a codec for the defaults in a schema. Their nulls are no data, so it does not report them.
func (c jsonCodec) forSchemas() jsonCodec {
	c.UseDefaults = true
	c.Defaults = nil

	return c
}
