package api

import (
	"cmp"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Loggers are this broker's loggers, one for each component. Their levels can change at run time (KIP-412) and are
// reset by a restart. Implementations are safe for concurrent use.
type Loggers interface {
	// Levels returns all loggers with their effective levels, beginning with root.
	Levels() []LoggerLevel
	// Set sets the level of a logger to one of LogLevels. An empty level makes it inherit the level of root.
	Set(name, level string)
}

// LoggerLevel is a logger's name with its level, one of LogLevels.
type LoggerLevel struct{ Name, Level string }

// RootLogger is the parent of all loggers.
const RootLogger = "root"

// LogLevels returns the levels that Apache Kafka accepts for dynamic loggers, in its order.
func LogLevels() []string { return []string{"DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"} }

// loggerEntries returns this broker's loggers as configuration entries.
func (api *configAPIs) loggerEntries() []configEntry {
	doc := "The minimum level of messages that this component logs, until the next restart."
	list := []configEntry{}
	for _, l := range api.loggers.Levels() {
		list = append(list, configEntry{Name: l.Name, Value: &l.Level, ConfigSource: int8(config.DynamicBrokerLogger), Documentation: &doc})
	}
	return list
}

// loggersAreMine returns an error unless the resource name is this broker's id. Apache Kafka uses different messages for
// describing and for changing loggers.
func (api *configAPIs) loggersAreMine(name string, describes bool) error {
	switch id, isNumber := parseBrokerID(name); {
	case name == "" && describes:
		return code.Errorf(code.InvalidRequest, "Broker id must not be empty")
	case !isNumber && describes:
		return code.Errorf(code.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
	case !isNumber:
		return code.Errorf(code.InvalidRequest, "Node id must be an integer, but it is: %s", name)
	case id != api.nodeID && describes:
		return code.Errorf(code.InvalidRequest, "Unexpected broker id, expected %d but received %s", api.nodeID, name)
	case id != api.nodeID:
		return code.Errorf(code.InvalidRequest, "Unexpected node id. Expected %d, but received %s", api.nodeID, name)
	}
	return nil
}

// alterLoggers changes the levels of this broker's loggers: all of them, or none if one change is invalid.
func (api *configAPIs) alterLoggers(name string, changes []wire.IncrementalAlterConfigsRequestAlterableConfig, validateOnly bool) error {
	if err := api.loggersAreMine(name, false); err != nil {
		return err
	}
	known := map[string]bool{}
	for _, l := range api.loggers.Levels() {
		known[l.Name] = true
	}
	for i := range changes {
		if err := checkLogger(&changes[i], known); err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	for i := range changes {
		level := ""
		if changes[i].ConfigOperation == opSet {
			level = *changes[i].Value
		}
		api.loggers.Set(changes[i].Name, level)
		api.log.Warn("log level changed", "event", "log_level_changed", "name", changes[i].Name, "to", cmp.Or(level, "inherited"))
	}
	return nil
}

// Operations of IncrementalAlterConfigs (KIP-339).
const (
	opSet int8 = iota
	opDelete
	opAppend
	opSubtract
)

// checkLogger validates one change of a logger's level.
func checkLogger(c *wire.IncrementalAlterConfigsRequestAlterableConfig, known map[string]bool) error {
	switch c.ConfigOperation {
	case opSet, opDelete:
		if !known[c.Name] {
			return code.Errorf(code.InvalidConfig, "Logger %s does not exist!", c.Name)
		}
		if c.ConfigOperation == opDelete {
			if c.Name == RootLogger {
				return code.Errorf(code.InvalidRequest, "Removing the log level of the root logger is not allowed")
			}
			return nil
		}
		for _, l := range LogLevels() {
			if *c.Value == l {
				return nil
			}
		}
		return code.Errorf(code.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. Valid log levels are %s", c.Name, *c.Value, strings.Join(LogLevels(), ", "))
	case opAppend:
		return code.Errorf(code.InvalidRequest, "APPEND operation is not allowed for the BROKER_LOGGER resource")
	case opSubtract:
		return code.Errorf(code.InvalidRequest, "SUBTRACT operation is not allowed for the BROKER_LOGGER resource")
	}
	return code.Errorf(code.InvalidRequest, "Unknown operation type %d is not allowed for the BROKER_LOGGER resource", c.ConfigOperation)
}

// checkLoggerKeys returns an error for duplicate keys and null values, which Apache Kafka checks before anything else.
func checkLoggerKeys(changes []wire.IncrementalAlterConfigsRequestAlterableConfig) error {
	seen := map[string]bool{}
	var null []string
	for i := range changes {
		c := &changes[i]
		if seen[c.Name] {
			return code.Errorf(code.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[c.Name] = true
		if c.Value == nil && c.ConfigOperation != opDelete {
			null = append(null, c.Name)
		}
	}
	if len(null) > 0 {
		return code.Errorf(code.InvalidRequest, "Null value not supported for : %s", strings.Join(null, ","))
	}
	return nil
}
