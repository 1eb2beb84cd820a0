package properties

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestFilesAreReadAsJavaReadsThem(t *testing.T) {
	for _, c := range []struct {
		what, in string
		want     []string // keys and values
	}{
		{"separators", "a=1\nb:2\nc 3\nd\t=\t4\ne  :  5\n", []string{"a", "1", "b", "2", "c", "3", "d", "4", "e", "5"}},
		{"a second separator is value", "a==1\nb = : 2\n", []string{"a", "=1", "b", ": 2"}},
		{"comments and blanks", "# x=1\n  ! y=2\n\n \t\n a=1 # no comment\n", []string{"a", "1 # no comment"}},
		{"a comment is not continued", "# x\\\na=1", []string{"a", "1"}},
		{"no value", "a\nb=\n", []string{"a", "", "b", ""}},
		{"continuation", "a=1,\\\n   2,\\\n\t3\nb=1\n", []string{"a", "1,2,3", "b", "1"}},
		{"a continued line may begin with #", "a=1\\\n#2\n", []string{"a", "1#2"}},
		{"a comment after a lone backslash", "\\\n#a=1\nb=2", []string{"b", "2"}},
		{"two backslashes do not continue", "a=c:\\\\\nb=1\n", []string{"a", `c:\`, "b", "1"}},
		{"continuation at the end", "a=1\\", []string{"a", "1"}},
		{"escapes", `a\=b\ c\:d=\t\u0041\q\n`, []string{"a=b c:d", "\tAq\n"}},
		{"a surrogate pair, and half of one", `a=\uD83D\ude00\uD83Dx`, []string{"a", "😀?x"}},
		{"line ends of Windows and of old Macs", "a=1\r\nb=2\rc=3", []string{"a", "1", "b", "2", "c", "3"}},
		{"trailing blanks stay", "a=1 \n", []string{"a", "1 "}},
		{"byte order marks", "\ufeffa=1\n\ufeffb=2", []string{"a", "1", "b", "2"}},
		{"Latin-1", "a=\xe4", []string{"a", "ä"}},
		{"UTF-8", "a=ä", []string{"a", "ä"}},
		{"UTF-16", "\xff\xfea\x00=\x00\xe4\x00\r\x00\n\x00", []string{"a", "ä"}},
	} {
		f, err := Parse("f", []byte(c.in))
		if err != nil {
			t.Errorf("%s: %v", c.what, err)
			continue
		}
		var got []string
		for _, e := range f.Entries {
			got = append(got, e.Key, e.Value)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
}

func TestEntriesKnowTheirLinesAndLostBackslashes(t *testing.T) {
	f, err := Parse("f", []byte("# c\na=1,\\\n 2\n\nb=(\\w+\\.)\nc=http\\://x\\"))
	want := []Entry{{"a", "1,2", 2, 3, "", ""}, {"b", "(w+.)", 5, 5, `\w`, ""}, {"c", "http://x", 6, 6, "", ""}}
	if err != nil || !slices.Equal(f.Entries, want) {
		t.Errorf("%+v, %v", f, err)
	}
}

func TestABadEscapeIsNamedByLineWithoutTheValue(t *testing.T) {
	for _, in := range []string{"a=1\nb=secret\\u12g4", "a=1\nb=secret\\u123", "a=1\nb=secret\\u+123"} {
		_, err := Parse("f", []byte(in))
		if err == nil || !strings.HasPrefix(err.Error(), `f:2: \u must be followed by four`) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", in, err)
		}
	}
}

func TestAHugeFileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "big")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(path); !errors.As(err, new(*text.LimitError)) {
		t.Errorf("ReadFile: %v", err)
	}
	if _, err := Parse("f", make([]byte, MaxBytes+1)); err == nil || !strings.Contains(err.Error(), "at most 4 MiB") {
		t.Errorf("Parse: %v", err)
	}
}

func TestProvidersObeyTheirAllowlists(t *testing.T) {
	const classes = "org.apache.kafka.common.config.provider."
	open, closed := t.TempDir(), t.TempDir()
	for _, dir := range []string{open, closed} {
		if err := os.WriteFile(filepath.Join(dir, "secrets"), []byte("key=pears"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cases := map[string]string{
		"${env:APP_KEY}, ${other:x}":         "plums, ${other:x}",
		"${env:MY_APP_KEY}":                  "does not match allowlist.pattern",
		"${vault:a:b}":                       "config.providers.vault.class: Klamm loads no Java classes",
		"${file:" + open + "/secrets:key}":   "pears",
		"${dir:" + open + ":secrets}":        "key=pears",
		"${file:" + closed + "/secrets:key}": "not in allowed.paths",
		"${dir:" + closed + ":secrets}":      "not in allowed.paths",
		"${file:" + open + "/../" + filepath.Base(closed) + "/secrets:key}": "not in allowed.paths",
	}
	if os.Symlink(closed, filepath.Join(open, "link")) == nil {
		cases["${file:"+open+"/link/secrets:key}"] = "not in allowed.paths"
	}
	resolve := func(value string, environ ...string) string {
		values := map[string]string{
			"value":                        value,
			"config.providers":             "file,dir,env,vault",
			"config.providers.file.class":  classes + "FileConfigProvider",
			"config.providers.dir.class":   classes + "DirectoryConfigProvider",
			"config.providers.env.class":   classes + "EnvVarConfigProvider",
			"config.providers.vault.class": "com.example.Vault",

			"config.providers.file.param.allowed.paths":    open,
			"config.providers.dir.param.allowed.paths":     open,
			"config.providers.env.param.allowlist.pattern": "APP_.*",
		}
		if err := Resolve(values, append(environ, "APP_KEY=plums", "MY_APP_KEY=figs")); err != nil {
			return err.Error()
		}
		return values["value"]
	}
	for value, want := range cases {
		if got := resolve(value); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", value, got, want)
		}
	}
	options := "KAFKA_OPTS=-Xmx1g -Dorg.apache.kafka.automatic.config.providers=" + classes + "FileConfigProvider"
	if got := resolve("${env:APP_KEY}", options); !strings.Contains(got, "does not allow this class") {
		t.Errorf("a class that the system property leaves out: %q", got)
	}
	if got := resolve("${file:"+open+"/secrets:key}", options); got != "pears" {
		t.Errorf("a class that the system property lists: %q", got)
	}
}

func FuzzParse(f *testing.F) {
	mutate.Add(f, 200, []byte("a=1\\\n b:2\n#c\r\n\\u0041\\ =\\ x\\uD83D\\uDE00ä${env:A}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := Parse("f", data)
		if err != nil {
			return
		}
		declared := map[string]string{"config.providers": "env", "config.providers.env.class": "EnvVarConfigProvider"}
		providers := NewProviders(func(key string) string { return declared[key] }, []string{"A=${env:A}"})
		for _, e := range file.Entries {
			if e.Line < 1 || e.Last < e.Line || e.Last > len(file.Lines) {
				t.Fatalf("%+v in %d lines", e, len(file.Lines))
			}
			line := Format(e.Key, e.Value)
			again, err := Parse("f", []byte(line))
			if err != nil || len(again.Entries) != 1 || again.Entries[0].Key != e.Key || again.Entries[0].Value != e.Value {
				t.Fatalf("%+v is written as %q, and read as %+v, %v", e, line, again, err)
			}
			if value, err := providers.Expand(e.Value); err == nil && !strings.Contains(e.Value, "${env:") && value != e.Value {
				t.Fatalf("%q has no reference, but became %q", e.Value, value)
			}
		}
	})
}
