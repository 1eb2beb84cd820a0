package spec

import "testing"

func TestJavaGetsAWidePatternWithoutTheConfigTopics(t *testing.T) {
	w, err := ParseWorker(map[string]string{"config.storage.topic": "my.configs"}, "", nil)
	if err != nil {
		t.Fatal(err)
	}

	const guard = `(?!\A(?:my\.configs|connect-configs)(?:-klamm-java.*)?\z)`
	for pattern, want := range map[string]string{
		"shop[.].*":     "shop[.].*",
		" a|[^_].* ":    guard + "(?:a|[^_].*)",
		"my.*":          guard + "(?:my.*)",
		".*-java":       guard + "(?:.*-java)",
		"(?!_).*":       guard + "(?:(?!_).*)",
		"${env:TOPICS}": guard + "(?:${env:TOPICS})",
	} {
		if got := w.ForJava(map[string]string{"topics.regex": pattern})["topics.regex"]; got != want {
			t.Errorf("%q became %q", pattern, got)
		}
	}
}
