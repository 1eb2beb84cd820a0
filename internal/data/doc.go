// Package data is the layer that knows what keys and values mean. It links no Kafka client.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - schema: Avro, Protobuf and JSON Schema, a subpackage each: parsing, estimates of memory, canonical text,
//     compatibility, and payloads as JSON; the wire format of Confluent's serializers (schema.go, limits.go)
//   - registryclient: the client of a schema registry, and a cache of parsed schemas (resolver.go)
//   - registryconfig: the properties with which Confluent's clients reach a registry
//   - values: what converters and transforms share about Connect's values: logical types, and their text (values.go)
//   - apicurio: a client of Apicurio Registry's API, for its converters (client.go)
//   - convert: converters between Connect's values and bytes; avrovalue is the mapping to Avro alone (convert.go)
//   - unavailable: finds the large values that change data capture has left out, so that no sink stores their
//     placeholders (detector.go)
//   - columntype: the SQL types that a materialized view names in its schemas, for sinks (columntype.go)
//   - jsonscan: a JSON scanner that builds no values, for schemas, converters and SQL (scanner.go)
//   - otlpdata: decodes OpenTelemetry's protocol an item at a time, for its connector and for clients' metrics
//     (decoder.go)
//   - timeformat: Java's patterns for times, in the dialects of DateTimeFormatter, SimpleDateFormat and Joda-Time
//     (pattern.go)
package data
