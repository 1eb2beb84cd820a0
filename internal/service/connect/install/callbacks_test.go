package install

import (
	"strings"
	"testing"
)

// classWithMethods returns a public class file with one field, and with methods that each have an attribute.
func classWithMethods(parent string, methods ...string) string {
	texts := []string{strings.ReplaceAll(parent, ".", "/")}
	for _, method := range methods {
		i := strings.Index(method, "(")
		texts = append(texts, method[:i], method[i:])
	}

	data := []byte{0xCA, 0xFE, 0xBA, 0xBE, 0, 0, 0, 61, 0, byte(2 + len(texts)), 7, 0, 2}
	for _, text := range texts {
		data = append(append(data, 1, 0, byte(len(text))), text...)
	}
	data = append(data, 0, 1, 0, 0, 0, 1, 0, 0)
	data = append(data, 0, 1, 0, 0, 0, 2, 0, 2, 0, 0)

	data = append(data, 0, byte(len(methods)))
	for i := range methods {
		data = append(data, 0, 1, 0, byte(3+2*i), 0, byte(4+2*i), 0, 1, 0, 2, 0, 0, 0, 1, 0xFF)
	}
	return string(data)
}

func TestATaskThatReliesOnARemovedCallbackGetsAWarning(t *testing.T) {
	c := removedCallbacks[1]
	oldAPI := files{"org/apache/kafka/connect/sink/SinkTask.class": classWithMethods("x", c.replacement, c.method)}

	for name, test := range map[string]struct {
		task   string
		worker files
		want   int
	}{
		"outdated":        {classWithMethods(sinkTask, "stop()V", c.method), nil, 1},
		"on an old Kafka": {classWithMethods(sinkTask, c.method), oldAPI, 0},
		"with both":       {classWithMethods(sinkTask, c.method, c.replacement), nil, 0},
		"with neither":    {classWithMethods(sinkTask), nil, 0},
		"no task":         {classWithMethods("java.lang.Object", c.method), nil, 0},
	} {
		h, o := newHome(t, nil)
		o.KafkaHome = t.TempDir()
		worker := write(t, o.KafkaHome, "libs/connect-runtime.jar", zipOf(t, test.worker))
		plugin := write(t, t.TempDir(), "p.zip", zipOf(t, files{
			"a.jar":           zipOf(t, files{"a/OldConnector.class": class(1, sinkType), "a/Task.class": test.task}),
			"connect-api.jar": zipOf(t, oldAPI), // the worker ignores a plugin's copy
		}))

		changes, err := h.Add(t.Context(), []string{plugin}, o)
		check(t, err)
		x, err := Scan([]string{h.PluginPath()}, []string{worker})
		check(t, err)
		if len(changes[0].Warnings) != test.want || len(x.Warnings("Old")) != test.want || x.Warnings("b.Other") != nil {
			t.Errorf("%s: got %q and %q", name, changes[0].Warnings, x.Warnings("Old"))
		}
	}
}
