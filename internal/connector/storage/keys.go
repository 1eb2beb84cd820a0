package storage

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectavro"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/connector/storage/format"
)

const (
	keyFormat      = "format.class"
	keyPartitioner = "partitioner.class"
	keyCompression = "s3.compression.type"
	keyBuffer      = "klamm.buffer.bytes"
	keyDebezium    = "klamm.parquet.debezium.types"
	keyStoreURL    = "store.url"
)

func commonKeys() []connect.Key {
	return append([]connect.Key{
		{Name: "flush.size", Type: connect.KeyInt, Required: true, Importance: connect.High, Validate: connect.AtLeast(1),
			Doc: "After how many records of a partition its files are closed."},
		{Name: "rotate.interval.ms", Type: connect.KeyLong, Default: "-1",
			Doc: "How much record time a partition's files may span, and how long they stay open without new records."},
		{Name: "rotate.schedule.interval.ms", Type: connect.KeyLong, Default: "-1",
			Doc: "Closes files at multiples of this interval after midnight in timezone."},
		{Name: keyBuffer, Type: connect.KeyLong, Default: "134217728", Validate: connect.AtLeast(1),
			Doc: "The memory for all open files of a task. Beyond it, the largest partition's files are closed."},
		{Name: "topics.dir", Default: "topics", Importance: connect.High, Doc: "The directory that holds a directory for each topic."},
		{Name: "directory.delim", Default: "/", Unsupported: "only / separates directories"},
		{Name: "file.delim", Default: "+", Importance: connect.Low, Validate: checkNamePart, Doc: "Separates the parts of a file's name."},
		{Name: "filename.offset.zero.pad.width", Type: connect.KeyInt, Default: "10", Importance: connect.Low, Validate: between(0, 20),
			Doc: "The least number of digits of an offset in a file's name."},
		{Name: keyPartitioner, Type: connect.KeyClass, Default: "io.confluent.connect.storage.partitioner.DefaultPartitioner",
			Validate: oneOfClasses("DefaultPartitioner", "FieldPartitioner", "TimeBasedPartitioner", "DailyPartitioner", "HourlyPartitioner"),
			Doc:      "Chooses the directory of a record."},
		{Name: "partition.field.name", Type: connect.KeyList, Doc: "The fields that FieldPartitioner makes directories of."},
		{Name: "partition.duration.ms", Type: connect.KeyLong, Default: "-1", Doc: "The time that a directory of TimeBasedPartitioner covers."},
		{Name: "path.format", Doc: "The directories of TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM."},
		{Name: "locale", Doc: "The language of names in path.format. Only English is available."},
		{Name: "timezone", Default: "UTC", Doc: "The time zone of directories and of rotate.schedule.interval.ms."},
		{Name: "timestamp.extractor", Default: "Wallclock", Values: []string{"Wallclock", "Record", "RecordField"},
			Doc: "Where a record's time comes from."},
		{Name: "timestamp.field", Default: "timestamp", Doc: "The field that RecordField reads. Dots lead into nested fields."},
		{Name: "schema.compatibility", Default: "NONE", Validate: checkCompatibility,
			Doc: "NONE starts new files at each change of the schema. BACKWARD and FULL add older records to files of a newer schema."},
		{Name: "behavior.on.null.values", Default: "fail", Values: []string{"fail", "ignore"}, Doc: "Whether a tombstone is a bad record."},
		{Name: "avro.codec", Default: "null", Values: []string{"null", "deflate", "snappy", "zstandard"}, Doc: "How Avro is compressed."},
		{Name: "parquet.codec", Default: "snappy", Values: []string{"none", "snappy", "gzip", "lz4", "zstd"},
			Doc: "How Parquet is compressed."},
		{Name: keyDebezium, Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether Debezium's dates, times, timestamps and decimals get those types in Parquet."},
		{Name: format.KeyVariableScale, Type: connect.KeyInt, Default: "18", Validate: between(0, 38),
			Doc: "With " + keyDebezium + ", how many of the 38 digits of a VariableScaleDecimal follow the point."},
		{Name: "json.decimal.format", Default: "BASE64", Values: []string{"BASE64", "NUMERIC"}, Doc: "How JSON holds decimals."},
		{Name: "format.bytearray.extension", Default: ".bin", Validate: checkNamePart, Doc: "The extension of ByteArrayFormat's files."},
		{Name: "format.bytearray.separator", Default: `\n`, KeepSpace: true,
			Doc:      `What follows each record in ByteArrayFormat, with escapes such as \n.`,
			Validate: func(text string) error { _, err := unescape(text); return err }},
		{Name: "connect.meta.data", Type: connect.KeyBoolean, Default: "true", Importance: connect.Low,
			Doc: "Whether Avro schemas keep the names, versions and parameters of Connect's schemas."},
		{Name: "scrub.invalid.names", Type: connect.KeyBoolean, Default: "false", Importance: connect.Low,
			Doc: "Whether to replace the characters that Avro does not allow in names."},
		{Name: "enhanced.avro.schema.support", Default: "false", Unsupported: "enums are written as strings"},
		{Name: "hive.integration", Default: "false", Unsupported: "create an external table over the files instead"},
	}, connect.NoEffect(
		"storage.class", "schema.generator.class", "schemas.cache.config", "schema.cache.size", "retry.backoff.ms", "shutdown.timeout.ms",
	)...)
}

func between(least, most int64) func(string) error {
	return func(value string) error {
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < least || n > most {
			return fmt.Errorf("expected between %d and %d", least, most)
		}
		return nil
	}
}

// shortClass returns the name of one of Confluent's classes without its package. Other classes keep their packages.
func shortClass(class string) string {
	if !strings.HasPrefix(class, "io.confluent.connect.") {
		return class
	}
	return class[strings.LastIndexByte(class, '.')+1:]
}

func oneOfClasses(names ...string) func(string) error {
	return func(class string) error {
		if !slices.Contains(names, shortClass(class)) {
			return errors.New("expected one of " + strings.Join(names, ", "))
		}
		return nil
	}
}

func checkNamePart(text string) error {
	if strings.ContainsAny(text, "/:") {
		return errors.New("a file's name cannot contain a slash or a colon")
	}
	return nil
}

func checkCompatibility(mode string) error {
	if !slices.Contains([]string{"NONE", "BACKWARD", "FULL"}, strings.ToUpper(mode)) {
		return errors.New("expected NONE, BACKWARD or FULL; FORWARD is not supported, because it drops new fields")
	}
	return nil
}

func unescape(text string) (string, error) {
	var out strings.Builder
	for text != "" {
		r, _, rest, err := strconv.UnquoteChar(text, 0)
		if err != nil {
			return "", errors.New(`expected text with escapes such as \n, \t and \u0000`)
		}
		out.WriteRune(r)
		text = rest
	}
	return out.String(), nil
}

// formatKey defines format.class, which is required if it has no default.
func formatKey(defaultClass string) connect.Key {
	return connect.Key{
		Name: keyFormat, Type: connect.KeyClass, Default: defaultClass, Required: true, Importance: connect.High,
		Validate: oneOfClasses("JsonFormat", "AvroFormat", "ParquetFormat", "ByteArrayFormat", "StringFormat"),
		Doc:      "The format of the files.",
	}
}

func validateFormat(config connect.Config) error {
	if _, isLines := newFormat(config).(format.Lines); !isLines && config.String(keyCompression) == "gzip" {
		return &connect.KeyError{Key: keyCompression, Reason: "it applies to JSON and bytes; set avro.codec or parquet.codec instead"}
	}
	return nil
}

func newFormat(config connect.Config) format.Format {
	lines := format.Lines{
		Separator: "\n",
		Gzip:      config.String(keyCompression) == "gzip",
		GzipLevel: int(config.Int("s3.compression.level")),
	}
	switch shortClass(config.String(keyFormat)) {
	case "AvroFormat":
		options := connectavro.Options{Metadata: config.Bool("connect.meta.data"), ScrubNames: config.Bool("scrub.invalid.names")}
		return format.Avro{Options: options, Codec: config.String("avro.codec")}
	case "ParquetFormat":
		return format.Parquet{
			Codec:         config.String("parquet.codec"),
			DebeziumTypes: config.Bool(keyDebezium),
			VariableScale: int(config.Int(format.KeyVariableScale)),
		}
	case "JsonFormat":
		lines.Suffix, lines.JSON = ".json", &connectjson.Encoder{NumericDecimals: config.String("json.decimal.format") == "NUMERIC"}
	case "StringFormat":
		lines.Suffix = ".txt"
	default:
		lines.Suffix = config.String("format.bytearray.extension")
		lines.Separator, _ = unescape(config.String("format.bytearray.separator")) // the key has checked it
	}
	return lines
}
