package install

import (
	"fmt"
	"maps"
	"slices"
)

const (
	sourceTask = "org.apache.kafka.connect.source.SourceTask"
	sinkTask   = "org.apache.kafka.connect.sink.SinkTask"

	takesRecord     = "(Lorg/apache/kafka/connect/source/SourceRecord;"
	takesPartitions = "(Ljava/util/Collection;)V"
)

// callback is a method of tasks that Kafka 4.0 has removed. A task that overrides it still loads, and seems to work.
type callback struct {
	kind, task          string
	method, replacement string // with their descriptors
	effect              string
}

var removedCallbacks = []callback{
	{
		kind:        Source,
		task:        sourceTask,
		method:      "commitRecord" + takesRecord + ")V",
		replacement: "commitRecord" + takesRecord + "Lorg/apache/kafka/clients/producer/RecordMetadata;)V",
		effect:      "commitRecord(SourceRecord), so it may never acknowledge messages, and copy them again",
	},
	{
		kind:        Sink,
		task:        sinkTask,
		method:      "onPartitionsAssigned" + takesPartitions,
		replacement: "open" + takesPartitions,
		effect:      "onPartitionsAssigned, so it may not prepare its partitions, and start at wrong offsets",
	},
	{
		kind:        Sink,
		task:        sinkTask,
		method:      "onPartitionsRevoked" + takesPartitions,
		replacement: "close" + takesPartitions,
		effect:      "onPartitionsRevoked, so it may not finish its writes when a partition moves",
	},
}

// outdatedTask is a task class that has a removed callback, and lacks its replacement.
type outdatedTask struct {
	callback
	class, jar string
}

// Warnings says why a connector, given as a class or an alias, may misbehave on the worker in the class path.
func (x *Index) Warnings(connectorClass string) (warnings []string) {
	for _, task := range x.outdated {
		isOwner := func(c Class) bool {
			return c.Jar == task.jar && c.Kind == task.kind &&
				(c.Name == connectorClass || slices.Contains(c.aliases(), connectorClass))
		}
		if !slices.Contains(x.called, task.method) && slices.ContainsFunc(x.classes, isOwner) {
			warnings = append(warnings, fmt.Sprintf("%s was written for an older Kafka. Kafka 4 does not call its %s; "+
				"use a later version of the plugin, or run klamm connect plugins add --kafka-home with Kafka 3.9",
				task.class, task.effect))
		}
	}
	return warnings
}

// outdatedTasks searches the classes that discover has read.
func (l *loader) outdatedTasks() (tasks []outdatedTask) {
	for _, name := range slices.Sorted(maps.Keys(l.headers)) {
		h := l.headers[name]
		for _, c := range removedCallbacks {
			relies := slices.Contains(h.callbacks, c.method) && !slices.Contains(h.callbacks, c.replacement)
			if h.concrete && h.task == c.task && relies {
				tasks = append(tasks, outdatedTask{callback: c, class: name, jar: l.classes[name].jar.path})
			}
		}
	}
	return tasks
}

// calledCallbacks returns the callbacks of Connect's API, if the loader has that.
func (l *loader) calledCallbacks() (methods []string) {
	for _, task := range []string{sourceTask, sinkTask} {
		if r, ok := l.classes[task]; ok {
			methods = append(methods, callbacksIn(parseClass(l.read(r)))...)
		}
	}
	return methods
}

func callbacksIn(class classFile) (methods []string) {
	for _, c := range removedCallbacks {
		for _, method := range []string{c.method, c.replacement} {
			if slices.Contains(class.methods, method) {
				methods = append(methods, method)
			}
		}
	}
	return methods
}
